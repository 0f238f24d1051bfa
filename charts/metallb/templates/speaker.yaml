{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{- include "metallb.readValues" . }}
{{- if .Values.speaker.enabled }}
{{- $full := include "metallb.fullname" . }}
{{- $port := include "metallb.metricsPortName" . }}
{{- $secret := include "metallb.metricsSecret" (list . "speaker") }}
{{- $gossip := include "metallb.gossip" . }}
{{- $keyPath := default "/etc/ml_secret_key" .Values.speaker.memberlist.mlSecretKeyPath }}
{{- $exclude := dig "excludeInterfaces" "enabled" true .Values.speaker }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $full }}-speaker
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.componentLabels" (list . "speaker" .Values.speaker.labels) | nindent 4 }}
spec:
  {{- with .Values.speaker.updateStrategy }}
  updateStrategy:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- $history := dig "revisionHistoryLimit" nil .Values.speaker }}
  {{- if not (kindIs "invalid" $history) }}
  revisionHistoryLimit: {{ int $history }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "metallb.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: speaker
  template:
    metadata:
      labels:
        {{- include "metallb.podLabels" (list . "speaker" .Values.speaker.labels) | nindent 8 }}
      {{- with include "metallb.podAnnotations" (list . "speaker") }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "metallb.speaker.serviceAccountName" . | quote }}
      # Time to hand the IPs over to other nodes, and to end the BGP sessions.
      terminationGracePeriodSeconds: 10
      hostNetwork: true
      {{- with .Values.speaker.runtimeClassName }}
      runtimeClassName: {{ . | quote }}
      {{- end }}
      {{- with include "metallb.pullSecrets" (list . "speaker") }}
      imagePullSecrets:
        {{- . | trim | nindent 8 }}
      {{- end }}
      nodeSelector:
        {{- merge (dict "kubernetes.io/os" "linux") (default dict .Values.speaker.nodeSelector) | toYaml | nindent 8 }}
      {{- with .Values.speaker.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if or .Values.speaker.tolerateMaster .Values.speaker.tolerations }}
      tolerations:
        {{- if .Values.speaker.tolerateMaster }}
        - key: node-role.kubernetes.io/master
          effect: NoSchedule
          operator: Exists
        - key: node-role.kubernetes.io/control-plane
          effect: NoSchedule
          operator: Exists
        {{- end }}
        {{- with .Values.speaker.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      {{- with .Values.speaker.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with include "metallb.securityContext" (list . "speaker") }}
      securityContext:
        {{- . | nindent 8 }}
      {{- end }}
      containers:
        - name: speaker
          image: {{ include "metallb.image" (list . "speaker") | quote }}
          {{- with include "metallb.pullPolicy" (list . "speaker") }}
          imagePullPolicy: {{ . }}
          {{- end }}
          {{- with .Values.speaker.command }}
          command: {{ ternary (list .) . (kindIs "string" .) | toJson }}
          {{- end }}
          args:
            {{- include "metallb.portArgs" (list . "speaker") | trim | nindent 12 }}
            {{- with .Values.speaker.logLevel }}
            - --log-level={{ . }}
            {{- end }}
            {{- with .Values.loadBalancerClass }}
            - {{ print "--lb-class=" . | quote }}
            {{- end }}
            {{- if .Values.speaker.wanConfig }}
            - --ml-wan-config
            {{- end }}
            {{- if dig "ignoreExcludeLB" false .Values.speaker }}
            - --ignore-exclude-lb
            {{- end }}
            {{- $refresh := dig "refreshInterval" nil .Values.speaker }}
            {{- if not (kindIs "invalid" $refresh) }}
            - --refresh-interval={{ int $refresh }}
            {{- end }}
            {{- with dig "gratuitousARPInterval" nil .Values.speaker }}
            - --gratuitous-arp-interval={{ int . }}
            {{- end }}
            {{- with dig "announceRate" nil .Values.speaker }}
            - --announce-rate={{ int . }}
            {{- end }}
            {{- with dig "failoverTimeMs" nil .Values.speaker }}
            - --failover-time-ms={{ int . }}
            {{- end }}
            {{- $grace := dig "restartGrace" nil .Values.speaker }}
            {{- if not (kindIs "invalid" $grace) }}
            - --restart-grace={{ int $grace }}
            {{- end }}
            {{- /* YAML reads an unquoted off as false. */}}
            {{- $check := dig "forwardingCheck" nil .Values.speaker }}
            {{- if not (kindIs "invalid" $check) }}
            - --forwarding-check={{ default "off" $check }}
            {{- end }}
            {{- $failback := dig "failbackDelay" nil .Values.speaker }}
            {{- if not (kindIs "invalid" $failback) }}
            - --failback-delay={{ $failback }}
            {{- end }}
            {{- if .Values.controller.markDeadPods }}
            - --report-dead-nodes
            {{- end }}
            {{- if eq (dig "spreadGroups" true .Values.speaker | toString) "false" }}
            - --spread-groups=false
            {{- end }}
            {{- if include "metallb.isFalse" (.Values.speaker.bgp).enabled }}
            - --bgp=false
            {{- else }}
            {{- if include "metallb.isFalse" (.Values.speaker.bgp).gracefulRestart }}
            - --bgp-graceful-restart=false
            {{- end }}
            {{- with (.Values.speaker.bgp).restartTime }}
            - --bgp-restart-time={{ int . }}
            {{- end }}
            {{- if include "metallb.isFalse" (.Values.speaker.bgp).protectRollout }}
            - --bgp-protect-rollout=false
            {{- end }}
            {{- end }}
            {{- with include "metallb.tlsArgs" (list . "speaker") | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- with dig "extraArgs" nil .Values.speaker }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: METALLB_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: METALLB_HOST
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            {{- if $gossip }}
            - name: METALLB_ML_BIND_ADDR
              {{- with .Values.speaker.memberlist.mlBindAddrOverride }}
              value: {{ . | quote }}
              {{- else }}
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
              {{- end }}
            - name: METALLB_ML_LABELS
              value: "app.kubernetes.io/name={{ include "metallb.name" . }},app.kubernetes.io/component=speaker"
            - name: METALLB_ML_BIND_PORT
              value: {{ .Values.speaker.memberlist.mlBindPort | int | quote }}
            - name: METALLB_ML_SECRET_KEY_PATH
              value: {{ $keyPath | quote }}
            {{- end }}
            {{- if include "metallb.bgp" . }}
            - name: METALLB_BGP_TYPE
              value: {{ include "metallb.bgpMode" . }}
            {{- end }}
            - name: METALLB_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          {{- if or $port $gossip }}
          ports:
            {{- with $port }}
            - name: {{ . }}
              containerPort: {{ include "metallb.metricsPort" $ }}
            {{- end }}
            {{- if $gossip }}
            - name: memberlist-tcp
              containerPort: {{ .Values.speaker.memberlist.mlBindPort | int }}
              protocol: TCP
            - name: memberlist-udp
              containerPort: {{ .Values.speaker.memberlist.mlBindPort | int }}
              protocol: UDP
            {{- end }}
          {{- end }}
          {{- with include "metallb.probes" (list . "speaker" "127.0.0.1") | trim }}
          {{- . | nindent 10 }}
          {{- end }}
          {{- with .Values.speaker.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            {{- if dig "runAsRoot" false .Values.speaker }}
            runAsUser: 0
            {{- else }}
            # NET_RAW comes from the file capability of /speaker.
            runAsNonRoot: true
            runAsUser: 65534
            runAsGroup: 65534
            {{- end }}
            capabilities:
              drop: [ALL]
              add: [NET_RAW]
            seccompProfile:
              {{- include "metallb.seccomp" (list . "speaker") | nindent 14 }}
          volumeMounts:
            {{- if $gossip }}
            - name: memberlist
              mountPath: {{ $keyPath | quote }}
              readOnly: true
            {{- end }}
            {{- if $exclude }}
            - name: metallb-excludel2
              mountPath: /etc/metallb
              readOnly: true
            {{- end }}
            - name: memberlist-config
              mountPath: /etc/metallb/memberlist
              readOnly: true
            {{- if $secret }}
            - name: metrics-certs
              mountPath: /etc/metrics
              readOnly: true
            {{- end }}
            - name: state
              mountPath: /var/lib/metallb
        {{- with .Values.speaker.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- if $gossip }}
        # The Pod waits for this Secret. The controller creates it, unless speaker.secretKey names another field.
        - name: memberlist
          secret:
            secretName: {{ include "metallb.secretName" . | quote }}
            defaultMode: 420
            {{- with include "metallb.otherSecretKey" . }}
            items:
              - key: {{ . | quote }}
                path: secretkey
            {{- end }}
        {{- end }}
        {{- if $exclude }}
        - name: metallb-excludel2
          configMap:
            name: metallb-excludel2
            defaultMode: 292
        {{- end }}
        - name: memberlist-config
          configMap:
            name: metallb-memberlist-config
            defaultMode: 292
            optional: true
        {{- with $secret }}
        - name: metrics-certs
          secret:
            secretName: {{ . | quote }}
            defaultMode: 420
        {{- end }}
        # Holds the announced IPs, for a restart while the API server is unreachable, and the times of recent restarts.
        - name: state
          emptyDir:
            sizeLimit: 16Mi
{{- if $exclude }}
---
# The speakers never announce on these interfaces, which belong to containers, tunnels and virtual machines.
apiVersion: v1
kind: ConfigMap
metadata:
  name: metallb-excludel2
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
data:
  excludel2.yaml: |
    {{- $usual := list "^docker.*" "^cbr.*" "^dummy.*" "^virbr.*" "^lxcbr.*" "^veth.*" "^lo$" "^cali.*" "^tunl.*" "^flannel.*" "^kube-ipvs.*" "^cni.*" "^nodelocaldns.*" "^lxc.*" }}
    {{- $patterns := default $usual (dig "excludeInterfaces" "patterns" nil .Values.speaker) }}
    {{- dict "announcedInterfacesToExclude" $patterns | toYaml | nindent 4 }}
{{- end }}
{{- end }}
