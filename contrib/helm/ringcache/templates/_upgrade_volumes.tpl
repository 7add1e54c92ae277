{{/* The refusals of _upgrade.tpl for volumes. Kubernetes lets no update change a claim template. */}}

{{/*
Replaces the pods in turn. The order must be ascending: the StatefulSet controller gives up at the
first pod that lacks its claim, and creates no later one. Pods of older charts do not guard their stop.
*/}}
{{- define "ringcache.stepsToReplacePods" -}}
for i in {{ until (int .root.Values.nodes) | join " " }}; do
  {{ .kubectl }} exec {{ .name }}-$i -- ringctl wait --timeout=3600
  {{ .kubectl }} delete pod {{ .name }}-$i
  until {{ .kubectl }} wait --for=condition=Ready pod/{{ .name }}-$i; do sleep 2; done
done
{{- end }}

{{/*
The deletion of a claim cannot be undone, and takes effect however its pod ends. So the volume is
retained, and the node is drained first, which fails unless other nodes have all of its items.
*/}}
{{- define "ringcache.stepsToReplaceClaims" -}}
for i in {{ until (int .root.Values.nodes) | join " " }}; do
  pod={{ .name }}-$i
  volume=$({{ .kubectl }} get pvc state-$pod -o 'jsonpath={.spec.volumeName}')
  kubectl patch pv $volume -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
  {{ .kubectl }} exec $pod -- ringctl wait --timeout=3600
  {{ .kubectl }} exec $pod -- ringctl failover $pod
  {{ .kubectl }} delete pvc state-$pod --wait=false
  {{ .kubectl }} delete pod $pod
  until {{ .kubectl }} exec $pod -- ringctl failover --back $pod; do sleep 2; done
  {{ .kubectl }} wait --for=condition=Ready --timeout=1h pod/$pod
done
{{- end }}

{{- define "ringcache.stepsToRecreate" -}}
{{ .kubectl }} delete statefulset {{ .name }} --cascade=orphan --ignore-not-found
{{ .upgrade }} VALUES
{{- end }}

{{/* Not empty if the other pods can refill a pod that starts empty. */}}
{{- define "ringcache.canRefill" -}}
{{- if and (gt (int .set.spec.replicas) 1) (gt (int .root.Values.nodes) 1) (not (has "0" (.running.replicas | default (list .wanted.replicas)))) }}true{{ end -}}
{{- end }}

{{- define "ringcache.stepsToNewVolumes" -}}
{{- if include "ringcache.canRefill" . -}}
To move to new volumes, take a backup, and recreate the StatefulSet, which keeps the pods. Then replace one volume at a time; the other pods refill it:
{{ include "ringcache.stepsToRecreate" . | nindent 4 }}
    {{ .rollout }}
{{- include "ringcache.stepsToReplaceClaims" . | nindent 4 }}

The old volumes stay as Released. Delete them and their disks when ringctl status --check succeeds.
{{- else -}}
No running replica could refill a new volume. {{ include "ringcache.stepsToNewRelease" . }}
{{- end -}}
{{- end }}

{{/* The steps assume that the pods stay the same, and that the checks of scaling are not needed. */}}
{{- define "ringcache.refusal.volumes" -}}
{{- $refusal := include "ringcache.volumeChange" . | trim -}}
{{- $running := int (.set.spec).replicas -}}
{{- if and $refusal $running (ne $running (int .root.Values.nodes)) -}}
{{ splitList "\n" $refusal | first }}
Change nodes in an upgrade of its own, before or afterwards. To see the steps for the volumes, add --set nodes={{ $running }}.
{{- else -}}
{{ $refusal }}
{{- end -}}
{{- end }}

{{/* The class in a claim's spec, as the values write it. */}}
{{- define "ringcache.classOf" -}}
{{- if hasKey . "storageClassName" }}{{ .storageClassName | default "-" }}{{ end -}}
{{- end }}

