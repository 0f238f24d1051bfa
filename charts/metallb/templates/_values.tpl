{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/*
Rejects misspelled keys, and converts numbers and durations in place to the form that the programs and Kubernetes accept. Every
template starts with metallb.readValues, because Helm does not define the order of templates.

It also removes the nulls outside lists. Helm removes a null together with the key's default, but keeps it in the release. With
--reuse-values that default is gone, so the schema and the templates get the null. Helm never removes a null inside a list,
so such a null stays, and is checked like any other value.

files/keys.yaml lists the keys. A number has `min` and `max`, and may have:
  optional  "" is the same as null. It is true if the schema allows null, unless `x-optional` is false there.
  words     A regular expression of texts that are kept as they are, such as `never`.
  unit      `s` or `ms`: a whole number of that unit, which may also be written as a duration.
            `duration`: seconds or a duration. The result is a duration, or no value for 0.
            `%`: any number, with or without a percent sign.
*/}}

{{- define "metallb.readValues" -}}
{{- if not (hasKey . "metallbValuesRead") }}
{{- $keys := .Files.Get "files/keys.yaml" | fromYaml }}
{{- $folded := dict }}
{{- range $path, $_ := $keys }}
{{- $_ := set $folded (include "metallb.fold" $path) $path }}
{{- end }}
{{- include "metallb.readMap" (dict "keys" $keys "folded" $folded "map" .Values.AsMap "prefix" "" "shown" "") }}
{{- $_ := set . "metallbValuesRead" true }}
{{- end }}
{{- end }}

{{/* A path without case and separators, except for its dots. */}}
{{- define "metallb.fold" -}}
{{- lower . | replace "-" "" | replace "_" "" | replace " " "" }}
{{- end }}

