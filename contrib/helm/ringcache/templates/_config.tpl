{{/*
The file for --config, which is the same in all pods. `helm upgrade --reuse-values` from an earlier
chart has no tls, users or zones values; the parentheses make their fields optional.
*/}}
{{- define "ringcache.config" -}}
memory-limit {{ int64 .Values.memory }}
threads {{ int .Values.threads }}
no-pin
replicas {{ int .Values.replicas }}
secret /etc/ringcache/secret
state-dir /var/lib/ringcached
{{- if .Values.scripts }}
scripts
{{- end }}
{{- if .Values.persistence.items }}
data-dir /var/lib/ringcached
sync {{ .Values.persistence.sync | default "second" }}
{{- end }}
{{- if not (include "ringcache.oldImage" .) }}
watch-secret
{{- end }}
{{- if .Values.passwords.existingSecret }}
auth-file /etc/ringcache/users
{{- else if (.Values.users).existingSecret }}
users /etc/ringcache/users
{{- end }}
{{- if (.Values.tls).enabled }}
enable-ssl
ssl_chain_cert /etc/ringcache/tls.crt
ssl_key /etc/ringcache/tls.key
ssl_ca_cert /etc/ringcache/ca.crt
ssl_verify_mode {{ if .Values.tls.requireClientCertificate }}2{{ else }}1{{ end }}
peer-tls {{ if .Values.tls.allowPlaintextPeers }}allow{{ else }}require{{ end }}
{{- end }}
{{- if and (.Values.zones).enabled (.Values.zones).lookupImage }}
include /run/ringcache/zone.conf
{{- end }}
{{- if .Values.config }}
include /etc/ringcache/extra.conf
{{- end }}
{{- end }}
