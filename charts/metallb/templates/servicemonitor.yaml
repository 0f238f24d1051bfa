{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{- include "metallb.readValues" . }}
{{- $monitor := dig "serviceMonitor" dict .Values.prometheus }}
{{- if $monitor.enabled }}
{{- $full := include "metallb.fullname" . }}
{{- $plain := include "metallb.metricsPlain" . }}
{{- $port := ternary "metrics" "metricshttps" (eq $plain "yes") }}
{{- range $component := list "speaker" "controller" }}
{{- $own := default dict (index $monitor $component) }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $full }}-{{ $component }}-monitor
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "metallb.foundLabels" (list (include "metallb.componentLabels" (list $ $component dict)) $own.additionalLabels) | nindent 4 }}
  {{- with $own.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  endpoints:
    - port: {{ $port }}
      honorLabels: true
      {{- if not $plain }}
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig:
        {{- default (dict "insecureSkipVerify" true) $own.tlsConfig | toYaml | nindent 8 }}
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
  jobLabel: {{ $monitor.jobLabel | quote }}
  namespaceSelector:
    matchNames:
      - {{ $.Release.Namespace | quote }}
  selector:
    matchLabels:
      name: {{ $full }}-{{ $component }}-monitor-service
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-{{ $component }}-monitor-service
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- $labels := include "metallb.componentLabels" (list $ $component (dict "name" (printf "%s-%s-monitor-service" $full $component))) | fromYaml }}
    {{- /* Without the default jobLabel, the controller's job is named after this Service, as in MetalLB. */}}
    {{- $labels = ternary (omit $labels "app.kubernetes.io/name") $labels (eq $component "controller") }}
    {{- toYaml $labels | nindent 4 }}
  {{- $scrape := dict }}
  {{- if $.Values.prometheus.scrapeAnnotations }}
  {{- $scrape = dict "prometheus.io/scrape" "true" "prometheus.io/scheme" (ternary "http" "https" (eq $plain "yes")) }}
  {{- end }}
  {{- with merge (deepCopy (default dict $own.annotations)) $scrape }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  clusterIP: None
  selector:
    {{- include "metallb.selectorLabels" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
  ports:
    - name: {{ $port }}
      port: {{ include "metallb.metricsPort" $ }}
      targetPort: {{ include "metallb.metricsPort" $ }}
{{- end }}
{{- end }}
