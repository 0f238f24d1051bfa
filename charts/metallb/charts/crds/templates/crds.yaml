{{/* SPDX-License-Identifier: Apache-2.0 */}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: ipaddresspools.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: IPAddressPool
    listKind: IPAddressPoolList
    plural: ipaddresspools
    singular: ipaddresspool
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Auto Assign, type: boolean, jsonPath: .spec.autoAssign}
        - {name: Avoid Buggy IPs, type: boolean, jsonPath: .spec.avoidBuggyIPs}
        - {name: Addresses, type: string, jsonPath: .spec.addresses}
        - {name: Assigned, type: integer, jsonPath: .status.assignedIPv4}
        - {name: Available, type: integer, jsonPath: .status.availableIPv4}
        - {name: Assigned IPv6, type: integer, jsonPath: .status.assignedIPv6}
        - {name: Available IPv6, type: integer, jsonPath: .status.availableIPv6}
        - {name: Reserved, type: integer, jsonPath: .status.withheldIPv4, priority: 10}
        - {name: Reserved IPv6, type: integer, jsonPath: .status.withheldIPv6, priority: 10}
      schema:
        openAPIV3Schema:
          type: object
          description: A pool of IP addresses for Services of type LoadBalancer.
          required: [spec]
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: The IP addresses of the pool, and the Services that may use them.
              required: [addresses]
              properties:
                addresses:
                  type: array
                  description: 'IPv4 or IPv6 CIDRs ("192.0.2.0/24") and ranges ("192.0.2.10-192.0.2.20"). Write a single IP as "192.0.2.1/32".'
                  minItems: 1
                  # The API server accepts a validation rule only on bounded input.
                  maxItems: 100000
                  items:
                    type: string
                    maxLength: 128
                    # The pattern admits a single IP so that the rule can reject it with a readable message.
                    pattern: ^([0-9A-Fa-f.:]+(/[0-9]+)?|\s*[0-9A-Fa-f.:]+\s*-\s*[0-9A-Fa-f.:]+\s*)$
                    x-kubernetes-validations:
                      - rule: self.matches('[/-]')
                        message: "invalid CIDR: write a single IP as 192.0.2.1/32 or 2001:db8::1/128"
                autoAssign:
                  type: boolean
                  description: If false, IPs are assigned only to Services that request this pool or an IP in it.
                  default: true
                avoidBuggyIPs:
                  type: boolean
                  description: If true, IPv4 addresses that end in .0 or .255 are never assigned.
                  default: false
                serviceAllocation:
                  type: object
                  description: Which Services may use the pool, and which pools are tried first.
                  properties:
                    priority:
                      type: integer
                      description: Pools with a lower number are tried first. Pools with 0 or no priority are tried last.
                    namespaces:
                      type: array
                      description: Namespaces whose Services may use the pool, in addition to those that namespaceSelectors selects.
                      items: {type: string}
                    namespaceSelectors:
                      type: array
                      description: Selects namespaces by label, in addition to those in namespaces, so setting both widens the pool. If both are empty, all namespaces are selected.
                      items:
                        type: object
                        description: One selector.
                        {{- include "crds.selector" . | nindent 24 }}
                    serviceSelectors:
                      type: array
                      description: Selects Services by label. A Service must match at least one selector.
                      items:
                        type: object
                        description: One selector.
                        {{- include "crds.selector" . | nindent 24 }}
            status:
              type: object
              description: How much of the pool is in use. Written by the controller.
              required: [assignedIPv4, assignedIPv6, availableIPv4, availableIPv6]
              properties:
                assignedIPv4:
                  type: integer
                  description: Distinct IPv4 addresses in use.
                  format: int64
                assignedIPv6:
                  type: integer
                  description: Distinct IPv6 addresses in use.
                  format: int64
                availableIPv4:
                  type: integer
                  description: IPv4 addresses that can still be assigned.
                  format: int64
                availableIPv6:
                  type: integer
                  description: IPv6 addresses that can still be assigned.
                  format: int64
                withheldIPv4:
                  type: integer
                  description: "IPv4 addresses of the pool that cannot be assigned: reserved, used by a node or another device, used by a Service in another way (such as spec.externalIPs), or in the cool-down before reuse."
                  format: int64
                withheldIPv6:
                  type: integer
                  description: "IPv6 addresses of the pool that cannot be assigned: reserved, used by a node or another device, used by a Service in another way (such as spec.externalIPs), or in the cool-down before reuse."
                  format: int64
                conditions:
                  {{- include "crds.conditions" . | nindent 18 }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: l2advertisements.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: L2Advertisement
    listKind: L2AdvertisementList
    plural: l2advertisements
    singular: l2advertisement
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: IPAddressPools, type: string, jsonPath: .spec.ipAddressPools}
        - {name: IPAddressPool Selectors, type: string, jsonPath: .spec.ipAddressPoolSelectors}
        - {name: Interfaces, type: string, jsonPath: .spec.interfaces}
        - {name: Node Selectors, type: string, jsonPath: .spec.nodeSelectors, priority: 10}
        - {name: Effective, type: string, jsonPath: '.status.conditions[?(@.type=="metallb.io/Effective")].status'}
      schema:
        openAPIV3Schema:
          type: object
          description: Announces the IPs of pools with ARP and NDP.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: The pools to announce, and the nodes and interfaces to announce them from. An empty spec selects all.
              properties:
                ipAddressPools:
                  type: array
                  description: Pools by name.
                  items: {type: string}
                ipAddressPoolSelectors:
                  type: array
                  description: Selects pools by label, in addition to ipAddressPools. If both are empty, all pools are selected.
                  items:
                    type: object
                    description: One selector.
                    {{- include "crds.selector" . | nindent 20 }}
                nodeSelectors:
                  type: array
                  description: Nodes that may announce; empty means every node.
                  items:
                    type: object
                    description: One selector.
                    {{- include "crds.selector" . | nindent 20 }}
                interfaces:
                  type: array
                  description: Names of the interfaces to announce on; empty means every interface.
                  items: {type: string}
                serviceSelectors:
                  type: array
                  description: Announce only Services that match at least one selector. Empty means every Service.
                  items:
                    type: object
                    description: One selector.
                    {{- include "crds.selector" . | nindent 20 }}
                preferredNodeSelectors:
                  type: array
                  description: Preferred nodes. The node with the highest sum of matching weights announces the IP.
                  items:
                    type: object
                    description: One preference.
                    required: [preference, weight]
                    properties:
                      weight:
                        type: integer
                        description: Added to the score of a node that matches.
                        format: int32
                        minimum: 1
                        maximum: 100
                      preference:
                        type: object
                        description: Selects the nodes. An empty selector matches every node.
                        {{- include "crds.selector" . | nindent 24 }}
            status:
              type: object
              description: Whether the advertisement is valid and in effect. Written by the controller.
              properties:
                conditions:
                  {{- include "crds.conditions" . | nindent 18 }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: servicel2statuses.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: ServiceL2Status
    listKind: ServiceL2StatusList
    plural: servicel2statuses
    singular: servicel2status
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Allocated Node, type: string, jsonPath: .status.node}
        - {name: Service Name, type: string, jsonPath: .status.serviceName}
        - {name: Service Namespace, type: string, jsonPath: .status.serviceNamespace}
      schema:
        openAPIV3Schema:
          type: object
          description: Shows which node announces a Service. Written by the speakers.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: Unused.
            status:
              type: object
              description: The announcement.
              properties:
                node:
                  type: string
                  description: Node that announces.
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: Value is immutable}
                serviceName:
                  type: string
                  description: Name of the Service.
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: Value is immutable}
                serviceNamespace:
                  type: string
                  description: Namespace of the Service.
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: Value is immutable}
                interfaces:
                  type: array
                  description: Interfaces on which the Service is announced. Absent means every interface.
                  items:
                    type: object
                    description: One interface.
                    properties:
                      name:
                        type: string
                        description: Name of the interface.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: configurationstates.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: ConfigurationState
    listKind: ConfigurationStateList
    plural: configurationstates
    singular: configurationstate
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Result, type: string, jsonPath: .status.result}
        - {name: ErrorSummary, type: string, jsonPath: .status.errorSummary}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      schema:
        openAPIV3Schema:
          type: object
          description: Shows whether the controller, or the speaker on one node, found the configuration valid.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            status:
              type: object
              description: The result of the validation.
              properties:
                result:
                  type: string
                  description: Valid or Invalid. The status is empty before the first reconcile. Unknown means that the controller only serves the webhook, and does not reconcile.
                  enum: [Valid, Invalid, Unknown]
                errorSummary:
                  type: string
                  description: All errors, one per line.
                conditions:
                  {{- include "crds.conditions" . | nindent 18 }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bfdprofiles.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: BFDProfile
    listKind: BFDProfileList
    plural: bfdprofiles
    singular: bfdprofile
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Passive Mode, type: boolean, jsonPath: .spec.passiveMode}
        - {name: Transmit Interval, type: integer, jsonPath: .spec.transmitInterval}
        - {name: Receive Interval, type: integer, jsonPath: .spec.receiveInterval}
        - {name: Multiplier, type: integer, jsonPath: .spec.detectMultiplier}
      schema:
        openAPIV3Schema:
          type: object
          description: Settings for BFD, which detects a failure between a node and a router. A BGPPeer names its profile.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: The timers.
              properties:
                detectMultiplier:
                  type: integer
                  description: Number of missed packets after which the router declares the session down. The default is 3.
                  format: int32
                  minimum: 2
                  maximum: 255
                echoInterval:
                  type: integer
                  description: Minimum milliseconds between echo packets. The default is 50.
                  format: int32
                  minimum: 10
                  maximum: 60000
                echoMode:
                  type: boolean
                  description: If true, the node sends echo packets. Only for single-hop IPv4 sessions.
                minimumTtl:
                  type: integer
                  description: Smallest TTL that a multihop session accepts. The default is 254.
                  format: int32
                  minimum: 1
                  maximum: 254
                passiveMode:
                  type: boolean
                  description: If true, the node sends nothing until it has received a packet from the router.
                receiveInterval:
                  type: integer
                  description: Minimum milliseconds between the packets that the router sends. The default is 300.
                  format: int32
                  minimum: 10
                  maximum: 60000
                transmitInterval:
                  type: integer
                  description: Minimum milliseconds between the packets that the node sends. The default is 300.
                  format: int32
                  minimum: 10
                  maximum: 60000
            status:
              type: object
              description: Unused.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgpadvertisements.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: BGPAdvertisement
    listKind: BGPAdvertisementList
    plural: bgpadvertisements
    singular: bgpadvertisement
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: IPAddressPools, type: string, jsonPath: .spec.ipAddressPools}
        - {name: IPAddressPool Selectors, type: string, jsonPath: .spec.ipAddressPoolSelectors}
        - {name: Peers, type: string, jsonPath: .spec.peers}
        - {name: Node Selectors, type: string, jsonPath: .spec.nodeSelectors, priority: 10}
      schema:
        openAPIV3Schema:
          type: object
          description: Announces the IPs of pools with BGP.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: The routes to announce, and the peers to announce them to. An empty spec selects all.
              x-kubernetes-validations:
                - rule: "!has(self.serviceSelectors) || self.serviceSelectors.size() == 0 || ((!has(self.aggregationLength) || self.aggregationLength == 32) && (!has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128))"
                  message: serviceSelectors and aggregationLength are mutually exclusive; remove one of them, or use the lengths 32 and 128
              properties:
                aggregationLength:
                  type: integer
                  description: Prefix length of IPv4 routes, at most 32. It must not be shorter than the prefixes of the pools.
                  format: int32
                  minimum: 1
                  default: 32
                aggregationLengthV6:
                  type: integer
                  description: Prefix length of IPv6 routes, at most 128. It must not be shorter than the prefixes of the pools.
                  format: int32
                  default: 128
                asPathPrepend:
                  type: integer
                  description: Repeats the local AS number this many more times in the AS path, over eBGP only, so that routers prefer other paths.
                  minimum: 1
                  maximum: 10
                communities:
                  type: array
                  description: Communities of the routes, each as 64512:1234, as large:64512:1:2, or as a name from a Community object.
                  items: {type: string}
                ipAddressPoolSelectors:
                  type: array
                  description: Selects pools by label, in addition to ipAddressPools. If both are empty, all pools are selected.
                  items:
                    type: object
                    description: One selector.
                    {{- include "crds.selector" . | nindent 20 }}
                ipAddressPools:
                  type: array
                  description: Pools by name.
                  items: {type: string}
                localPref:
                  type: integer
                  description: LOCAL_PREF of the routes, which only iBGP peers receive. 0 or absent means 100, or 0 in the native mode.
                  format: int64
                  minimum: 0
                  maximum: 4294967295
                nodeSelectors:
                  type: array
                  description: Nodes that announce; empty means every node.
                  items:
                    type: object
                    description: One selector.
                    {{- include "crds.selector" . | nindent 20 }}
                peers:
                  type: array
                  description: Peers by name; empty means every peer.
                  items: {type: string}
                serviceSelectors:
                  type: array
                  description: Announce only Services that match at least one selector. Empty means every Service.
                  items:
                    type: object
                    description: One selector.
                    {{- include "crds.selector" . | nindent 20 }}
            status:
              type: object
              description: Unused.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgppeers.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  # The same as in MetalLB, so that either CRD can be applied over the other. The controller adds the caBundle.
  conversion:
    strategy: Webhook
    webhook:
      clientConfig:
        service:
          name: metallb-webhook-service
          namespace: {{ .Release.Namespace | quote }}
          path: /convert
      conversionReviewVersions: [v1, v1beta1]
  group: metallb.io
  scope: Namespaced
  names:
    kind: BGPPeer
    listKind: BGPPeerList
    plural: bgppeers
    singular: bgppeer
  versions:
    - name: v1beta1
      served: true
      storage: false
      deprecated: true
      deprecationWarning: v1beta1 is deprecated, please use v1beta2
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Address, type: string, jsonPath: .spec.peerAddress}
        - {name: ASN, type: string, jsonPath: .spec.peerASN}
        - {name: BFD Profile, type: string, jsonPath: .spec.bfdProfile}
        - {name: Multi Hops, type: string, jsonPath: .spec.ebgpMultiHop}
      schema:
        openAPIV3Schema:
          type: object
          description: A router to which the speakers connect with BGP.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: The session.
              required: [myASN, peerASN, peerAddress]
              properties:
                myASN:
                  type: integer
                  description: AS number of the nodes, from 1.
                  minimum: 0
                  maximum: 4294967295
                  format: int64
                peerASN:
                  type: integer
                  description: AS number of the router. If it equals myASN, the session is iBGP.
                  minimum: 0
                  maximum: 4294967295
                  format: int64
                peerAddress:
                  type: string
                  description: IPv4 or IPv6 address of the router.
                sourceAddress:
                  type: string
                  description: IP address to connect from, which each selected node must have. If absent, the kernel chooses.
                peerPort:
                  type: integer
                  description: TCP port of the router.
                  minimum: 0
                  maximum: 16384
                holdTime:
                  type: string
                  description: Hold time to offer, at least 3s. Without BFD, the router sends traffic to a dead node until the hold time expires. 0s turns the timers off. If absent, it is 3 times keepaliveTime, or else 90s in the native mode and 180s in the other modes.
                keepaliveTime:
                  type: string
                  description: Time between keepalives, such as 3s, and at most holdTime. The default is a third of the hold time, but can be less for a hold time below 17s.
                routerID:
                  type: string
                  description: BGP identifier of the nodes, as an IPv4 address. If absent, each node chooses its own.
                password:
                  type: string
                  description: TCP MD5 password, at most 80 bytes.
                bfdProfile:
                  type: string
                  description: Name of a BFDProfile. If absent, BFD is off.
                ebgpMultiHop:
                  type: boolean
                  description: Set to true if an eBGP router is more than one hop away.
                nodeSelectors:
                  type: array
                  description: Nodes that connect to the router; empty means every node.
                  items:
                    type: object
                    description: One selector.
                    {{- include "crds.selector" . | nindent 20 }}
            status:
              type: object
              description: Unused.
    - name: v1beta2
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Address, type: string, jsonPath: .spec.peerAddress}
        - {name: ASN, type: string, jsonPath: .spec.peerASN}
        - {name: BFD Profile, type: string, jsonPath: .spec.bfdProfile}
        - {name: Multi Hops, type: string, jsonPath: .spec.ebgpMultiHop}
      schema:
        openAPIV3Schema:
          type: object
          description: A router to which the speakers connect with BGP.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: The session.
              required: [myASN]
              properties:
                localASN:
                  type: integer
                  description: AS number that this router sees instead of myASN.
                  minimum: 1
                  maximum: 4294967295
                  format: int64
                myASN:
                  type: integer
                  description: AS number of the nodes, from 1.
                  minimum: 0
                  maximum: 4294967295
                  format: int64
                peerASN:
                  type: integer
                  description: AS number of the router. If it equals myASN, the session is iBGP.
                  minimum: 0
                  maximum: 4294967295
                  format: int64
                peerAddress:
                  type: string
                  description: IPv4 or IPv6 address of the router.
                sourceAddress:
                  type: string
                  description: IP address to connect from, which each selected node must have. If absent, the kernel chooses.
                peerPort:
                  type: integer
                  description: TCP port of the router.
                  minimum: 1
                  maximum: 16384
                  default: 179
                holdTime:
                  type: string
                  description: Hold time to offer, at least 3s. Without BFD, the router sends traffic to a dead node until the hold time expires. 0s turns the timers off. If absent, it is 3 times keepaliveTime, or else 90s in the native mode and 180s in the other modes.
                keepaliveTime:
                  type: string
                  description: Time between keepalives, such as 3s, and at most holdTime. The default is a third of the hold time, but can be less for a hold time below 17s.
                routerID:
                  type: string
                  description: BGP identifier of the nodes, as an IPv4 address. If absent, each node chooses its own.
                password:
                  type: string
                  description: TCP MD5 password, at most 80 bytes.
                bfdProfile:
                  type: string
                  description: Name of a BFDProfile. If absent, BFD is off.
                dynamicASN:
                  type: string
                  description: Replaces peerASN. With internal, the router must have myASN; with external, any other AS number.
                  enum: [internal, external]
                interface:
                  type: string
                  description: Replaces peerAddress. The node finds the router on this interface, and announces IPv4 and IPv6 (BGP unnumbered).
                connectTime:
                  type: string
                  description: Pause between attempts to connect, such as 10s. If absent, the node retries within seconds.
                  x-kubernetes-validations:
                    - rule: duration(self).getSeconds() >= 1 && duration(self).getSeconds() <= 65535
                      message: connectTime must be from 1 to 65535 seconds
                    - rule: duration(self).getMilliseconds() % 1000 == 0
                      message: connectTime must be whole seconds
                nodeSelectors:
                  type: array
                  description: Nodes that connect to the router; empty means every node.
                  items:
                    type: object
                    description: One selector.
                    {{- include "crds.selector" . | nindent 20 }}
                passwordSecret:
                  type: object
                  description: Replaces password. A Secret of type kubernetes.io/basic-auth with the key password.
                  x-kubernetes-map-type: atomic
                  properties:
                    name: {type: string, description: Name of the Secret.}
                    namespace: {type: string, description: Ignored. The Secret must be in the namespace of the BGPPeer.}
                # No default, because an absent field differs from false.
                enableGracefulRestart:
                  type: boolean
                  description: With true, the router keeps the routes after any exit of the speaker, and with false never. If absent, it keeps them after a crash or while the Pod is replaced, unless the speakers run with --bgp-graceful-restart=false. The field can be added and removed, but its value cannot be changed. The routes are kept for --bgp-restart-time, and with true for at least 120s.
                  x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: enableGracefulRestart cannot be changed
                ebgpMultiHop:
                  type: boolean
                  description: Set to true if an eBGP router is more than one hop away.
                vrf:
                  type: string
                  description: VRF device of the node in which to connect.
                disableMP:
                  type: boolean
                  description: Deprecated, and has no effect. See dualStackAddressFamily.
                  default: false
                dualStackAddressFamily:
                  type: boolean
                  description: If true, the session carries IPv4 and IPv6 routes. Otherwise it carries only the family of peerAddress.
                  default: false
            status:
              type: object
              description: Unused.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: communities.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: Community
    listKind: CommunityList
    plural: communities
    singular: community
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          type: object
          description: Names for BGP communities, which BGPAdvertisements can use.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: The names.
              properties:
                communities:
                  type: array
                  description: The aliases.
                  items:
                    type: object
                    description: One alias.
                    properties:
                      name:
                        type: string
                        description: The alias. It must be unique among all Community objects.
                      value:
                        type: string
                        description: The community, as 64512:1234 or large:64512:1:2.
            status:
              type: object
              description: Unused.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: servicebgpstatuses.metallb.io
  {{- include "crds.metadata" . | nindent 2 }}
