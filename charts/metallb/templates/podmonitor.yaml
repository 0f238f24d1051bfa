{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{- include "metallb.readValues" . }}
{{- $monitor := .Values.prometheus.podMonitor }}
{{- if $monitor.enabled }}
{{- $full := include "metallb.fullname" . }}
{{- $plain := include "metallb.metricsPlain" . }}
{{- range $component := list "controller" "speaker" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $full }}-{{ $component }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "metallb.foundLabels" (list (include "metallb.componentLabels" (list $ $component dict)) $monitor.additionalLabels) | nindent 4 }}
  {{- with $monitor.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  jobLabel: {{ $monitor.jobLabel | quote }}
  selector:
    matchLabels:
      {{- include "metallb.selectorLabels" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
  namespaceSelector:
    matchNames:
      - {{ $.Release.Namespace | quote }}
  podMetricsEndpoints:
    - port: {{ include "metallb.metricsPortName" $ }}
      path: /metrics
      {{- if not $plain }}
      scheme: https
      bearerTokenSecret:
        name: {{ $full }}-metrics-token
        key: token
      tlsConfig:
        {{- dig "tlsConfig" (dict "insecureSkipVerify" true) $monitor | toYaml | nindent 8 }}
      {{- end }}
      {{- with $monitor.interval }}
      interval: {{ . }}
      {{- end }}
      {{- with $monitor.metricRelabelings }}
      metricRelabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $monitor.relabelings }}
      relabelings:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- if not $plain }}
---
# A PodMonitor reads its token from a Secret. This account may only read metrics.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $full }}-metrics-reader
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: {{ $full }}-metrics-token
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
  annotations:
    kubernetes.io/service-account.name: {{ $full }}-metrics-reader
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $full }}-metrics-reader
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $full }}-metrics-reader
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $full }}-metrics-reader
subjects:
  - kind: ServiceAccount
    name: {{ $full }}-metrics-reader
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- end }}
{{- end }}
