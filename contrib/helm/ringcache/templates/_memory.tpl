{{/*
The node's memory formula, as in server/settings/peak_memory.c. t/contrib/helm.py compares the two.
*/}}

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
{{- $largeBacklog := mul (div $limit (mul 256 $MiB)) $MiB -}}
{{- $backlog := include "ringcache.bytes" (list $options "replication-backlog" "") | default (max $largeBacklog (min (mul 64 $MiB) (max (mul 4 $MiB) (div $limit 8)))) -}}
{{- $isPreallocated := or (include "ringcache.isOn" (list $options "memory-file" "e")) (include "ringcache.isOn" (list $options "enable-largepages" "L")) -}}
{{- $tables := div $limit (ternary 12 3 (empty $isPreallocated)) -}}
{{- $receive := div $MiB 8 -}}
{{- range until 4 -}}
{{- if le (mul 2 $receive $threads) (div $limit 256) -}}
{{- $receive = mul 2 $receive -}}
{{- end -}}
{{- end -}}
{{- $program := add (mul 4 $MiB) (mul $threads (add (div (mul 3 $MiB) 4) $receive)) -}}
{{- $steps := min (div $threads 16) (div $limit (mul 1024 $MiB)) 2 -}}
{{- $buffer := ternary 0 (mul (index (list 32 64 128) $steps) $MiB) (empty (include "ringcache.isOn" (list $options "data-dir" ""))) -}}
{{- $sparse := ternary $buffer 0 (gt $buffer (div $limit 256)) -}}
{{- $unsynced := ternary 0 (min (mul 8 $MiB) (div (add $MiB (div $limit 16)) 4)) (empty $buffer) -}}
{{- $journal := add $unsynced (sub $buffer $sparse) -}}
{{- $regionLog := include "ringcache.bytes" (list $options "region-backlog" "") | default (min (mul 64 $MiB) (max (mul 4 $MiB) (div $limit 8))) -}}
{{- $regions := ternary (div (mul 3 $regionLog) 2) 0 (regexMatch "(?im)^[ \\t]*(--)?region([=\\s]|$)" $options) -}}
{{- $hasFlash := contains ":" (include "ringcache.word" (list $options "flash")) -}}
{{- $flash := ternary (add (mul 16 $MiB) (min (mul 64 $MiB) (div $limit 16)) (div $limit 128)) 0 $hasFlash -}}
{{- $steady := add $limit $tables $program $journal $flash (mul 16 $MiB) (mul 2 $backlog) $regions -}}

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
{{- $peak := add $steady $above (div $above 4) $sparse (div $limit 6) $reserve (mul $connections (div $MiB 4)) (mul 3 $budget) $forwarding -}}
{{- if include "ringcache.isOn" (list $options "scripts" "") -}}
{{- $scriptMiB := ternary 64 (max 64 (min 1024 (div $limit (mul 16 $MiB)))) (empty (include "ringcache.isRedis" .)) -}}
{{- $script := include "ringcache.bytes" (list $options "script-memory" "") | default (mul $scriptMiB $MiB) -}}
{{- $peak = add $peak (mul 4 $script) (mul 32 $MiB) -}}
{{- end -}}
steady: {{ div $steady $MiB }}
ceiling: {{ $ceiling }}
peak: {{ div $peak $MiB }}
{{- end }}
