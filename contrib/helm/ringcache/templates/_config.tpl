{{/*
The file for --config, which is the same in all pods. `helm upgrade --reuse-values` from an earlier
chart has no tls, users or zones values; the parentheses make their fields optional.
*/}}
{{- define "ringcache.config" -}}
memory-limit {{ include "ringcache.memoryMiB" . }}
{{- if regexMatch "^v?(0\\.([6-9]|[1-9][0-9])|[1-9][0-9]*\\.[0-9])" (include "ringcache.tag" .) }}
max-memory-limit 128g
{{- end }}
threads {{ int .Values.threads }}
no-pin
replicas {{ int .Values.replicas }}
secret /etc/ringcache/secret
state-dir /var/lib/ringcached
{{- if include "ringcache.isRedis" . }}
profile {{ .Values.profile }}
no-protected-mode
{{- end }}
{{- with .Values.ring }}
ring {{ . }}
{{- end }}
{{- if .Values.sharded }}
placement sharded
hash-tags
{{- end }}
{{- with get (include "ringcache.redisPorts" . | fromYaml) "redis-cluster" }}
redis-cluster-port {{ . }}
{{- end }}
{{- with include "ringcache.sentinelPort" . }}
sentinel-port {{ . }}
{{- end }}
{{- with get (include "ringcache.redisPorts" . | fromYaml) "sentinel-role" }}
sentinel-replica-port {{ . }}
{{- end }}
{{- with (.Values.sentinel).names }}
sentinel-names {{ join "," . }}
{{- end }}
{{- if (.Values.sentinel).anonymous }}
sentinel-anonymous
{{- end }}
{{- if .Values.scripts }}
scripts
{{- end }}
{{- if .Values.compress }}
compress
{{- end }}
{{- include "ringcache.flashConfig" . }}
{{- include "ringcache.regionConfig" . }}
{{- range $name, $pool := .Values.pools }}
{{- if $pool }}
pool {{ $name }}{{ range $setting, $value := $pool }},{{ $setting }}={{ include "ringcache.poolValue" (list $setting $value) }}{{ end }}
{{- end }}
{{- end }}
{{- if .Values.persistence.items }}
data-dir /var/lib/ringcached
{{- if include "ringcache.durable" . }}
durable
{{- else if .Values.persistence.durable }}
no-durable
{{- end }}
sync {{ include "ringcache.durable" . | default .Values.persistence.sync | default "second" }}
{{- end }}
{{- if not (include "ringcache.oldImage" .) }}
watch-secret
{{- end }}
{{- if .Values.passwords.existingSecret }}
auth-file /etc/ringcache/users
{{- else if (.Values.users).existingSecret }}
users /etc/ringcache/users
{{- else if include "ringcache.passwordSecret" . }}
password-file /etc/ringcache/password
{{- end }}
{{- if (.Values.tls).enabled }}
enable-ssl
ssl_chain_cert /etc/ringcache/tls.crt
ssl_key /etc/ringcache/tls.key
ssl_ca_cert /etc/ringcache/ca.crt
ssl_verify_mode {{ if .Values.tls.requireClientCertificate }}2{{ else }}1{{ end }}
peer-tls {{ if .Values.tls.allowPlaintextPeers }}allow{{ else }}require{{ end }}
{{- end }}
{{- if include "ringcache.looksUpZone" . }}
include /run/ringcache/zone.conf
{{- end }}
{{- if .Values.config }}
include /etc/ringcache/extra.conf
{{- end }}
{{- end }}

{{/* The value of a pool's setting, given as (list SETTING VALUE). A prefix is percent-encoded. */}}
{{- define "ringcache.poolValue" -}}
{{- $value := last . -}}
{{- if eq (first .) "prefix" }}{{ urlquery $value | replace "+" "%20" | replace "%3A" ":" }}
{{- else if has (first .) (list "min" "max") }}{{ include "ringcache.quota" $value }}
{{- else if eq (first .) "follow" }}{{ join "+" $value | default "none" }}
{{- else if and (eq (first .) "max-stale") (kindIs "bool" $value) }}off
{{- else if kindIs "bool" $value }}{{ ternary "yes" "no" $value }}
{{- else if kindIs "string" $value }}{{ $value }}
{{- else }}{{ int64 $value }}s
{{- end -}}
{{- end }}
