{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* A ServiceAccount that both components share is rendered once, with the annotations of both. */}}
{{- include "metallb.readValues" . }}
{{- $both := and .Values.controller.serviceAccount.create (eq (include "metallb.controller.serviceAccountName" .) (include "metallb.speaker.serviceAccountName" .)) }}
{{- range $component := ternary (list "controller") (list "controller" "speaker") (or $both (not .Values.speaker.enabled)) }}
{{- $values := index $.Values $component }}
{{- if $values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include (printf "metallb.%s.serviceAccountName" $component) $ | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "metallb.componentLabels" (list $ $component dict) | nindent 4 }}
  {{- $others := ternary $.Values.speaker.serviceAccount.annotations dict $both }}
  {{- with merge (deepCopy (default dict $values.serviceAccount.annotations)) (default dict $others) }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
