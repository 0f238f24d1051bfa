{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* What the values and the cluster say about BGP. After `--reuse-values`, speaker.bgp may be missing. */}}

{{/* "yes" if the speakers run BGP. */}}
{{- define "metallb.bgp" -}}
{{- if and .Values.speaker.enabled (not (include "metallb.isFalse" (.Values.speaker.bgp).enabled)) }}yes{{ end }}
{{- end }}

{{/* (value): "yes" for an explicit false, but not for a missing value. */}}
{{- define "metallb.isFalse" -}}
{{- if eq (toString .) "false" }}yes{{ end }}
{{- end }}

{{/* {mode, nodes, isMetalLB} of the release's speakers before this upgrade. The mode is "" if they do not run BGP, or if Helm is not
connected. MetalLB's native mode sets no variable. */}}
{{- define "metallb.runningSpeakers" -}}
{{- $live := dict }}
{{- if and .Release.IsUpgrade .Values.speaker.enabled }}
{{- $live = lookup "apps/v1" "DaemonSet" .Release.Namespace (printf "%s-speaker" (include "metallb.fullname" .)) }}
{{- end }}
{{- $mode := "" }}
{{- $isMetalLB := false }}
{{- range dig "spec" "template" "spec" "containers" list $live }}
{{- if eq .name "speaker" }}
{{- $isMetalLB = eq (include "metallb.isFromMetalLB" .) "yes" }}
{{- if $isMetalLB }}{{ $mode = "native" }}{{ end }}
{{- range .env }}
{{- if eq .name "METALLB_BGP_TYPE" }}{{ $mode = default "native" .value }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- dict "mode" $mode "nodes" (dig "status" "desiredNumberScheduled" 0 $live) "isMetalLB" $isMetalLB | toYaml }}
{{- end }}

{{/* The mode of MetalLB whose defaults apply. MetalLB's chart defaults to frr up to 0.15 and to frr-k8s since 0.16. Values that
turn off only one of the two therefore mean native, unless the release runs in the other. */}}
{{- define "metallb.bgpMode" -}}
{{- $frr := (.Values.speaker.frr).enabled }}
{{- $frrk8s := default dict .Values.frrk8s }}
{{- $frrOff := include "metallb.isFalse" $frr }}
{{- $frrk8sOff := include "metallb.isFalse" $frrk8s.enabled }}
{{- $running := (include "metallb.runningSpeakers" . | fromYaml).mode }}
{{- if $frr }}frr
{{- else if or $frrk8s.enabled $frrk8s.external }}frr-k8s
{{- else if and (eq $running "frr") (not $frrOff) }}frr
{{- else if and (eq $running "frr-k8s") (not $frrk8sOff) }}frr-k8s
{{- else if or $frrOff $frrk8sOff }}native
{{- else }}frr-k8s
{{- end }}
{{- end }}

{{/* "yes" if the speakers will run BGP and the namespace has a BGPPeer. A denied lookup is an error, so the peers are read only
for a user who installs roles or CRDs. */}}
{{- define "metallb.hasPeers" -}}
{{- $mayList := or .Values.rbac.create (.Values.crds).enabled }}
{{- if and (include "metallb.bgp" .) $mayList (.Capabilities.APIVersions.Has "metallb.io/v1beta2/BGPPeer") }}
{{- if (lookup "metallb.io/v1beta2" "BGPPeer" .Release.Namespace "").items }}yes{{ end }}
{{- end }}
{{- end }}

{{/* {name, kept} of the FRR-K8s DaemonSet that MetalLB's chart installed with this release, or nothing. */}}
{{- define "metallb.ownFRRK8s" -}}
{{- $found := dict }}
{{- range (lookup "apps/v1" "DaemonSet" .Release.Namespace "").items }}
{{- $marks := default dict .metadata.annotations }}
{{- $isFRRK8s := or (hasSuffix "frr-k8s" .metadata.name) (eq (dig "labels" "app.kubernetes.io/component" "" .metadata) "frr-k8s") }}
{{- $isOwn := and (eq (get $marks "meta.helm.sh/release-name") $.Release.Name) (not ($.Values.frrk8s).external) }}
{{- if and $isFRRK8s $isOwn }}
{{- $found = dict "name" .metadata.name "kept" (eq (get $marks "helm.sh/resource-policy") "keep") }}
{{- end }}
{{- end }}
{{- toYaml $found }}
{{- end }}

{{/* "yes" if FRR-K8s may hold the session of a node. During a migration, its Pods outlive their DaemonSet. */}}
{{- define "metallb.frrk8sHasSessions" -}}
{{- $running := include "metallb.runningSpeakers" . | fromYaml }}
{{- $found := and $running.isMetalLB (eq $running.mode "frr-k8s") }}
{{- if not (.Values.frrk8s).external }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- $labels := default dict .metadata.labels }}
{{- $isOwn := eq (get $labels "app.kubernetes.io/instance") $.Release.Name }}
{{- if and $isOwn (eq (get $labels "app.kubernetes.io/component") "frr-k8s") }}{{ $found = true }}{{ end }}
{{- end }}
{{- end }}
{{- if $found }}yes{{ end }}
{{- end }}

{{/* The commands that keep FRR-K8s through the upgrade. It also needs its CRDs and roles, or it withdraws its routes. */}}
{{- define "metallb.keepFRRK8s" -}}
manifest=$(helm get manifest {{ .Release.Name }} -n {{ .Release.Namespace }}) && printf '%s\n' "$manifest" | sed -n '\|^# Source: .*/frr-k8s/|,/^---/p' > frr-k8s.yaml &&
  kubectl annotate -n {{ .Release.Namespace }} -f frr-k8s.yaml helm.sh/resource-policy=keep
{{- end }}
