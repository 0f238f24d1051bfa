# SPDX-License-Identifier: Apache-2.0
# Values of MetalLB's chart, 0.14 to 0.16, mean here what they meant there. Keys that only concern BGP, or that are no
# longer of use, may stay in your file: they do nothing, and what could be misunderstood is said after the installation.

# Secrets for pulling the images: [{name: ...}]. global.imagePullSecrets count, too.
imagePullSecrets: []
# Replaces "metallb" in the names of objects, and in the label app.kubernetes.io/name.
nameOverride: ""
# Replaces the release name in them altogether.
fullnameOverride: ""
# On all objects but the kinds and the pools below, and on the Pods.
commonLabels: {}

# Only Services with this spec.loadBalancerClass are served. Empty: only those without one.
loadBalancerClass: ""

# Pools and advertisements as part of the release. Each has a name, the fields of its spec, and labels and annotations if you like:
#   - name: home
#     addresses: [192.168.1.200-192.168.1.220]
# Not for the first `helm install` in a cluster: Helm wants the kinds to be there. Add them with `helm upgrade`.
ipAddressPools: []
l2Advertisements: []

rbac:
  # False: you make the roles and bindings yourself; `helm template` shows what they must grant.
  create: true
  # Lets the controller list the Pods of all namespaces, to tell whether another one gives out addresses in this cluster.
  findOthers: true

# TLS of metrics and webhooks. Where neither minVersion nor cipherSuites is given, controller.tlsMinVersion and
# controller.tlsCipherSuites of MetalLB 0.14 and 0.15 count for the controller.
tls:
  # VersionTLS12 or VersionTLS13; empty: VersionTLS13.
  minVersion: ""
  # IANA names of TLS 1.2 suites, and numbers of TLS groups, separated by commas.
  cipherSuites: ""
  curvePreferences: ""
  # Secrets with tls.crt and tls.key for metrics. Empty: a self-signed certificate.
  controllerMetricsTLSSecret: ""
  speakerMetricsTLSSecret: ""

prometheus:
  # The annotations prometheus.io/scrape, /port and /scheme on the Pods.
  scrapeAnnotations: false
  # Null: 9120. HTTPS, and whoever scrapes must be allowed to GET /metrics. 7472, MetalLB's port before 0.16: plain HTTP for
  # everybody, as then. 0: no metrics.
  metricsPort: null
  # True or false decides between plain HTTP and HTTPS whatever the port is.
  plainHTTP: null
  # Lets this ServiceAccount of Prometheus find the Pods; both are required as soon as a monitor is enabled.
  rbacPrometheus: true
  serviceAccount: ""
  namespace: ""

  # For the Prometheus operator; at most one of the two monitors.
  podMonitor:
    enabled: false
    additionalLabels: {}
    annotations: {}
    jobLabel: "app.kubernetes.io/name"
    # A duration such as 30s, or a number of seconds. Null: what Prometheus is set to.
    interval: null
    metricRelabelings: []
    relabelings: []
    tlsConfig:
      insecureSkipVerify: true
  serviceMonitor:
    enabled: false
    speaker:
      additionalLabels: {}
      annotations: {}
      tlsConfig:
        insecureSkipVerify: true
    controller:
      additionalLabels: {}
      annotations: {}
      tlsConfig:
        insecureSkipVerify: true
    jobLabel: "app.kubernetes.io/name"
    interval: null
    metricRelabelings: []
    relabelings: []

  prometheusRule:
    enabled: false
    additionalLabels: {}
    annotations: {}
    # A pool or an advertisement is wrong. The others are in use.
    staleConfig:
      enabled: true
      labels:
        severity: warning
    # A program has no configuration at all.
    configNotLoaded:
      enabled: true
      labels:
        severity: warning
    # A pool is full. excludePools is a regular expression of pools that may be.
    addressPoolExhausted:
      enabled: true
      labels:
        severity: critical
      excludePools: ""
    # A pool is fuller than this: one alert for each line.
    addressPoolUsage:
      enabled: true
      thresholds:
        - percent: 75
          labels:
            severity: warning
        - percent: 85
          labels:
            severity: warning
        - percent: 95
          labels:
            severity: critical
      excludePools: ""
    # At the rate of the last six hours a pool is full within a day.
    addressPoolExhaustionPredicted:
      enabled: true
      labels:
        severity: warning
      excludePools: ""
    # An address of a Service is announced by no node. excludeReasons is a regular expression of reasons that are no
    # trouble (the label of metallb_speaker_addresses), such as noEndpoints.
    addressNotAnnounced:
      enabled: true
      labels:
        severity: warning
      excludeReasons: ""
    # Two nodes announce the same address.
    addressTwoMACs:
      enabled: true
      labels:
        severity: critical
    # The self-test heard another MAC address than that of the announcing node, two, or none.
    addressAnsweredWrong:
      enabled: true
      labels:
        severity: critical
    # A host that is no speaker claims an address of a pool.
    addressConflict:
      enabled: true
      labels:
        severity: critical
    # In so many of the last twelve spans of five minutes addresses were taken over from nodes held for dead.
    takeoversFrequent:
      enabled: true
      labels:
        severity: warning
      spans: 4
    # A speaker sees no other one, though there are some.
    speakerWithoutPeers:
      enabled: true
      labels:
        severity: warning
    # Writes to the Kubernetes API go on failing.
    apiWritesFailing:
      enabled: true
      labels:
        severity: warning
    # A certificate for metrics or webhooks is missing or wrong, or ends within a week.
    certificateExpires:
      enabled: true
      labels:
        severity: warning
    # Alerts of your own, in the same group.
    extraAlerts: []

  # A ConfigMap with a dashboard, which Grafana's sidecar finds by this label, and puts into the folder that an annotation
  # such as grafana_folder names.
  grafanaDashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"
    annotations: {}
    # The sidecar's namespace, where it looks into no other one. "": the release's.
    namespace: ""

