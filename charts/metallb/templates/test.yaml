{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/*
`helm test` runs the plugin's `check` command from the controller image. The Pod uses the speakers' ServiceAccount, so the test
adds no RBAC permission. The Pod has all of the speakers' permissions, including those for the Secrets of BGP passwords.

`helm template` prints hooks too, and `kubectl apply` would start the Pod. The lookup prevents that: it returns a list, even an
empty one, only when Helm is connected to a cluster.
*/}}
{{- include "metallb.readValues" . }}
{{- if and (dig "tests" "enabled" true .Values.AsMap) .Values.controller.enabled .Values.speaker.enabled }}
{{- if lookup "v1" "Service" .Release.Namespace "" }}
{{- $name := printf "%s-test" (include "metallb.fullname" .) }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.componentLabels" (list . "test" dict) | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 120
  serviceAccountName: {{ include "metallb.speaker.serviceAccountName" . | quote }}
  {{- with include "metallb.pullSecrets" (list . "controller") }}
  imagePullSecrets:
    {{- . | trim | nindent 4 }}
  {{- end }}
  nodeSelector:
    {{- include "metallb.controllerNodeSelector" . | nindent 4 }}
  {{- with .Values.controller.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: check
      image: {{ include "metallb.image" (list . "controller") | quote }}
      {{- with include "metallb.pullPolicy" (list . "controller") }}
      imagePullPolicy: {{ . }}
      {{- end }}
      args: [explain, check]
      {{- with .Values.controller.resources }}
      resources:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        runAsNonRoot: true
        runAsUser: 65534
        capabilities:
          drop: [ALL]
        seccompProfile:
          type: RuntimeDefault
{{- $policies := dig "networkpolicies" dict .Values.AsMap }}
{{- if and $policies.enabled $policies.defaultDeny }}
---
# Not a hook, because `helm test --logs` expects every test hook to be a Pod.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "metallb.selectorLabels" . | nindent 6 }}
      app.kubernetes.io/component: test
  egress:
    - ports:
        - protocol: TCP
          port: {{ int (default 6443 $policies.apiPort) }}
  policyTypes: [Egress]
{{- end }}
{{- end }}
{{- end }}
