{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Grafana's sidecar finds this ConfigMap by its label. */}}
{{- include "metallb.readValues" . }}
{{- $dashboard := dig "grafanaDashboard" dict .Values.prometheus }}
{{- if $dashboard.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "metallb.fullname" . }}-dashboard
  namespace: {{ default .Release.Namespace $dashboard.namespace | quote }}
  labels:
    {{- include "metallb.foundLabels" (list (include "metallb.labels" .) (default (dict "grafana_dashboard" "1") $dashboard.labels)) | nindent 4 }}
  {{- with $dashboard.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  metallb.json: |-
    {{- .Files.Get "dashboards/metallb.json" | trim | nindent 4 }}
{{- end }}
