{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* MetalLB's Pods use the same ServiceAccounts as metallb-c, whose roles replace theirs. These roles add what MetalLB 0.14 to 0.16
needs, so that one of its Pods can still restart during a migration. */}}
{{- include "metallb.readValues" . }}
{{- $keep := .Values.rbac.keepMetalLB }}
{{- if and .Values.rbac.create (kindIs "invalid" $keep) }}
{{- $keep = include "metallb.hasMetalLBPods" . }}
{{- end }}
{{- if and .Values.rbac.create $keep }}
{{- $read := list "get" "list" "watch" }}
{{- $write := concat $read (list "create" "update" "patch" "delete") }}
{{- $config := list "ipaddresspools" "addresspools" "l2advertisements" "bgppeers" "bgpadvertisements" "bfdprofiles" "communities" }}
{{- $states := list "configurationstates" "configurationstates/status" }}
{{- $crds := list }}
{{- range append $config "configurationstates" }}{{ $crds = append $crds (print . ".metallb.io") }}{{ end }}
{{- $admission := list "validatingwebhookconfigurations" "mutatingwebhookconfigurations" }}
{{- /* A rule is (group, resources, verbs), and may have a list of names as its fourth item. */}}
{{- $roles := dict "controller" (dict
      "ClusterRole" (list
        (list "" (list "services" "namespaces") $read)
        (list "admissionregistration.k8s.io" $admission (list "list" "watch"))
        (list "admissionregistration.k8s.io" $admission (list "get" "update" "patch") (list "metallb-webhook-configuration"))
        (list "apiextensions.k8s.io" (list "customresourcedefinitions") (list "list" "watch"))
        (list "apiextensions.k8s.io" (list "customresourcedefinitions") (list "get" "update" "patch") $crds)
        (list "metallb.io" $states $write))
      "Role" (list
        (list "" (list "secrets") $write)
        (list "" (list "pods" "configmaps") $read)
        (list "metallb.io" $config $read)
        (list "metallb.io" (list "ipaddresspools/status") (list "update")))) }}
{{- if .Values.speaker.enabled }}
{{- $_ := set $roles "speaker" (dict
      "ClusterRole" (list
        (list "" (list "services" "endpoints" "nodes" "namespaces") $read)
        (list "discovery.k8s.io" (list "endpointslices") $read)
        (list "metallb.io" (concat $states (list "servicel2statuses" "servicel2statuses/status")) $write)
        (list "frrk8s.metallb.io" (list "frrconfigurations") $write))
      "Role" (list
        (list "" (list "pods" "secrets" "configmaps") $read)
        (list "metallb.io" $config $read)
        (list "metallb.io" (list "servicebgpstatuses" "servicebgpstatuses/status") $write))) }}
{{- end }}
{{- range $component, $kinds := $roles }}
{{- range $kind, $rules := $kinds }}
{{- $name := printf "%s%smigration-%s" (include "metallb.fullname" $) (ternary "-" ":" (eq $kind "Role")) $component }}
{{- $metadata := dict "name" $name "labels" (include "metallb.labels" $ | fromYaml) }}
{{- if eq $kind "Role" }}{{ $_ := set $metadata "namespace" $.Release.Namespace }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
  {{- range $rules }}
  - apiGroups: [{{ index . 0 | quote }}]
    resources: {{ index . 1 | toJson }}
    verbs: {{ index . 2 | toJson }}
    {{- if gt (len .) 3 }}
    resourceNames: {{ index . 3 | toJson }}
    {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $name | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ include (printf "metallb.%s.serviceAccountName" $component) $ | quote }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
{{- end }}
{{- end }}