{{- define "ringcache.volumeChange" -}}
{{- $new := .root.Values.persistence -}}
{{- $old := (first ((.set.spec).volumeClaimTemplates | default (list dict))).spec -}}
{{- if or (not .set) (not (or $old $new.enabled)) -}}
{{- else if not $old -}}
persistence.enabled cannot change in place: Kubernetes adds no volumes to a StatefulSet.
{{ if or (include "ringcache.canRefill" .) (not .set.spec.replicas) -}}
Recreate the StatefulSet, which keeps the pods and their items. Then replace the pods in this order:
{{- else -}}
There are no replicas, so these steps LOSE THE ITEMS, as any update does. Save them first with ringctl backup:
{{- end }}
{{ include "ringcache.stepsToRecreate" . | nindent 4 }}
{{- if .set.spec.replicas }}{{ include "ringcache.stepsToReplacePods" . | nindent 4 }}{{ end }}
{{- else if not $new.enabled -}}
persistence.enabled cannot change in place: Kubernetes removes no volumes from a StatefulSet.
Recreate the StatefulSet, which keeps the pods. Then delete the claims, whose contents go stale
{{- if not (include "ringcache.canRefill" .) }}. No replica is running, so this DELETES THE ITEMS{{ end }}:
{{ include "ringcache.stepsToRecreate" . | nindent 4 }}
    {{ .rollout }}
    {{ .kubectl }} delete pvc {{ .selector }}
{{- else if ne (include "ringcache.classOf" $old) ($new.storageClass | default "") -}}
persistence.storageClass cannot change in place from {{ include "ringcache.classOf" $old | quote }} to {{ $new.storageClass | default "" | quote }}.
{{ include "ringcache.stepsToNewVolumes" . }}
{{- else -}}
{{- $size := include "ringcache.quantity" $new.size -}}
{{- $growth := sub (include "ringcache.quantityBytes" $size) (include "ringcache.quantityBytes" $old.resources.requests.storage) -}}
{{- if $growth -}}
persistence.size cannot change in place from {{ $old.resources.requests.storage }} to {{ $size }}.
{{- if gt $growth 0 }}
If the storage class allows expansion, expand the claims and recreate the StatefulSet, which keeps the pods:

    {{ .kubectl }} patch $({{ .kubectl }} get pvc {{ .selector }} -o name) -p '{"spec":{"resources":{"requests":{"storage":"{{ $size }}"}}}}'
{{- include "ringcache.stepsToRecreate" . | nindent 4 }}

Otherwise you need new volumes.
{{- end }}
{{ include "ringcache.stepsToNewVolumes" . }}
{{- end -}}
{{- end -}}
{{- end }}

{{/* A bound claim may grow, if its class allows that. Reading the class needs rights beyond the namespace. */}}
{{- define "ringcache.refusal.backupVolume" -}}
{{- $backup := .root.Values.backup | default dict -}}
{{- if and $backup.enabled (not $backup.existingClaim) -}}
{{- with lookup "v1" "PersistentVolumeClaim" .root.Release.Namespace (include "ringcache.backupName" .root) -}}
{{- $class := include "ringcache.classOf" .spec -}}
{{- $size := .spec.resources.requests.storage -}}
{{- $growth := sub (include "ringcache.quantityBytes" ($backup.size | default "16Gi")) (include "ringcache.quantityBytes" $size) -}}
{{- $canGrow := and .spec.storageClassName (eq (dig "status" "phase" "" .) "Bound") -}}
{{- if or (ne $class ($backup.storageClass | default $class)) (lt $growth 0) (and $growth (not $canGrow)) -}}
backup.size and backup.storageClass cannot change in this way: the claim {{ .metadata.name }} has {{ $size }} of the class {{ $class | quote }}.
Keep those values, or create another claim and set backup.existingClaim to its name. The old claim and its backups stay.
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}
