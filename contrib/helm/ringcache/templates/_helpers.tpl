{{/* The name of all objects, and with a number behind it that of a pod. */}}
{{- define "ringcache.name" -}}
{{- $base := .Values.nameOverride | default "ringcache" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride -}}
{{- else if contains $base .Release.Name -}}
{{- .Release.Name -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $base -}}
{{- end -}}
{{- end }}

{{/* The service that gives each pod a name. */}}
{{- define "ringcache.nodes" -}}
{{- printf "%s-nodes" (include "ringcache.name" .) -}}
{{- end }}

{{/* The ConfigMap with the list of peers. */}}
{{- define "ringcache.peersName" -}}
{{- printf "%s-peers" (include "ringcache.name" .) -}}
{{- end }}

{{/* Not empty if --reuse-values has replaced the defaults of values.yaml with those of a chart before 0.5.0. */}}
{{- define "ringcache.hasOldDefaults" -}}
{{- if not (hasKey .Values "valuesVersion") }}true{{ end -}}
{{- end }}

{{/* Not empty with --profile=redis or redis-cluster. */}}
{{- define "ringcache.isRedis" -}}
{{- if ne (.Values.profile | default "cache") "cache" }}true{{ end -}}
{{- end }}

{{- define "ringcache.port" -}}
{{- if include "ringcache.isRedis" . }}6379{{ else }}11211{{ end -}}
{{- end }}

{{- define "ringcache.portName" -}}
{{- if include "ringcache.isRedis" . }}redis{{ else }}memcached{{ end -}}
{{- end }}

{{/*
YAML with the name and number of the other profiles' client port. If an update changes the profile,
it stops at the first pod, and clients must still reach the old pods. No other pod has that name.
*/}}
{{- define "ringcache.otherPort" -}}
{{- $other := dict "Values" (dict "profile" (ternary "redis" "cache" (empty (include "ringcache.isRedis" .)))) -}}
name: {{ include "ringcache.portName" $other }}
port: {{ include "ringcache.port" $other | quote }}
{{- end }}

{{- define "ringcache.peerPort" -}}
{{- add 10000 (include "ringcache.port" .) -}}
{{- end }}

{{/* The value of --peers. A host has at most 127 bytes there. */}}
{{- define "ringcache.peers" -}}
{{- $peers := list -}}
{{- range $i := until (atoi (include "ringcache.peerCount" .)) -}}
{{- $pod := printf "%s-%d" (include "ringcache.name" $) $i -}}
{{- $host := printf "%s.%s.%s.svc" $pod (include "ringcache.nodes" $) $.Release.Namespace -}}
{{- if gt (len $host) 127 -}}
{{- fail (printf "the name %s is too long for a node; set a shorter fullnameOverride" $host) -}}
{{- end -}}
{{- $peers = append $peers (printf "%s=%s:%s" $pod $host (include "ringcache.port" $)) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end }}

{{/* A scalar as text. Helm reads 20260101 as a float, which would print as 2.0260101e+07. */}}
{{- define "ringcache.string" -}}
{{- if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end }}

{{/* A map whose values Kubernetes requires to be strings. */}}
{{- define "ringcache.strings" -}}
{{- $strings := dict -}}
{{- range $key, $value := . -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $strings $key (include "ringcache.string" $value) }}{{ end -}}
{{- end -}}
{{- toYaml $strings -}}
{{- end }}

{{/* A list of maps as one. A later map overrides an earlier one, also with false, and null removes a key. */}}
{{- define "ringcache.overlay" -}}
{{- $all := dict -}}
{{- range . -}}
{{- range $key, $value := . -}}
{{- if kindIs "invalid" $value }}{{ $_ := unset $all $key }}{{ else }}{{ $_ := set $all $key $value }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $all -}}
{{- end }}

{{- define "ringcache.tag" -}}
{{- include "ringcache.string" (.Values.image.tag | default .Chart.AppVersion) -}}
{{- end }}

{{/* Not empty if the image is of a release that has no --config. */}}
{{- define "ringcache.oldImage" -}}
{{- if regexMatch "^v?0\\.[12]($|[^0-9])" (include "ringcache.tag" .) }}true{{ end -}}
{{- end }}

{{- define "ringcache.domain" -}}
{{- (.Values.tls).clusterDomain | default "cluster.local" -}}
{{- end }}

{{/* The Secret with tls.crt, tls.key and ca.crt. */}}
{{- define "ringcache.tlsSecret" -}}
{{- (.Values.tls).existingSecret | default (printf "%s-tls" (include "ringcache.name" .)) -}}
{{- end }}

{{/* The --sync of a durable release; otherwise empty. */}}
{{- define "ringcache.durable" -}}
{{- if has .Values.persistence.durable (list "always" "second") }}{{ .Values.persistence.durable }}{{ end -}}
{{- end }}

{{/* Not empty if the release is durable, also through its profile. */}}
{{- define "ringcache.isDurable" -}}
{{- $isImplied := and (include "ringcache.isRedis" .) .Values.persistence.items (not .Values.persistence.durable) -}}
{{- if or (include "ringcache.durable" .) $isImplied }}true{{ end -}}
{{- end }}

{{/* The value of --journal-retain, or empty. */}}
{{- define "ringcache.journalRetain" -}}
{{- $value := .Values.persistence.journalRetain -}}
{{- if kindIs "float64" $value }}{{ $value = int64 $value }}{{ else if kindIs "invalid" $value }}{{ $value = "" }}{{ end -}}
{{- $value = toString $value -}}
{{- $isOld := regexMatch "^v?0\\.[1-4]($|[^0-9])" (include "ringcache.tag" .) -}}
{{- $more := print (join "\n" (.Values.extraArgs | default list)) "\n" (.Values.config | default "") -}}
{{- $isChosen := regexMatch "(?m)^\\s*(--)?journal([-_]retain|[=\\s]+keys)" $more -}}
{{- if not $value -}}
{{- if and (include "ringcache.isDurable" .) (not $isOld) (not $isChosen) }}24h{{ end -}}
{{- else if and (eq $value "0") (or $isOld (not .Values.persistence.items)) -}}
{{- else if not .Values.persistence.items -}}
{{- fail "persistence.journalRetain requires persistence.items=true" -}}
{{- else if $isOld -}}
{{- fail (printf "persistence.journalRetain requires image.tag 0.5.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- else -}}
{{- $value -}}
{{- end -}}
{{- end }}

{{/* Not empty for two nodes without etcd. */}}
{{- define "ringcache.cannotVote" -}}
{{- $more := print (join "\n" (.Values.extraArgs | default list)) "\n" (.Values.config | default "") -}}
{{- if and (eq (int .Values.nodes) 2) (not (regexMatch "(?m)^\\s*(--)?authority([=\\s]|$)" $more)) }}true{{ end -}}
{{- end }}
