{{/*
The ports for Redis Cluster and Sentinel clients. Values from an earlier chart lack redisCluster,
sentinel and announce; the parentheses make their fields optional.
*/}}

{{/* Not empty if the node's own port is the cluster port. */}}
{{- define "ringcache.isRedisCluster" -}}
{{- if eq (.Values.profile | default "cache") "redis-cluster" }}true{{ end -}}
{{- end }}

{{/* The cluster port, or empty. */}}
{{- define "ringcache.clusterPort" -}}
{{- if include "ringcache.isRedisCluster" . }}{{ include "ringcache.port" . }}
{{- else if (.Values.redisCluster).enabled }}{{ int (.Values.redisCluster.port | default 7000) }}
{{- end -}}
{{- end }}

{{/* The sentinel port, or empty. */}}
{{- define "ringcache.sentinelPort" -}}
{{- if (.Values.sentinel).enabled }}26379{{ end -}}
{{- end }}

{{/* The ports that clients use in addition to ringcache.port, as a YAML map from their names. */}}
{{- define "ringcache.redisPorts" -}}
{{- with include "ringcache.clusterPort" . }}
{{- if not (include "ringcache.isRedisCluster" $) }}
redis-cluster: {{ . | quote }}
{{- end }}
redis-replica: {{ add1 . | quote }}
{{- end }}
{{- with include "ringcache.sentinelPort" . }}
sentinel: {{ . | quote }}
{{- if $.Values.sentinel.replicaRole }}
sentinel-role: "26479"
{{- end }}
{{- end }}
{{- end }}

{{/* The same, as more entries of a Service's ports. */}}
{{- define "ringcache.redisServicePorts" -}}
{{- range $name, $port := include "ringcache.redisPorts" . | fromYaml }}
    - name: {{ $name }}
      port: {{ $port }}
      targetPort: {{ $name }}
{{- end }}
{{- end }}

{{- define "ringcache.checkRedisPorts" -}}
{{- $ports := include "ringcache.redisPorts" . | fromYaml -}}
{{- $all := concat (values $ports) (list (include "ringcache.port" .) (include "ringcache.peerPort" .) "9150") -}}
{{- $announce := .Values.announce | default dict -}}
{{- if and (or $ports (eq (.Values.ring | default "") "slots")) (regexMatch "^v?0\\.[123]($|[^0-9])" (include "ringcache.tag" .)) -}}
{{- fail (printf "redisCluster, sentinel and ring=slots require image.tag 0.4.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- else if and (include "ringcache.isRedisCluster" .) (.Values.sentinel).enabled -}}
{{- fail "sentinel.enabled needs a client port, which profile=redis-cluster lacks; for both kinds of client, set profile=redis, ring=slots and redisCluster.enabled=true" -}}
{{- else if and (include "ringcache.isRedisCluster" .) (not (has (int ((.Values.redisCluster).port | default 7000)) (list 6379 7000))) -}}
{{- fail "with profile=redis-cluster, the cluster port is 6379; remove redisCluster.port" -}}
{{- else if ne (len $all) (len (uniq $all)) -}}
{{- fail (printf "redisCluster.port=%s or the port after it has another use in the pod; choose another port" (include "ringcache.clusterPort" .)) -}}
{{- else if and (.Values.sentinel).names (not (.Values.sentinel).enabled) -}}
{{- fail "sentinel.names has no effect without sentinel.enabled=true; set it, or remove the names" -}}
{{- else if and (.Values.sentinel).anonymous (not (.Values.sentinel).enabled) -}}
{{- fail "sentinel.anonymous has no effect without sentinel.enabled=true" -}}
{{- else if and (.Values.sentinel).anonymous (regexMatch "^v?0\\.4($|[^0-9])" (include "ringcache.tag" .)) -}}
{{- fail (printf "sentinel.anonymous requires image.tag 0.5.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- else if and (.Values.sentinel).replicaRole (not (.Values.sentinel).enabled) -}}
{{- fail "sentinel.replicaRole has no effect without sentinel.enabled=true" -}}
{{- else if and (.Values.sentinel).replicaRole (regexMatch "^v?0\\.[45]($|[^0-9])" (include "ringcache.tag" .)) -}}
{{- fail (printf "sentinel.replicaRole requires image.tag 0.6.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- else if and (or $announce.podIP (and $announce.domain (not (.Values.region).name))) (not $ports) -}}
{{- fail "announce has no effect without profile=redis-cluster, redisCluster.enabled or sentinel.enabled; announce.domain also serves region.name" -}}
{{- else if and $announce.podIP $announce.domain -}}
{{- fail "set only one of announce.podIP and announce.domain" -}}
{{- else if and $announce.podIP (.Values.tls).enabled -}}
{{- fail "announce.podIP cannot be used with tls.enabled, because the certificate covers only names" -}}
{{- end -}}
{{- end }}