{{/* {keys, folded, map, prefix, shown}: reads one mapping. `prefix` is its path in `keys`, and `shown` its path in messages. */}}
{{- define "metallb.readMap" -}}
{{- range $key, $value := .map }}
{{- $path := print $.prefix $key }}
{{- $shown := print $.shown $key }}
{{- if kindIs "invalid" $value }}
{{- if not (contains "[]" $.prefix) }}{{ $_ := unset $.map $key }}{{ end }}
{{- else if not (hasKey $.keys $path) }}
{{- include "metallb.unknownKey" (list $ $key) }}
{{- else if contains "." $key }}
{{- fail (printf "%s: a key that contains a dot has no effect. Write it as nested keys, or remove it and any key that is then empty." $shown) }}
{{- else if get $.keys $path }}
{{- include "metallb.readNumber" (list $.map $key (get $.keys $path) $shown) }}
{{- else if kindIs "map" $value }}
{{- include "metallb.readMap" (dict "keys" $.keys "folded" $.folded "map" $value "prefix" (print $path ".") "shown" (print $shown ".")) }}
{{- else if kindIs "slice" $value }}
{{- range $n, $item := $value }}
{{- if kindIs "map" $item }}
{{- include "metallb.readMap" (dict "keys" $.keys "folded" $.folded "map" $item "prefix" (print $path "[].") "shown" (printf "%s[%d]." $shown $n)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* (argument of metallb.readMap, key): fails if the key is one of ours in another spelling. Any other key may be from another
chart, and is ignored. */}}
{{- define "metallb.unknownKey" -}}
{{- $at := index . 0 }}
{{- $key := index . 1 }}
{{- range list $key (replace "." "" $key) | uniq }}
{{- $ours := get $at.folded (include "metallb.fold" (print $at.prefix .)) }}
{{- /* The keys below MetalLB's frr-k8s are not misspellings of those below frrk8s. */}}
{{- if and $ours (hasPrefix $at.prefix $ours) }}
{{- fail (printf "%s%s: unknown key, which would have no effect. Rename it to %s, or remove it and any key that is then empty." $at.shown $key (trimPrefix $at.prefix $ours)) }}
{{- end }}
{{- end }}
{{- end }}

{{/* (text): the milliseconds of a duration such as "1m30s", "1.5 h" or "5 minutes", or "" if the text is not a duration. */}}
{{- define "metallb.milliseconds" -}}
{{- $part := "[0-9]{1,15}(\\.[0-9]{1,9})? *[a-z]+" }}
{{- $units := dict "ms|msecs?|milliseconds?" 1 "s|secs?|seconds?" 1000 "m|mins?|minutes?" 60000 "h|hrs?|hours?" 3600000
      "d|days?" 86400000 "w|weeks?" 604800000 "y|years?" 31536000000 }}
{{- $text := lower . }}
{{- if regexMatch (printf "^(%s *){1,7}$" $part) $text }}
{{- $sum := 0.0 }}
{{- $unknown := false }}
{{- range $one := regexFindAll $part $text -1 }}
{{- $factor := 0 }}
{{- range $names, $ms := $units }}
{{- if regexMatch (printf "[^a-z](%s)$" $names) $one }}{{ $factor = $ms }}{{ end }}
{{- end }}
{{- $unknown = or $unknown (not $factor) }}
{{- $sum = addf $sum (mulf (regexFind "^[0-9.]+" $one) $factor) }}
{{- end }}
{{- if not $unknown }}{{ $sum }}{{ end }}
{{- end }}
{{- end }}

{{/* (rules): the values that a number may have, for messages. */}}
{{- define "metallb.numberHint" -}}
{{- $unit := default "" .unit }}
{{- get (dict "" "a whole number" "%" "a percentage" "s" "whole seconds" "ms" "whole milliseconds" "duration" "seconds") $unit }}
{{- if lt .max 1e12 }} from {{ int64 .min }} to {{ int64 .max }}{{ else if ge .min 0.0 }} from {{ int64 .min }}{{ end }}
{{- with get (dict "s" "10s" "ms" "500ms" "duration" "1m30s") $unit }}, as a number or as a duration such as {{ . }}{{ end }}
{{- with .words }}, or {{ trimAll "^$" . | replace "[0-9]+%" "a percentage such as 25%" }}{{ end }}
{{- end }}

{{/* (map, key, rules, path in messages): converts one number, or fails. */}}
{{- define "metallb.readNumber" -}}
{{- $map := index . 0 }}
{{- $key := index . 1 }}
{{- $rules := index . 2 }}
{{- $unit := default "" $rules.unit }}
{{- $given := get $map $key }}
{{- $text := toString $given | trim }}
{{- if and $rules.optional (not $text) }}
{{- $_ := unset $map $key }}
{{- else if and $rules.words (regexMatch (toString $rules.words) (lower $text)) }}
{{- $_ := set $map $key (lower $text) }}
{{- else }}
{{- $digits := ternary (trimSuffix "%" $text | trim) $text (eq $unit "%") }}
{{- $number := "" }}
{{- if regexMatch "^[-+]?[0-9]{1,20}(\\.[0-9]{1,20})?(e[-+]?[0-9]{1,2})?$" $digits }}
{{- $number = $digits }}
{{- else if has $unit (list "s" "ms" "duration") }}
{{- with include "metallb.milliseconds" $text }}{{ $number = divf . (ternary 1 1000 (eq $unit "ms")) | toString }}{{ end }}
{{- end }}
{{- $n := float64 $number }}
{{- $steps := mulf $n (ternary 1000 1 (eq $unit "duration")) }}
{{- $whole := eq $steps (floor $steps) }}
{{- $inRange := and (ge $n $rules.min) (le $n $rules.max) }}
{{- if not (and $number $inRange (or $whole (eq $unit "%"))) }}
{{- fail (printf "%s: %q is invalid. Use %s." (index . 3) (trunc 40 $text) (include "metallb.numberHint" $rules)) }}
{{- else if ne $unit "duration" }}
{{- $_ := set $map $key (ternary (int64 $n) $n $whole) }}
{{- else if not $n }}
{{- $_ := unset $map $key }}
{{- else if regexMatch "^([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?$" $text }}
{{- $_ := set $map $key $text }}
{{- else }}
{{- $_ := set $map $key (ternary (printf "%ds" (int64 $n)) (printf "%dms" (int64 $steps)) (eq $n (floor $n))) }}
{{- end }}
{{- end }}
{{- end }}
