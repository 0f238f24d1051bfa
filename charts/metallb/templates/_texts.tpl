{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Checks the texts that a program parses at startup, so that a mistake stops Helm instead of the Pods. Each template takes
(key, value). test/chart/test_programs.py compares these checks with the programs. */}}

{{/* (key, value, usable items, items that the programs skip, fix): a comma-separated list, without spaces and repetitions. */}}
{{- define "metallb.tlsList" -}}
{{- $args := . }}
{{- $items := regexFindAll "[^,\\s]+" (toString (index . 1)) -1 | uniq }}
{{- $usable := false }}
{{- range $items }}
{{- if has . (index $args 2) }}
{{- $usable = true }}
{{- else if not (has . (index $args 3)) }}
{{- fail (printf "%s: %q is unknown. %s" (index $args 0) (trunc 80 .) (index $args 4)) }}
{{- end }}
{{- end }}
{{- if not $usable }}
{{- fail (printf "%s: metallb-c supports none of these. %s" (index . 0) (index . 4)) }}
{{- end }}
{{- join "," $items }}
{{- end }}

{{- define "metallb.cipherSuites" -}}
{{- $usable := list
      "TLS_AES_128_GCM_SHA256" "TLS_AES_256_GCM_SHA384" "TLS_CHACHA20_POLY1305_SHA256" "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
      "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256" "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384" "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"
      "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256" "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"
      "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305" "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305" "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256"
      "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256" "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA" "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA"
      "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA" "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA" "TLS_RSA_WITH_AES_128_GCM_SHA256"
      "TLS_RSA_WITH_AES_256_GCM_SHA384" "TLS_RSA_WITH_AES_128_CBC_SHA256" "TLS_RSA_WITH_AES_128_CBC_SHA"
      "TLS_RSA_WITH_AES_256_CBC_SHA" }}
{{- $skipped := list
      "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA" "TLS_RSA_WITH_3DES_EDE_CBC_SHA" "TLS_ECDHE_ECDSA_WITH_RC4_128_SHA"
      "TLS_ECDHE_RSA_WITH_RC4_128_SHA" "TLS_RSA_WITH_RC4_128_SHA" }}
{{- include "metallb.tlsList" (concat . (list $usable $skipped "Use IANA names such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256.")) }}
{{- end }}

{{- define "metallb.curves" -}}
{{- $fix := "Use one or more of 23 (P-256), 24 (P-384), 25 (P-521), 29 (X25519) and 4587 to 4589 (hybrids with ML-KEM)." }}
{{- include "metallb.tlsList" (concat . (list (list "23" "24" "25" "29" "4587" "4588" "4589") (list) $fix)) }}
{{- end }}

{{/* The kubelet replaces $(NAME) with an environment variable, so such a value cannot be checked. */}}
{{- define "metallb.checkIP" -}}
{{- $text := index . 1 }}
{{- $byte := "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])" }}
{{- $v4 := printf "(%s\\.){3}%s" $byte $byte }}
{{- $v6 := regexReplaceAll (printf ":%s$" $v4) $text ":0:0" }}
{{- $groups := "[[:xdigit:]]{1,4}(:[[:xdigit:]]{1,4})*" }}
{{- $n := len (regexFindAll "[^:]+" $v6 -1) }}
{{- $full := and (regexMatch (printf "^%s$" $groups) $v6) (eq $n 8) }}
{{- $short := and (regexMatch (printf "^(%s)?::(%s)?$" $groups $groups) $v6) (lt $n 8) }}
{{- if not (or (regexMatch (printf "^%s$" $v4) $text) $full $short (contains "$(" $text)) }}
{{- fail (printf "%s: %q is not an IP address. Use an address such as 0.0.0.0, or remove this value and any key that is then empty." (index . 0) (trunc 60 $text)) }}
{{- end }}
{{- end }}

{{/* (key, value, the value in RE2 syntax). With an empty alternative, every valid expression matches "", and an invalid one
matches nothing. */}}
{{- define "metallb.checkPattern" -}}
{{- if not (regexMatch (print "|" (index . 2)) "") }}
{{- fail (printf "%s: %q is not a regular expression. Use RE2 syntax, in which .* matches any text." (index . 0) (trunc 100 (index . 1))) }}
{{- end }}
{{- end }}

{{/* The speaker also accepts PCRE's lookarounds, atomic groups, possessive quantifiers, large counts and a few escapes, which are
replaced for the check. */}}
{{- define "metallb.checkInterfacePattern" -}}
{{- if gt (len (index . 1)) 512 }}
{{- fail (printf "%s: the pattern is longer than 512 bytes. Split it into several patterns." (index . 0)) }}
{{- end }}
{{- $re2 := index . 1 }}
{{- range $pcre, $replacement := dict `\(\?(<?[=!]|>)` "(?:" `([*+?}])\+` "${1}" `\{[0-9]{4}\}` "{1}" `\\[hHRNZ]` `\d` }}
{{- $re2 = regexReplaceAll $pcre $re2 $replacement }}
{{- end }}
{{- include "metallb.checkPattern" (append . $re2) }}
{{- end }}

{{/* Returns the seconds of a duration in Go's syntax. */}}
{{- define "metallb.goSeconds" -}}
{{- $text := toString (index . 1) }}
{{- $units := dict "ns" 1e-9 "us" 1e-6 "µs" 1e-6 "μs" 1e-6 "ms" 1e-3 "s" 1 "m" 60 "h" 3600 }}
{{- $part := `([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h)` }}
{{- if not (regexMatch (printf "^[-+]?(0|(%s)+)$" $part) $text) }}
{{- fail (printf "%s: %q is not a duration. Use a value such as 90s or 3m." (index . 0) (trunc 60 $text)) }}
{{- end }}
{{- $sum := 0 }}
{{- range regexFindAll $part $text -1 }}
{{- $sum = addf $sum (mulf (regexReplaceAll $part . "${1}") (get $units (regexReplaceAll $part . "${2}"))) }}
{{- end }}
{{- mulf $sum (ternary -1 1 (hasPrefix "-" $text)) }}
{{- end }}

{{/* (key of the entry, spec of a BGPPeer) */}}
{{- define "metallb.checkTimers" -}}
{{- $key := index . 0 }}
{{- $s := dict }}
{{- range $field, $value := pick (index . 1) "holdTime" "keepaliveTime" "connectTime" }}
{{- $_ := set $s $field (include "metallb.goSeconds" (list (print $key "." $field) $value) | float64) }}
{{- end }}
{{- $keepalive := float64 $s.keepaliveTime }}
{{- $hold := ternary (float64 $s.holdTime) (mulf 3 $keepalive) (hasKey $s "holdTime") }}
{{- if and (lt $hold 3.0) (or (ge $hold 1.0) (le $hold -1.0)) }}
{{- fail (printf "%s.holdTime: the hold time, by default three times keepaliveTime, is too short. Use 0 or at least 3s." $key) }}
{{- else if gt $keepalive $hold }}
{{- fail (printf "%s.keepaliveTime: it is longer than holdTime. Use a third of holdTime, or remove this key." $key) }}
{{- else if and (hasKey $s "connectTime") (or (lt (float64 $s.connectTime) 1.0) (gt (float64 $s.connectTime) 65535.0)) }}
{{- fail (printf "%s.connectTime: it is out of range. Use a value from 1s to 65535s." $key) }}
{{- end }}
{{- end }}