# Gives out addresses.
controller:
  enabled: true
  # Two or more: one works, the others wait for its lease to end.
  replicas: 1
  # all, debug, info, warn, error or none
  logLevel: info
  # enabled, disabled (wrong objects are then only reported, not refused), or onlywebhook (gives out no addresses).
  webhookMode: enabled
  # How long a freed address rests before another Service may get it, such as 5m.
  reuseDelay: ""
  # More flags; `/controller --help` lists them.
  extraArgs: []
  image:
    repository: metallb-c/controller
    # Empty: the version of the chart. image.digest counts instead, if there is one; image.registry goes before the repository.
    tag: null
    pullPolicy: null
  # Old revisions to keep for a rollback. Null: what Kubernetes keeps, 10.
  revisionHistoryLimit: null
  strategy:
    type: RollingUpdate
  # Only with more than one replica.
  podDisruptionBudget:
    enabled: true
    maxUnavailable: 1
  # Empty: with more than one replica, spread over the nodes where possible.
  topologySpreadConstraints: []
  serviceAccount:
    # False: use an existing one, "default" unless named.
    create: true
    name: ""
    annotations: {}
  # Of the Pod; that of the container is fixed.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65534
    fsGroup: 65534
  # It lives well with 32Mi.
  resources: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  runtimeClassName: ""
  affinity: {}
  podAnnotations: {}
  # On the Deployment and its Pods.
  labels: {}
  livenessProbe:
    enabled: true
    # Of the listener, too, for both probes.
    port: 17472
    initialDelaySeconds: 10
    periodSeconds: 10
    timeoutSeconds: 1
    successThreshold: 1
    failureThreshold: 3
  readinessProbe:
    enabled: true
    port: 17472
    initialDelaySeconds: 0
    periodSeconds: 1
    timeoutSeconds: 1
    successThreshold: 1
    failureThreshold: 3
  # More containers of the Pod.
  extraContainers: []

