{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Names and severities are MetalLB's: people's routes go by them. */}}
{{- $rule := .Values.prometheus.prometheusRule }}
{{- if $rule.enabled }}
{{- $full := include "metallb.fullname" . }}
{{- /* A job is called after the Service, or after the label app.kubernetes.io/name. */}}
{{- $job := printf "job=~%q" (printf "%s.*|%s" $full (include "metallb.name" .)) }}
{{- $total := "max by (pool) (metallb_allocator_addresses_total)" }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $full | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "metallb.foundLabels" (list (include "metallb.labels" .) $rule.additionalLabels) | nindent 4 }}
  {{- with $rule.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  groups:
    - name: {{ $full }}.rules
      rules:
        {{- if $rule.staleConfig.enabled }}
        - alert: MetalLBStaleConfig
          annotations:
            summary: {{ `'{{ $labels.container }} of {{ $labels.pod }} does not use the stored configuration'` }}
            description: {{ `'Some pool or advertisement is wrong: kubectl get configurationstates -A says which and why. ({{ $labels.job }})'` }}
          expr: metallb_k8s_client_config_stale_bool{ {{- $job -}} } == 1
          for: 1m
          {{- with $rule.staleConfig.labels }}
          labels:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        {{- end }}
        {{- if $rule.configNotLoaded.enabled }}
        - alert: MetalLBConfigNotLoaded
          annotations:
            summary: {{ `'{{ $labels.container }} of {{ $labels.pod }} has no configuration'` }}
            description: {{ `'It has not read pools and advertisements since it started; its log says why. ({{ $labels.job }})'` }}
          expr: metallb_k8s_client_config_loaded_bool{ {{- $job -}} } == 0
          for: 1m
          {{- with $rule.configNotLoaded.labels }}
          labels:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        {{- end }}
        {{- with $rule.addressPoolExhausted }}
        {{- if .enabled }}
        {{- $pools := ternary (printf "{pool!~%q}" (toString .excludePools)) "" (not (empty .excludePools)) }}
        - alert: MetalLBAddressPoolExhausted
          annotations:
            summary: {{ `'The pool {{ $labels.pool }} has no free address'` }}
            description: {{ `'New Services that need an address from {{ $labels.pool }} stay pending until it is extended or one is freed.'` }}
          expr: max by (pool) (metallb_allocator_addresses_in_use_total{{ $pools }}) >= {{ $total }}
          for: 1m
          {{- with .labels }}
          labels:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        {{- end }}
        {{- end }}
        {{- with $rule.addressPoolUsage }}
        {{- if .enabled }}
        {{- $pools := ternary (printf "{pool!~%q}" (toString .excludePools)) "" (not (empty .excludePools)) }}
        {{- range .thresholds }}
        - alert: MetalLBAddressPoolUsage{{ .percent }}Percent
          annotations:
            summary: {{ `'The pool {{ $labels.pool }} is filling up'` }}
            message: {{ printf "'More than %v %% of the addresses of {{ $labels.pool }} are in use.'" .percent }}
          expr: max by (pool) (metallb_allocator_addresses_in_use_total{{ $pools }}) / {{ $total }} * 100 > {{ .percent }}
          {{- with .labels }}
          labels:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        {{- end }}
        {{- end }}
        {{- end }}
        {{- /* Below: ours. Keys of a release of MetalLB lack them, hence dig. */}}
        {{- $rising := printf "max by (pool) (metallb_allocator_addresses_in_use_total{pool!~%q})" (dig "addressPoolExhaustionPredicted" "excludePools" "" $rule | toString) }}
        {{- if dig "addressPoolExhaustionPredicted" "enabled" true $rule }}
        - alert: MetalLBAddressPoolExhaustionPredicted
          annotations:
            summary: {{ `'The pool {{ $labels.pool }} will be full within a day'` }}
            description: {{ `'If Services go on coming to {{ $labels.pool }} as in the last six hours, it has no free address tomorrow.'` }}
          expr: >-
            predict_linear(({{ $rising }})[6h:5m], 86400) >= {{ $total }}
            and {{ $rising }} > ({{ $rising | replace "})" "} offset 3h)" }})
            and {{ $rising }} < {{ $total }}
          for: 15m
          labels:
            {{- dig "addressPoolExhaustionPredicted" "labels" (dict "severity" "warning") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- if dig "addressNotAnnounced" "enabled" true $rule }}
        {{- $reasons := dig "addressNotAnnounced" "excludeReasons" "" $rule | toString }}
        - alert: MetalLBAddressNotAnnounced
          annotations:
            summary: {{ `'{{ $value }} addresses of Services are announced by no node'` }}
            description: {{ `'Nobody on the LAN answers for them. Their Services say why: kubectl describe service.'` }}
          expr: >-
            max(sum by (instance) (metallb_speaker_addresses{ {{- $job }},reason!="noIPAllocated",reason!~{{ $reasons | quote }}}))
            - (count(count by (service, ip) (metallb_speaker_announced{ {{- $job -}} })) or vector(0)) > 0
            {{- /* No speaker is there to count them, neither ours nor MetalLB's. */}}
            {{- if .Values.speaker.enabled }}
            or (sum(max by (pool) (metallb_allocator_addresses_in_use_total)) > 0
            unless on () (metallb_layer2_owned_addresses or metallb_speaker_announced))
            {{- end }}
          for: 2m
          labels:
            {{- dig "addressNotAnnounced" "labels" (dict "severity" "warning") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- if dig "addressTwoMACs" "enabled" true $rule }}
        - alert: MetalLBAddressTwoMACs
          annotations:
            summary: {{ `'Two nodes answer for {{ $labels.ip }}'` }}
            description: {{ `'{{ $value }} speakers announce {{ $labels.ip }} of {{ $labels.service }}. Do they reach each other, by port 7946 and on the LAN?'` }}
          expr: count by (service, ip) (metallb_speaker_announced{ {{- $job -}} }) > 1
          for: 1m
          labels:
            {{- dig "addressTwoMACs" "labels" (dict "severity" "critical") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- if dig "addressAnsweredWrong" "enabled" true $rule }}
        - alert: MetalLBAddressAnsweredWrong
          annotations:
            summary: {{ `'The LAN does not answer as it should for {{ $value }} addresses, as {{ $labels.instance }} sees it'` }}
            description: {{ `'Asked for an address of another node, it heard another MAC address than that of the node, two, or none. The log of {{ $labels.pod }} names them.'` }}
          expr: metallb_layer2_selftest_wrong{ {{- $job -}} } > 0
          for: 3m
          labels:
            {{- dig "addressAnsweredWrong" "labels" (dict "severity" "critical") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- if dig "addressConflict" "enabled" true $rule }}
        - alert: MetalLBAddressConflict
          annotations:
            summary: {{ `'A host that is no speaker claims an address of ours, as {{ $labels.instance }} has seen'` }}
            description: {{ `'Some host on the LAN has an address of a pool ({{ $labels.ip }}). The log of {{ $labels.pod }} and an Event of the Service name its MAC address.'` }}
          expr: >-
            increase(metallb_layer2_conflicts_total{ {{- $job -}} }[10m]) > 0
            or increase(metallb_layer2_strangers_total{ {{- $job -}} }[10m]) > 0
          labels:
            {{- dig "addressConflict" "labels" (dict "severity" "critical") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- if dig "takeoversFrequent" "enabled" true $rule }}
        - alert: MetalLBTakeoversFrequent
          annotations:
            summary: {{ `'Addresses are taken over again and again'` }}
            description: {{ `'In {{ $value }} of the last twelve five-minute spans some node took addresses over from one that it held for dead. Look for a link that flaps or a node that restarts. metallb_layer2_moves_total names the nodes.'` }}
          # Spans, not addresses: the end of one node with a hundred of them is one event.
          expr: >-
            count_over_time((sum(increase(metallb_layer2_taken_total{ {{- $job }},cause="died"}[5m])) > 0)[1h:5m])
            >= {{ dig "takeoversFrequent" "spans" 4 $rule }}
          labels:
            {{- dig "takeoversFrequent" "labels" (dict "severity" "warning") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- if dig "speakerWithoutPeers" "enabled" true $rule }}
        - alert: MetalLBSpeakerWithoutPeers
          annotations:
            summary: {{ `'The speaker {{ $labels.instance }} sees no other one'` }}
            description: {{ `'Nobody takes its addresses over when its node ends. Port 7946 must be open between the nodes, by TCP and UDP. ({{ $labels.pod }})'` }}
          expr: >-
            metallb_memberlist_members{ {{- $job }},state="alive"} <= 1
            and on () count(metallb_memberlist_members{ {{- $job }},state="alive"}) > 1
          for: 2m
          labels:
            {{- dig "speakerWithoutPeers" "labels" (dict "severity" "warning") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- if dig "apiWritesFailing" "enabled" true $rule }}
        - alert: MetalLBAPIWritesFailing
          annotations:
            summary: {{ `'{{ $labels.job }} cannot write {{ $labels.resource }}'` }}
            description: {{ `'The API server refuses it or does not answer ({{ $labels.code }}); addresses and statuses are not stored. The log of {{ $labels.pod }} says why.'` }}
          # A refused write is tried again after ten minutes at most. The span is longer, so that the alert stays; "for" is longer
          # than the span, so that one failure is not enough.
          expr: >-
            increase(metallb_k8s_api_requests_total{ {{- $job }},verb!~"get|list|watch",code!~"2..|404|409"}[12m]) > 0
          for: 15m
          labels:
            {{- dig "apiWritesFailing" "labels" (dict "severity" "warning") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- if dig "certificateExpires" "enabled" true $rule }}
        - alert: MetalLBCertificateExpires
          annotations:
            summary: {{ `'The certificate for {{ $labels.listener }} of {{ $labels.job }} is missing, wrong, or ends within a week'` }}
            description: {{ `'{{ $labels.pod }} goes on with it until another one is there; its log says what is wrong with that.'` }}
          expr: >-
            metallb_tls_certificate_expiry_seconds{ {{- $job -}} } - time() < 604800
            or metallb_tls_certificate_ok_bool{ {{- $job -}} } == 0
          for: 10m
          labels:
            {{- dig "certificateExpires" "labels" (dict "severity" "warning") $rule | toYaml | nindent 12 }}
        {{- end }}
        {{- with $rule.extraAlerts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