spec:
  group: metallb.io
  scope: Namespaced
  names:
    kind: ServiceBGPStatus
    listKind: ServiceBGPStatusList
    plural: servicebgpstatuses
    singular: servicebgpstatus
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - {name: Node, type: string, jsonPath: .status.node}
        - {name: Service Name, type: string, jsonPath: .status.serviceName}
        - {name: Service Namespace, type: string, jsonPath: .status.serviceNamespace}
      schema:
        openAPIV3Schema:
          type: object
          description: Shows to which BGP peers a node offers a Service. Written by the speakers.
          properties:
            apiVersion: {type: string, description: Version of this schema.}
            kind: {type: string, description: Kind of this object.}
            metadata: {type: object}
            spec:
              type: object
              description: Unused.
            status:
              type: object
              description: The announcement.
              properties:
                node:
                  type: string
                  description: Node that announces.
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: Value is immutable}
                serviceName:
                  type: string
                  description: Name of the Service.
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: Value is immutable}
                serviceNamespace:
                  type: string
                  description: Namespace of the Service.
                  x-kubernetes-validations:
                    - {rule: self == oldSelf, message: Value is immutable}
                peers:
                  type: array
                  description: Names of the BGPPeers, including those whose session is down. `kubectl metallb bgp` shows the sessions.
                  items: {type: string}
