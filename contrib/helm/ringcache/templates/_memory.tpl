{{/*
The node's memory formula, as in server/settings/peak_memory.c. t/contrib/helm.py compares the two.
*/}}

{{/* The node's options, one per line. A later line overrides an earlier one. */}}
{{- define "ringcache.options" -}}
{{ if include "ringcache.isRedis" . }}conn-limit 10000{{ "\n" }}scripts{{ end }}
{{ include "ringcache.config" . }}
{{ regexReplaceAll "(?m)(^|\\s)#.*" (.Values.config | default "") "" }}
{{ join "\n" (.Values.extraArgs | default list) }}
{{- end }}

{{/* A pattern for the start of an option, given as (list OPTIONS NAME LETTER). LETTER may be empty. */}}
{{- define "ringcache.optionPattern" -}}
(?m)^[ \t]*(?:(?i:(?:--)?{{ index . 1 | replace "-" "[-_]" }})\b{{ with index . 2 }}|-{{ . }}{{ end }})
{{- end }}

{{/* The last value of a numeric option, with its unit; empty if the option is absent. */}}
{{- define "ringcache.number" -}}
{{- $value := "[0-9][0-9.]*[ \\t]*[A-Za-z]*" -}}
{{- $found := regexFindAll (print (include "ringcache.optionPattern" .) "[\\s=\"']*" $value) (first .) -1 -}}
{{- if $found }}{{ regexFind $value (last $found) | trim }}{{ end -}}
{{- end }}

{{/* The same for a size, in bytes. A size without a unit is in MiB. */}}
{{- define "ringcache.bytes" -}}
{{- with include "ringcache.number" . -}}
{{- $units := dict "" 1048576 "b" 1 "k" 1024 "m" 1048576 "g" 1073741824 "t" 1099511627776 -}}
{{- mulf (regexFind "[0-9.]+" .) (get $units (regexFind "[A-Za-z]" . | lower)) | int64 -}}
{{- end -}}
{{- end }}

{{/* Not empty if the option is present, and its last occurrence does not turn it off. */}}
{{- define "ringcache.isOn" -}}
{{- $pattern := include "ringcache.optionPattern" (list "" (print "(?:no-)?" (index . 1)) (index . 2)) -}}
{{- $found := regexFindAll (print $pattern ".*") (first .) -1 -}}
{{- if and $found (not (regexMatch "(?i)^\\W*no[-_]|[\\s=\"'](no|off|false|0)\\W*$" (last $found | default ""))) }}true{{ end -}}
{{- end }}

{{/*
YAML with "steady" and "peak" in MiB, as `ringcached --check-config` prints them. "ceiling" is the
--memory-ceiling that the chart chooses, or 0. Twice the limit lets a replica copy any key again.
*/}}
{{- define "ringcache.memory" -}}
{{- $MiB := 1048576 -}}
{{- $options := include "ringcache.options" . -}}
{{- $limit := include "ringcache.bytes" (list $options "memory-limit" "m") | int64 -}}
{{- $threads := include "ringcache.number" (list $options "threads" "t") | int64 -}}
{{- $connections := include "ringcache.number" (list $options "conn-limit" "c") | default 1024 | int64 -}}
{{- $backlog := include "ringcache.bytes" (list $options "replication-backlog" "") | default (min (mul 64 $MiB) (max (mul 4 $MiB) (div $limit 8))) -}}
{{- $isPreallocated := or (include "ringcache.isOn" (list $options "memory-file" "e")) (include "ringcache.isOn" (list $options "enable-largepages" "L")) -}}
{{- $tables := div $limit (ternary 4 3 (empty $isPreallocated)) -}}
{{- $program := mul (add 16 (mul 4 $threads)) $MiB -}}
{{- $steps := min (div $threads 16) (div $limit (mul 1024 $MiB)) 2 -}}
{{- $journal := ternary 0 (mul (index (list 32 64 128) $steps) $MiB) (empty (include "ringcache.isOn" (list $options "data-dir" ""))) -}}
{{- $regionLog := include "ringcache.bytes" (list $options "region-backlog" "") | default (min (mul 64 $MiB) (max (mul 4 $MiB) (div $limit 8))) -}}
{{- $regions := ternary (div (mul 3 $regionLog) 2) 0 (regexMatch "(?im)^[ \\t]*(--)?region([=\\s]|$)" $options) -}}
{{- $steady := add $limit $tables $program $journal (mul 2 $backlog) $regions -}}

{{- $ownCeiling := include "ringcache.bytes" (list $options "memory-ceiling" "") | default 0 | int64 -}}
{{- $keepsItems := or (include "ringcache.isRedis" .) (include "ringcache.isOn" (list $options "durable" "")) -}}
{{- $isBefore05 := regexMatch "^v?0\\.[1-4]($|[^0-9])" (include "ringcache.tag" .) -}}
{{- $ceiling := 0 -}}
{{- if and $keepsItems (not (or $ownCeiling $isBefore05 $isPreallocated)) -}}
{{- $ceiling = min (div (mul 2 $limit) $MiB) 16777216 -}}
{{- end -}}
{{- $above := ternary (sub (max $limit $ownCeiling (mul $ceiling $MiB)) $limit) 0 (empty $isPreallocated) -}}

{{- $reserve := max (div $limit 16) (min (div $limit 2) (mul 16 $MiB)) -}}
{{- $budget := max (mul 256 $MiB) (div $limit 4) -}}
{{- $forwarding := mul 288 $MiB -}}
{{- $peak := add $steady $above (div $above 4) $reserve (mul $connections (div $MiB 4)) (mul 3 $budget) $forwarding -}}
{{- if include "ringcache.isOn" (list $options "scripts" "") -}}
{{- $scriptMiB := ternary 64 (max 64 (min 1024 (div $limit (mul 16 $MiB)))) (empty (include "ringcache.isRedis" .)) -}}
{{- $script := include "ringcache.bytes" (list $options "script-memory" "") | default (mul $scriptMiB $MiB) -}}
{{- $peak = add $peak (mul 4 $script) (mul 32 $MiB) -}}
{{- end -}}
steady: {{ div $steady $MiB }}
ceiling: {{ $ceiling }}
peak: {{ div $peak $MiB }}
{{- end }}