# Announces addresses, one on each node.
speaker:
  enabled: true
  logLevel: info
  # Run on control plane nodes as well.
  tolerateMaster: true
  # Announce also from nodes labelled node.kubernetes.io/exclude-from-external-load-balancers, as the only node of a
  # small cluster often is.
  ignoreExcludeLB: false
  # Seconds between unasked announcements of an address; 0 for none. Null: 30.
  refreshInterval: null
  # The same under MetalLB's name; it counts if both are given, unless it is 0, the default there.
  gratuitousARPInterval: null
  # Most announcements and probes that a node sends in any second, 5 to 1000, for switches that limit ARP. Null or 0: no limit.
  announceRate: null
  # Milliseconds that a node must be silent before another node takes over its IPs, 50 to 30000. Null: 800.
  failoverTimeMs: null
  # Seconds for which IPs stay on a running node while its speaker is down, up to 3600. 0 moves them at once. Null: 60.
  restartGrace: null
  # What to do if a node stops forwarding traffic for an IP: act (move the IP), warn or "off". Null: act.
  forwardingCheck: null
  # Seconds that a new or recovered node waits before it takes IPs from other nodes, up to 3600. With never, it takes no IP back. Null: 30.
  failbackDelay: null
  extraArgs: []
  # True: user 0 instead of 65534, for container runtimes that do not honour file capabilities. The only capability is
  # NET_RAW either way.
  runAsRoot: false
  # Gossip among the speakers: they notice within seconds that a node has died.
  memberlist:
    enabled: true
    # UDP and TCP, between the nodes.
    mlBindPort: 7946
    # Address to listen on; empty: that of the node; "0.0.0.0": all.
    mlBindAddrOverride: ""
    mlSecretKeyPath: "/etc/ml_secret_key"
  # The Secret that encrypts the gossip, and the field of it that counts. The controller makes one that is missing, with the field
  # secretkey: if you name another field, the Secret is yours to make.
  # secretName: metallb-memberlist
  secretKey: secretkey
  # Interfaces that never announce. patterns: a list of regular expressions instead of the usual one.
  excludeInterfaces:
    enabled: true
    patterns: []
  image:
    repository: metallb-c/speaker
    tag: null
    pullPolicy: null
  # Old revisions to keep for a rollback. Null: what Kubernetes keeps, 10.
  revisionHistoryLimit: null
  updateStrategy:
    type: RollingUpdate
  serviceAccount:
    create: true
    name: ""
    annotations: {}
  # Of the Pod; that of the container is fixed.
  securityContext: {}
  resources: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  affinity: {}
  runtimeClassName: ""
  podAnnotations: {}
  labels: {}
  livenessProbe:
    enabled: true
    port: 17472
    initialDelaySeconds: 10
    periodSeconds: 10
    timeoutSeconds: 1
    successThreshold: 1
    failureThreshold: 3
  readinessProbe:
    enabled: true
    port: 17472
    initialDelaySeconds: 0
    periodSeconds: 1
    timeoutSeconds: 1
    successThreshold: 1
    failureThreshold: 3
  extraContainers: []
  # BGP by FRR: not in this build, whatever is said here.
  frr:
    enabled: false

# BGP by frr-k8s: not in this build.
frrk8s:
  enabled: false
  external: false

crds:
  # The kinds of metallb.io are part of the release: `helm upgrade` brings them up to date, and `helm uninstall` removes
  # them, and with them every pool.
  enabled: true
  # True: they stay, and with them each pool that is not from these values.
  keep: false
  # Fail or Ignore: what becomes of a pool or advertisement while no controller is there to check it.
  validationFailurePolicy: Fail

# Only the system calls that the programs make, instead of RuntimeDefault. files/seccomp/controller.json and speaker.json
# must be on every node before, in this folder below the kubelet's own (/var/lib/kubelet/seccomp).
seccomp:
  enabled: false
  folder: metallb

networkpolicies:
  enabled: false
  # Also forbid everything else in the namespace.
  defaultDeny: false
  # Port of the API server as it is behind its Service.
  apiPort: 6443
