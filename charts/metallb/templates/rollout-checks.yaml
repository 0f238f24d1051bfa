{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/*
Rejects an upgrade that would take the BGP routes of all nodes away at once. Renders nothing.

`helm template` and Argo CD cannot read the cluster, so `kubectl metallb check` has these checks too.
*/}}
{{- include "metallb.readValues" . }}
{{- $running := include "metallb.runningSpeakers" . | fromYaml }}
{{- if and $running.mode (include "metallb.hasPeers" .) }}

{{- $strategy := default dict .Values.speaker.updateStrategy }}
{{- $rolls := ne (toString $strategy.type) "OnDelete" }}
{{- $limit := default 1 ($strategy.rollingUpdate).maxUnavailable | toString }}
{{- $nodes := int $running.nodes }}
{{- $atOnce := int $limit }}
{{- if hasSuffix "%" $limit }}
{{- $atOnce = divf (mul (trimSuffix "%" $limit | int) $nodes) 100 | ceil | int }}
{{- end }}
{{- /* No order helps a single node. The number of nodes is 0 until the DaemonSet has a status. */}}
{{- $replacesAll := ternary (eq $limit "100%") (and (gt $nodes 1) (ge $atOnce $nodes)) (eq $nodes 0) }}
{{- if and $rolls $replacesAll }}
{{- fail (printf "speaker.updateStrategy.rollingUpdate.maxUnavailable: %s replaces all speakers at once, so the BGP routers could lose every route. Set it to 1, which replaces one node at a time." $limit) }}
{{- end }}

{{- with include "metallb.ownFRRK8s" . | fromYaml }}
{{- if not .kept }}
{{- fail (printf "Helm would delete FRR-K8s (DaemonSet %s) from all nodes at once, so the BGP routers would lose every route. Run `make migrate` instead. To migrate by hand, tell Helm to keep it:\n\n%s\n\nThen repeat the upgrade with --set speaker.updateStrategy.type=OnDelete. Its notes show how to replace one node at a time." .name (include "metallb.keepFRRK8s" $)) }}
{{- end }}
{{- end }}
{{- if and $rolls (include "metallb.frrk8sHasSessions" .) }}
{{- fail "speaker.updateStrategy.type: a rolling update would start the speakers beside FRR-K8s. A router keeps one session for each address, so they could displace each other on all nodes. Set it to OnDelete until FRR-K8s has no sessions, and replace one node at a time (docs/migrate-by-hand.md, From FRR-K8s)." }}
{{- end }}
{{- end }}
