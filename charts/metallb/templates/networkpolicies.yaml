{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The speakers have no policy, because policies do not apply to the host network. */}}
{{- include "metallb.readValues" . }}
{{- $policies := dig "networkpolicies" dict .Values.AsMap }}
{{- if $policies.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: controller
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "metallb.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: controller
  egress:
    - ports:
        - protocol: TCP
          port: {{ int (default 6443 $policies.apiPort) }}
        {{- if .Values.controller.markDeadPods }}
        # To probe a node that the speakers report as silent.
        {{- range list 9 7946 10250 }}
        - protocol: TCP
          port: {{ . }}
        {{- end }}
        {{- end }}
  ingress:
    - ports:
        {{- with include "metallb.metricsPortName" . }}
        - protocol: TCP
          port: {{ . }}
        {{- end }}
        {{- if ne (include "metallb.webhookMode" .) "disabled" }}
        - protocol: TCP
          port: webhook-server
        {{- end }}
        - protocol: TCP
          port: {{ include "metallb.healthPort" (list . "controller") }}
  policyTypes: [Egress, Ingress]
{{- if $policies.defaultDeny }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
{{- end }}
{{- end }}
