{{/* The flash file (doc/flash.md). After --reuse-values from an earlier chart, flash has no defaults. */}}

{{- define "ringcache.flashMiB" -}}
{{- include "ringcache.wholeMiB" (list "flash.size" (.Values.flash.size | default "10Gi") 1073741824) -}}
{{- end }}

{{/* The volume of the file: emptyDir, ephemeral or persistence. Empty without flash. */}}
{{- define "ringcache.flashVolume" -}}
{{- if (.Values.flash).enabled }}{{ .Values.flash.volume | default "emptyDir" }}{{ end -}}
{{- end }}

{{- define "ringcache.hasOwnFlashVolume" -}}
{{- if has (include "ringcache.flashVolume" .) (list "emptyDir" "ephemeral") }}true{{ end -}}
{{- end }}

{{/* The MiB that the file takes of a volume, with the overhead of the file system. */}}
{{- define "ringcache.flashVolumeMiB" -}}
{{- $size := include "ringcache.flashMiB" . | int64 -}}
{{- add $size (div $size 10) 64 -}}
{{- end }}

{{- define "ringcache.flashConfig" -}}
{{- if (.Values.flash).enabled }}
flash {{ if include "ringcache.hasOwnFlashVolume" . }}/var/cache{{ else }}/var/lib{{ end }}/ringcached/flash:{{ include "ringcache.flashMiB" . }}m
{{- end }}
{{- end }}

{{/* An entry of the pod's volumes. Unlike a claim template of the StatefulSet, it can change in place. */}}
{{- define "ringcache.ownFlashVolume" -}}
- name: flash
  {{- if eq (include "ringcache.flashVolume" .) "emptyDir" }}
  emptyDir:
    sizeLimit: {{ include "ringcache.flashVolumeMiB" . }}Mi
  {{- else }}
  ephemeral:
    volumeClaimTemplate:
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.flash.storageClass }}
        storageClassName: {{ trimAll "-" . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "ringcache.flashVolumeMiB" . }}Mi
  {{- end }}
{{- end }}

{{- define "ringcache.checkFlashVolume" -}}
{{- $volume := include "ringcache.flashVolume" . -}}
{{- if and .Values.flash.storageClass (ne $volume "ephemeral") -}}
{{- fail "flash.storageClass has no effect without flash.volume=ephemeral; set it, or remove flash.storageClass" -}}
{{- else if ne $volume "persistence" -}}
{{- else if not .Values.persistence.items -}}
{{- fail "flash.volume=persistence requires persistence.items=true, because the journal has the keys of the values on flash" -}}
{{- else -}}
{{- $file := include "ringcache.flashVolumeMiB" . | int64 -}}
{{- $memory := include "ringcache.memoryMiB" . | int64 -}}
{{- if lt (div (include "ringcache.quantityBytes" .Values.persistence.size) 1048576) (add $file $memory) -}}
{{- fail (printf "persistence.size %s is too small for flash.size and the journal; set it to %dMi or more" (include "ringcache.quantity" .Values.persistence.size) (add $file (mul 4 $memory) 512)) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Not empty unless it is certain that no pool may use flash. Given as (list ROOT OPTIONS). */}}
{{- define "ringcache.mayUseFlash" -}}
{{- $keeps := "(?i)^(no-?eviction|volatile)" -}}
{{- $policy := include "ringcache.word" (list (last .) "(?:eviction|maxmemory-policy)") -}}
{{- if include "ringcache.isOn" (list (last .) "disable-evictions" "M") }}{{ $policy = "noeviction" }}{{ end -}}
{{- $policy = $policy | default (ternary "s3fifo" "noeviction" (empty (include "ringcache.isRedis" (first .)))) -}}
{{- $pools := (first .).Values.pools | default dict -}}
{{- range append (compact (values $pools)) (get $pools "default" | default dict) -}}
{{- if not (or (eq (toString .flash) "false") (regexMatch $keeps (.eviction | default $policy))) }}true{{ end -}}
{{- end -}}
{{- $more := print (join "\n" ((first .).Values.extraArgs | default list)) "\n" ((first .).Values.config | default "") -}}
{{- if regexMatch (include "ringcache.optionPattern" (list "" "pool" "")) $more }}true{{ end -}}
{{- end }}

{{- define "ringcache.checkFlash" -}}
{{- $isOld := regexMatch "^v?0\\.[1-4]($|[^0-9])" (include "ringcache.tag" .) -}}
{{- range $name, $pool := .Values.pools -}}
{{- if and $isOld (hasKey ($pool | default dict) "flash") -}}
{{- fail (printf "pools.%s.flash requires image.tag 0.5.0 or later, not %s" $name (include "ringcache.tag" $)) -}}
{{- end -}}
{{- end -}}
{{- if (.Values.flash).enabled -}}
{{- $options := include "ringcache.options" . -}}
{{- if $isOld -}}
{{- fail (printf "flash.enabled requires image.tag 0.5.0 or later, not %s" (include "ringcache.tag" .)) -}}
{{- else if lt (include "ringcache.flashMiB" . | int64) 16 -}}
{{- fail "flash.size must be 16Mi or more" -}}
{{- else if eq (include "ringcache.durability" $options) "yes" -}}
{{- fail "flash.enabled cannot work in a durable release, because a fault of the flash disk costs items; set persistence.durable=disabled, or turn flash off" -}}
{{- else if eq (include "ringcache.word" (list $options "sync") | lower) "always" -}}
{{- fail "flash.enabled cannot work with sync always, because a crash can cost the last values that moved to flash; set persistence.sync=second" -}}
{{- else if not (include "ringcache.mayUseFlash" (list . $options)) -}}
{{- fail "flash.enabled requires a pool that may evict any item, and does not have flash=false; for example, set pools.default.eviction=s3fifo" -}}
{{- end -}}
{{- include "ringcache.checkFlashVolume" . -}}
{{- end -}}
{{- end }}
