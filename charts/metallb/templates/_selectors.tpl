{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* (path in messages, value): fails if a selector in the value has a label without a value. The cluster would store the selector
without that label. The chart does not guess "", because a selector that then matches nothing would withdraw IPs. */}}
{{- define "metallb.checkSelectors" -}}
{{- $path := index . 0 }}
{{- $value := index . 1 }}
{{- if kindIs "slice" $value }}
{{- range $n, $item := $value }}
{{- include "metallb.checkSelectors" (list (printf "%s[%d]" $path $n) $item) }}
{{- end }}
{{- else if kindIs "map" $value }}
{{- range $key, $item := $value }}
{{- if and (hasSuffix ".matchLabels" $path) (kindIs "invalid" $item) }}
{{- fail (printf "%s: the label %q has no value, so the cluster would drop it, and the selector could match everything. For an empty value, write \"\". Otherwise remove the label." $path $key) }}
{{- end }}
{{- include "metallb.checkSelectors" (list (printf "%s.%s" $path $key) $item) }}
{{- end }}
{{- end }}
{{- end }}
