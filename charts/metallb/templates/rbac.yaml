{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The RBAC permissions of the controller and the speakers. A permission is cluster-wide only if it has to be. */}}
{{- include "metallb.readValues" . }}
{{- if .Values.rbac.create }}
{{- $full := include "metallb.fullname" . }}
{{- $labels := include "metallb.labels" . }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $full }}:controller
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [services, namespaces, nodes]
    verbs: [list, watch]
  # metallb-c uses patch. During a migration MetalLB's controller runs under this role, and uses update.
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch, update]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  {{- if dig "findOthers" true .Values.rbac }}
  # To detect a second controller.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  {{- end }}
  {{- if .Values.controller.markDeadPods }}
  # To mark the Pods of a dead node, unless the node still renews its Lease.
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list, watch]
  {{- end }}
  # To report why a Service is not announced.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # To write the caBundle of the webhooks, in these two objects only.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [metallb-webhook-configuration]
    verbs: [list, watch, patch]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [bgppeers.metallb.io]
    verbs: [list, watch, patch]
  # To authenticate and authorize metrics requests.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $full }}-controller
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements, bgppeers, bgpadvertisements, bfdprofiles, communities]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources: [servicel2statuses{{ if include "metallb.bgp" . }}, servicebgpstatuses{{ end }}]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources: [ipaddresspools/status, l2advertisements/status]
    verbs: [patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates]
    verbs: [list, watch, create, patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates/status]
    verbs: [patch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [metallb-controller]
    verbs: [get, update]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get{{ if not (dig "findOthers" true .Values.rbac) }}, list, watch{{ end }}]
  # To detect a configuration from before MetalLB 0.13.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [deployments]
    resourceNames: [{{ $full }}-controller]
    verbs: [get]
  {{- if include "metallb.makesSecret" . }}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "metallb.secretName" . | quote }}]
    verbs: [list]
  {{- end }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "metallb.webhookSecret" . | quote }}]
    verbs: [list, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $full }}:controller
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $full }}:controller
subjects:
  - kind: ServiceAccount
    name: {{ include "metallb.controller.serviceAccountName" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $full }}-controller
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $full }}-controller
subjects:
  - kind: ServiceAccount
    name: {{ include "metallb.controller.serviceAccountName" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- if .Values.speaker.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $full }}:speaker
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [services, nodes]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  # To authenticate and authorize metrics requests.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
---
# The name is the same as in MetalLB, because the roleRef of a binding is immutable.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $full }}-pod-lister
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources: [servicel2statuses]
    verbs: [list, watch, create, patch, delete]
  - apiGroups: [metallb.io]
    resources: [servicel2statuses/status]
    verbs: [patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates]
    verbs: [list, watch, create, patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  # To tell a rolling update from an uninstall when the speaker exits.
  - apiGroups: [apps]
    resources: [daemonsets]
    resourceNames: [{{ $full }}-speaker]
    verbs: [get]
  {{- if include "metallb.bgp" . }}
  - apiGroups: [metallb.io]
    resources: [bgppeers, bgpadvertisements, bfdprofiles, communities]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources: [servicebgpstatuses]
    verbs: [list, watch, create, patch, delete]
  - apiGroups: [metallb.io]
    resources: [servicebgpstatuses/status]
    verbs: [patch]
  {{- $secrets := (.Values.speaker.bgp).passwordSecrets }}
  {{- if or $secrets (kindIs "invalid" $secrets) }}
  # To read the passwordSecret of a BGPPeer.
  - apiGroups: [""]
    resources: [secrets]
    {{- with $secrets }}
    resourceNames: {{ toJson . }}
    {{- end }}
    verbs: [list, watch]
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $full }}:speaker
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $full }}:speaker
subjects:
  - kind: ServiceAccount
    name: {{ include "metallb.speaker.serviceAccountName" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $full }}-pod-lister
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $full }}-pod-lister
subjects:
  - kind: ServiceAccount
    name: {{ include "metallb.speaker.serviceAccountName" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- end }}
