{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{- include "metallb.readValues" . }}
{{- if and .Values.prometheus.rbacPrometheus (or .Values.prometheus.podMonitor.enabled (.Values.prometheus.serviceMonitor).enabled) }}
{{- $full := include "metallb.fullname" . }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $full }}-prometheus
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: {{ ternary "[pods, services, endpoints]" "[pods]" (eq true (.Values.prometheus.serviceMonitor).enabled) }}
    verbs: [get, list, watch]
  {{- if (.Values.prometheus.serviceMonitor).enabled }}
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $full }}-prometheus
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $full }}-prometheus
subjects:
  - kind: ServiceAccount
    name: {{ .Values.prometheus.serviceAccount | quote }}
    namespace: {{ .Values.prometheus.namespace | quote }}
{{- end }}
