{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{- include "metallb.readValues" . }}
{{- if .Values.controller.enabled }}
{{- $full := include "metallb.fullname" . }}
{{- $replicas := dig "replicas" nil .Values.controller }}
{{- $replicas = ternary 1 (int $replicas) (kindIs "invalid" $replicas) }}
{{- $port := include "metallb.metricsPortName" . }}
{{- $secret := include "metallb.metricsSecret" (list . "controller") }}
{{- $webhooks := ne (include "metallb.webhookMode" .) "disabled" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $full }}-controller
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.componentLabels" (list . "controller" .Values.controller.labels) | nindent 4 }}
spec:
  replicas: {{ $replicas }}
  {{- with .Values.controller.strategy }}
  {{- /* The defaults of rollingUpdate are spelled out so that Helm owns them. Server-side apply removes only fields that it owns,
  and Kubernetes rejects Recreate while they exist. */}}
  {{- $strategy := omit . "rollingUpdate" }}
  {{- if ne (toString .type) "Recreate" }}
  {{- $rolling := dict "maxSurge" "25%" "maxUnavailable" "25%" }}
  {{- range $key, $value := .rollingUpdate }}
  {{- $_ := set $rolling $key $value }}
  {{- end }}
  {{- $_ := set $strategy "rollingUpdate" $rolling }}
  {{- end }}
  strategy:
    {{- toYaml $strategy | nindent 4 }}
  {{- end }}
  {{- $history := dig "revisionHistoryLimit" nil .Values.controller }}
  {{- if not (kindIs "invalid" $history) }}
  revisionHistoryLimit: {{ int $history }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "metallb.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: controller
  template:
    metadata:
      labels:
        {{- include "metallb.podLabels" (list . "controller" .Values.controller.labels) | nindent 8 }}
      {{- with include "metallb.podAnnotations" (list . "controller") }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "metallb.controller.serviceAccountName" . | quote }}
      terminationGracePeriodSeconds: 10
      {{- with .Values.controller.runtimeClassName }}
      runtimeClassName: {{ . | quote }}
      {{- end }}
      {{- with include "metallb.pullSecrets" (list . "controller") }}
      imagePullSecrets:
        {{- . | trim | nindent 8 }}
      {{- end }}
      nodeSelector:
        {{- include "metallb.controllerNodeSelector" . | nindent 8 }}
      {{- with .Values.controller.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.controller.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with dig "topologySpreadConstraints" nil .Values.controller }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- else }}
      {{- if gt $replicas 1 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "metallb.selectorLabels" . | nindent 14 }}
              app.kubernetes.io/component: controller
      {{- end }}
      {{- end }}
      {{- with .Values.controller.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with include "metallb.securityContext" (list . "controller") }}
      securityContext:
        {{- . | nindent 8 }}
      {{- end }}
      containers:
        - name: controller
          image: {{ include "metallb.image" (list . "controller") | quote }}
          {{- with include "metallb.pullPolicy" (list . "controller") }}
          imagePullPolicy: {{ . }}
          {{- end }}
          {{- with .Values.controller.command }}
          command: {{ ternary (list .) . (kindIs "string" .) | toJson }}
          {{- end }}
          args:
            {{- include "metallb.portArgs" (list . "controller") | trim | nindent 12 }}
            {{- with .Values.controller.logLevel }}
            - --log-level={{ . }}
            {{- end }}
            {{- with .Values.loadBalancerClass }}
            - {{ print "--lb-class=" . | quote }}
            {{- end }}
            - --webhook-mode={{ include "metallb.webhookMode" . }}
            {{- with dig "reuseDelay" "" .Values.controller }}
            - --reuse-delay={{ . }}
            {{- end }}
            {{- if eq (dig "onConflict" "next" .Values.controller) "keep" }}
            - --on-conflict=keep
            {{- end }}
            {{- if include "metallb.isFalse" .Values.controller.recordIPs }}
            - --record-ips=false
            {{- end }}
            {{- if .Values.controller.markDeadPods }}
            - --mark-dead-pods
            {{- end }}
            {{- if not .Values.speaker.enabled }}
            - --speakers=false
            {{- end }}
            {{- if include "metallb.isFalse" (.Values.speaker.bgp).enabled }}
            - --bgp=false
            {{- end }}
            {{- with include "metallb.tlsArgs" (list . "controller") | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- with dig "extraArgs" nil .Values.controller }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: METALLB_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- if include "metallb.makesSecret" . }}
            - name: METALLB_ML_SECRET_NAME
              value: {{ include "metallb.secretName" . | quote }}
            - name: METALLB_DEPLOYMENT
              value: {{ $full }}-controller
            {{- end }}
            {{- if include "metallb.bgp" . }}
            - name: METALLB_BGP_TYPE
              value: {{ include "metallb.bgpMode" . }}
            {{- end }}
          {{- if or $port $webhooks }}
          ports:
            {{- with $port }}
            - name: {{ . }}
              containerPort: {{ include "metallb.metricsPort" $ }}
            {{- end }}
            {{- if $webhooks }}
            - name: webhook-server
              containerPort: {{ include "metallb.webhookPort" . }}
              protocol: TCP
            {{- end }}
          {{- end }}
          {{- with include "metallb.probes" (list . "controller" "") | trim }}
          {{- . | nindent 10 }}
          {{- end }}
          {{- with .Values.controller.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              {{- include "metallb.seccomp" (list . "controller") | nindent 14 }}
          volumeMounts:
            - name: cert
              mountPath: /tmp/k8s-webhook-server/serving-certs
              readOnly: true
            {{- if $secret }}
            - name: metrics-certs
              mountPath: /etc/metrics
              readOnly: true
            {{- end }}
        {{- with .Values.controller.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: cert
          secret:
            secretName: {{ include "metallb.webhookSecret" . | quote }}
            defaultMode: 420
            optional: true  # the controller recreates a deleted Secret
        {{- with $secret }}
        - name: metrics-certs
          secret:
            secretName: {{ . | quote }}
            defaultMode: 420
        {{- end }}
{{- $budget := dig "podDisruptionBudget" dict .Values.controller }}
{{- if and (gt $replicas 1) (ne (toString $budget.enabled) "false") }}
---
# A single replica gets no budget, because that would block every drain.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $full }}-controller
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.componentLabels" (list . "controller" dict) | nindent 4 }}
spec:
  maxUnavailable: {{ ternary 1 $budget.maxUnavailable (kindIs "invalid" $budget.maxUnavailable) }}
  selector:
    matchLabels:
      {{- include "metallb.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: controller
{{- end }}
{{- end }}
