{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* (path in messages, value): fails if a selector in the value has an unknown key, or a label without a value. The cluster would store
the selector without that key or label. The chart does not guess "", because a selector that then matches nothing would withdraw IPs. */}}
{{- define "metallb.checkSelectors" -}}
{{- $path := index . 0 }}
{{- $value := index . 1 }}
{{- if kindIs "slice" $value }}
{{- range $n, $item := $value }}
{{- include "metallb.checkSelectors" (list (printf "%s[%d]" $path $n) $item) }}
{{- end }}
{{- else if kindIs "map" $value }}
{{- include "metallb.checkSelectorKeys" . }}
{{- range $key, $item := $value }}
{{- if and (hasSuffix ".matchLabels" $path) (kindIs "invalid" $item) }}
{{- fail (printf "%s: the label %q has no value, so the cluster would drop it, and the selector could match everything. For an empty value, write \"\". Otherwise remove the label." $path $key) }}
{{- end }}
{{- include "metallb.checkSelectors" (list (printf "%s.%s" $path $key) $item) }}
{{- end }}
{{- end }}
{{- end }}

{{/* (path in messages, mapping): fails if the mapping has an unknown key, and is a selector, a part of one, or the parent of one. */}}
{{- define "metallb.checkSelectorKeys" -}}
{{- $path := index . 0 }}
{{- $field := regexReplaceAll "^.*\\.|\\[[0-9]+\\]$" $path "" }}
{{- $selector := list "matchLabels" "matchExpressions" }}
{{- $keysOfField := dict
      "ipAddressPoolSelectors" $selector "namespaceSelectors" $selector "nodeSelectors" $selector "serviceSelectors" $selector
      "preference" $selector
      "matchExpressions" (list "key" "operator" "values")
      "preferredNodeSelectors" (list "weight" "preference")
      "serviceAllocation" (list "priority" "namespaces" "namespaceSelectors" "serviceSelectors") }}
{{- with $known := get $keysOfField $field }}
{{- $advice := ternary " If it is a label, indent it below matchLabels." "" (has "matchLabels" $known) }}
{{- range $key, $_ := index $ 1 }}
{{- if not (has $key $known) }}
{{- fail (printf "%s: unknown key %q. The cluster would drop it, and the object could select more than you intend. Use one of %s.%s" $path $key (join ", " $known) $advice) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
