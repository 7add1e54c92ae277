{{/* Refuses values that cannot work. _upgrade.tpl refuses those that cannot change in place. */}}

{{- define "ringcache.checkRedis" -}}
{{- if regexMatch "^v?0\\.[123]($|[^0-9])" (include "ringcache.tag" .) -}}
{{- fail (printf "profile=%s requires image.tag 0.4.0 or later, not %s" .Values.profile (include "ringcache.tag" .)) -}}
{{- else if and .Values.persistence.items (not .Values.persistence.durable) (include "ringcache.cannotVote" .) -}}
{{- fail (printf "with profile=%s, persistence.items is durable, which cannot work with two nodes; set nodes=3, or persistence.durable=disabled" .Values.profile) -}}
{{- end -}}
{{- end }}

{{- define "ringcache.checkDurable" -}}
{{- $durable := include "ringcache.durable" . -}}
{{- if not .Values.persistence.items -}}
{{- fail "persistence.durable requires persistence.items=true" -}}
{{- else if regexMatch "^v?0\\.[123]($|[^0-9])" (include "ringcache.tag" .) -}}
{{- fail (printf "persistence.durable requires image.tag 0.4.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- else if not $durable -}}
{{- else if not (has (.Values.persistence.sync | default "second") (list "second" $durable)) -}}
{{- fail (printf "persistence.durable=%s replaces persistence.sync; remove persistence.sync" $durable) -}}
{{- else if eq (int .Values.replicas) 0 -}}
{{- fail "persistence.durable requires replicas of 1 or more" -}}
{{- else if include "ringcache.cannotVote" . -}}
{{- fail "persistence.durable cannot work with two nodes; set nodes=3, or add --authority to extraArgs" -}}
{{- end -}}
{{- end }}

{{/* config, extraArgs and the environment can make a node durable too. Its journal must outlive the pod. */}}
{{- define "ringcache.checkDurableVolume" -}}
{{- $options := include "ringcache.options" . -}}
{{- if eq (include "ringcache.durability" $options) "yes" -}}
{{- $directory := print (include "ringcache.word" (list $options "(?:data-)?dir") | clean) "/" -}}
{{- $isKept := and .Values.persistence.enabled (hasPrefix "/var/lib/ringcached/" $directory) -}}
{{- range $mount := .Values.extraVolumeMounts -}}
{{- if hasPrefix (print (clean $mount.mountPath) "/") $directory -}}
{{- $isKept = and (eq $mount.name "state") $.Values.persistence.enabled -}}
{{- range $.Values.extraVolumes -}}
{{- if eq .name $mount.name }}{{ $isKept = not (or (hasKey . "emptyDir") (hasKey . "ephemeral")) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if not $isKept -}}
{{- fail "config, extraArgs or the environment makes the nodes durable without a persistent volume; use persistence.enabled, persistence.items and persistence.durable instead" -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Refuses values that conflict. */}}
{{- define "ringcache.check" -}}
{{- /* Kubernetes accepts such a StatefulSet, but no pod: the label of its revision exceeds 63 characters. */ -}}
{{- if gt (len (include "ringcache.name" .)) 52 -}}
{{- fail (printf "the name %s is too long for a node; set fullnameOverride to at most 52 characters" (include "ringcache.name" .)) -}}
{{- end -}}
{{- if include "ringcache.isOn" (list (include "ringcache.options" .) "witness" "") -}}
{{- fail "config and extraArgs must not set witness, because no pod would store items" -}}
{{- end -}}
{{- if .Values.persistence.durable }}{{ include "ringcache.checkDurable" . }}{{ end -}}
{{- if include "ringcache.isRedis" . }}{{ include "ringcache.checkRedis" . }}{{ end -}}
{{- include "ringcache.checkRedisPorts" . -}}
{{- include "ringcache.checkRegions" . -}}
{{- $tls := .Values.tls | default dict -}}
{{- $issuer := (($tls.certManager).issuerRef).name -}}
{{- if and $tls.enabled (eq (empty $tls.existingSecret) (empty $issuer)) -}}
{{- fail "tls.enabled requires exactly one of tls.existingSecret and tls.certManager.issuerRef.name" -}}
{{- end -}}
{{- if and (not $tls.enabled) (or $tls.existingSecret $issuer $tls.requireClientCertificate) -}}
{{- fail "the tls values have no effect without tls.enabled=true; set it, or remove them" -}}
{{- end -}}
{{- include "ringcache.checkAuth" . -}}
{{- if regexMatch "(?im)^\\s*(-Z|(--)?enable[-_]ssl)\\b" (.Values.config | default "") -}}
{{- fail "config must not turn on TLS, because the probes would not use it; set tls.enabled" -}}
{{- end -}}
{{- if and (include "ringcache.oldImage" .) (or $tls.enabled .Values.config (.Values.zones).enabled) -}}
{{- fail (printf "tls, config and zones require image.tag 0.3.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- end -}}
{{- if and (include "ringcache.oldImage" .) (or .Values.pools .Values.compress) -}}
{{- fail (printf "pools and compress require image.tag 0.3.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- end -}}
{{- range $name, $pool := .Values.pools -}}
{{- if and $pool (eq (eq $name "default") (hasKey ($pool | default dict) "prefix")) -}}
{{- fail (printf "pools.%s: every pool requires a prefix, except default, which takes none" $name) -}}
{{- end -}}
{{- end -}}
{{- if and (.Values.sidecars).enabled (or (include "ringcache.oldImage" .) .Values.passwords.existingSecret) -}}
{{- fail "sidecars.enabled requires image.tag 0.3.0 or later, and users in place of passwords" -}}
{{- end -}}
{{- if .Values.persistence.items -}}
{{- if not .Values.persistence.enabled -}}
{{- fail "persistence.items requires persistence.enabled=true" -}}
{{- else if include "ringcache.oldImage" . -}}
{{- fail (printf "persistence.items requires image.tag 0.3.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- else if lt (div (include "ringcache.quantityBytes" .Values.persistence.size) 1048576) (int (include "ringcache.memoryMiB" .)) -}}
{{- fail (printf "persistence.size %s is smaller than memory; with persistence.items, set it to %dMi or more" (include "ringcache.quantity" .Values.persistence.size) (add (mul 4 (include "ringcache.memoryMiB" .)) 512)) -}}
{{- end -}}
{{- else if ne (.Values.persistence.sync | default "second") "second" -}}
{{- fail "persistence.sync has no effect without persistence.items=true; set it, or remove persistence.sync" -}}
{{- end -}}
{{- range $key, $_ := include "ringcache.selector" . | fromYaml -}}
{{- range list "podLabels" "commonLabels" -}}
{{- if hasKey (get $.Values . | default dict) $key -}}
{{- fail (printf "%s must not set %s, which selects the release's pods" . $key) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- include "ringcache.checkDurableVolume" . -}}
{{- include "ringcache.checkFlash" . -}}
{{- if ne (toString .Values.upgradeChecks) "false" }}{{ include "ringcache.checkUpgrade" . }}{{ end -}}
{{- end }}
