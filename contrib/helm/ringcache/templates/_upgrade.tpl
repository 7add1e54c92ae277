{{/*
Refuses values that cannot change in place, before Helm changes any object. Each "refusal" template
takes the dict of ringcache.change, and prints a reason with the way to make the change, or nothing.
A value that some pod still has is never refused, because it is the way back from a stuck update.
t/kubernetes/cases_values.py runs the printed commands.
*/}}

{{/* Like ringcache.compare, and adds the parts of commands. */}}
{{- define "ringcache.change" -}}
{{- include "ringcache.compare" . -}}
{{- $release := .root.Release -}}
{{- $_ := set . "name" (include "ringcache.name" .root) -}}
{{- $_ = set . "kubectl" (print "kubectl -n " $release.Namespace) -}}
{{- $_ = set . "helm" (print "helm -n " $release.Namespace) -}}
{{- $_ = set . "upgrade" (printf "%s upgrade %s CHART" .helm $release.Name) -}}
{{- $_ = set . "rollout" (printf "%s rollout status statefulset/%s" .kubectl .name) -}}
{{- /* The nodes' pods and claims, but not the claim with the backups. */ -}}
{{- $_ = set . "selector" (printf "-l 'app.kubernetes.io/name=ringcache,app.kubernetes.io/instance=%s,!helm.sh/chart'" $release.Name) -}}
{{- end }}

{{/* Makes each indented block of a text end at its first failed command, also if it is pasted into a shell. */}}
{{- define "ringcache.stopAtErrors" -}}
{{- regexReplaceAll "(?m)(^    .*\n)+" (print . "\n") "    (set -e\n${0}    )\n" | trimSuffix "\n" -}}
{{- end }}

{{- define "ringcache.checkUpgrade" -}}
{{- $change := dict "root" . -}}
{{- include "ringcache.change" $change -}}
{{- /* If an update has left no pod ready, the pods may all have the wrong value. */ -}}
{{- $status := $change.set.status | default dict -}}
{{- if and $change.pods (not $status.readyReplicas) (ne (get $status "currentRevision") (get $status "updateRevision")) -}}
{{- $_ := set $change "running" dict -}}
{{- end -}}
{{- $wanted := $change.wanted -}}
{{- $isSingle := deepEqual (get $change.running "placement") (list "single") -}}
{{- $follows := and (eq (get $wanted "placement") "sharded") (eq (get $wanted "hash-tags") "yes") (has (get $wanted "ring") (list "native" "slots")) -}}
{{- $_ := set $change "isSharding" (and $isSingle $follows (not (regexMatch "^v?0\\.[1-5]($|[^0-9])" (include "ringcache.tag" .)))) -}}
{{- /* Volumes come last, so that nothing else is refused after the user has deleted the StatefulSet. */ -}}
{{- range list "name" "layout" "durable" "tls" "ca" "secret" "backupVolume" "sharding" "volumes" -}}
{{- with include (print "ringcache.refusal." .) $change | trim -}}
{{- $legend := ternary " CHART and VALUES stand for the chart and the values of this command, without --wait or --atomic." "" (contains "CHART" .) -}}
{{- fail (printf "%s\n\nNothing was changed.%s" (include "ringcache.stopAtErrors" .) $legend) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* For NOTES.txt: what an accepted change still needs from the user. */}}
{{- define "ringcache.remainingSteps" -}}
{{- $change := dict "root" . -}}
{{- include "ringcache.change" $change -}}
{{- if and .Values.persistence.enabled (has "no" ($change.running.volume | default list)) }}

WARNING: The running pods have no volume, and Kubernetes does not replace them. Do so in this order:
{{ include "ringcache.stepsToReplacePods" $change | nindent 4 | include "ringcache.stopAtErrors" }}
{{- end }}
{{- if not (has $change.wanted.replicas ($change.running.replicas | default (list $change.wanted.replicas))) }}

WARNING: The value replicas does not change a running cluster. The update waits until you have run:

    {{ $change.kubectl }} exec {{ $change.name }}-0 -- ringctl replicas {{ $change.wanted.replicas }}

If the other pods reject the first new pod, roll back, run that command, and upgrade again.
{{- end }}
{{- if and .Values.persistence.enabled (get $change.running "data-dir" | default list | compact) (not (get $change.wanted "data-dir")) }}

WARNING: The journals on the volumes now go stale. Delete /var/lib/ringcached/journal-*.log in each pod
before you set persistence.items again.
{{- end }}
{{- end }}

{{- define "ringcache.stepsToNewRelease" -}}
{{- $release := .root.Release.Name -}}
{{- $new := .newName | default (print .name "-new") -}}
To keep the items, stop the clients that write, and copy the items to a new release:

    {{ .helm }} get values {{ $release }} -o yaml >{{ $release }}-old.yaml
    {{ .helm }} install {{ $release }}-new CHART -f {{ $release }}-old.yaml VALUES --set fullnameOverride={{ $new }}
    {{ .kubectl }} rollout status statefulset/{{ $new }}
    {{- /* The restore may need this name, whose absence DNS can have cached. */}}
    until {{ .kubectl }} exec {{ $new }}-0 -- ringctl -s {{ $new }}-0.{{ $new }}-nodes.{{ .root.Release.Namespace }}.svc:{{ include "ringcache.port" .root }} ready; do sleep 2; done
    {{ .kubectl }} exec {{ .name }}-0 -- ringctl backup - >{{ $release }}.rcb
    {{ .kubectl }} exec -i {{ $new }}-0 -- ringctl restore - <{{ $release }}.rcb

{{ if or (.root.Values.users).existingSecret .root.Values.passwords.existingSecret -}}
Both ringctl commands need a login: add -s redis{{ if (.root.Values.tls).enabled }}s{{ end }}://USER:PASSWORD@SERVICE:PORT.
{{ end -}}
Leave --reuse-values out of VALUES. Then point the clients at {{ $new }}, and uninstall {{ $release }}.
Or, to DELETE ALL ITEMS and start again:

    {{ .helm }} get values {{ $release }} -o yaml >{{ $release }}-old.yaml
    {{ .helm }} uninstall {{ $release }}
    {{ .kubectl }} delete pod,pvc {{ .selector }}
    {{ .helm }} install {{ $release }} CHART -f {{ $release }}-old.yaml VALUES
{{- end }}

{{- define "ringcache.refusal.name" -}}
{{- if and .root.Release.IsUpgrade (not .set) -}}
{{- $names := list -}}
{{- range .pods }}{{ $names = append $names (regexReplaceAll "-[0-9]+$" .metadata.name "") }}{{ end -}}
{{- range (lookup "apps/v1" "StatefulSet" .root.Release.Namespace "").items -}}
{{- if include "ringcache.isOwn" (list $.root .) }}{{ $names = append $names .metadata.name }}{{ end -}}
{{- end -}}
{{- if and $names (not (has .name $names)) -}}
nameOverride and fullnameOverride cannot change in place: Helm would replace the cluster {{ first $names }} with an empty {{ .name }}.
{{ include "ringcache.stepsToNewRelease" (set (set . "newName" .name) "name" (first $names)) }}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "ringcache.refusal.layout" -}}
{{- $changes := list -}}
{{- $keys := list "profile" "ring-points" "cluster-id" -}}
{{- if not .isSharding }}{{ $keys = list "profile" "ring" "ring-points" "placement" "hash-tags" "cluster-id" }}{{ end -}}
{{- range $key := $keys -}}
{{- with get $.running $key -}}
{{- if not (has (get $.wanted $key) .) -}}
{{- $changes = append $changes (printf "%s cannot change in place from %s to %s" $key (first .) (get $.wanted $key)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with first $changes -}}
{{ . }}: all nodes must agree on it from the start.
{{- if hasPrefix "placement cannot change in place from single" . }} To shard the running release instead, set sharded=true, with an image of 0.6.0 or later.{{ end }}
{{ include "ringcache.stepsToNewRelease" $ }}
{{- end -}}
{{- end }}

{{/*
`ringctl placement sharded` asks first and cannot be undone, so the chart never runs it. The pods keep
their old configuration afterwards; an annotation records the ring that the cluster now has.
*/}}
{{- define "ringcache.refusal.sharding" -}}
{{- $ring := .wanted.ring -}}
{{- $done := dig "metadata" "annotations" "ringcache/sharded" "" .set -}}
{{- if and $done (eq (get .wanted "placement") "single") -}}
The cluster was sharded on the ring {{ $done }}, but these values have a single primary. Set sharded=true and ring={{ $done }}.
If ringctl placement in a pod shows a single primary, remove the annotation instead:

    {{ .kubectl }} annotate statefulset {{ .name }} ringcache/sharded-
{{- else if not .isSharding -}}
{{- else if not $done -}}
The release has a single primary, and a value alone does not shard it. The commands below do, while clients keep running.
They need 0.6.0 or later in all running pods, three nodes (two with etcd) and a replica. If the release lacks any of these, first upgrade it without sharded and ring.
If you have a job queue, add --group=DB to ringctl, with the queue's database.
{{- if has "no" (.running.volume | default list) }} Groups need persistence.enabled: without volumes, the cluster forgets them when all pods are down.{{ end }}
Afterwards, a backup is one point in time only with backup.consistent=true, for which its user needs the permission administer.

    {{ .kubectl }} exec -it {{ .name }}-0 -- ringctl placement sharded --ring={{ $ring }}
    {{ .kubectl }} annotate statefulset {{ .name }} ringcache/sharded={{ $ring }}
    {{ .upgrade }} VALUES
{{- else if ne $done $ring -}}
The cluster was sharded on the ring {{ $done }}, not {{ $ring }}. Set sharded=true and ring={{ $done }}.
{{- end -}}
{{- end }}

{{- define "ringcache.refusal.durable" -}}
{{- if and (deepEqual .running.durable (list "yes")) (deepEqual .running.volume (list "yes")) (not .wanted.durable) -}}
The cluster is durable, and removing persistence.durable or persistence.items does not turn that off. To make it a cache, which can lose items:

    {{ .upgrade }} --reuse-values --set persistence.durable=disabled
    {{ .rollout }}
    {{ .upgrade }} VALUES
{{- end -}}
{{- end }}

{{- define "ringcache.refusal.tls" -}}
{{- $modes := get .running "peer-tls" | default list -}}
{{- $mode := get .wanted "peer-tls" -}}
{{- if has $mode $modes -}}
{{- else if and (eq $mode "require") (has "off" $modes) -}}
tls.enabled cannot be turned on in one step: the first new pod would reject its running peers. Take two steps:

    {{ .upgrade }} VALUES --set tls.allowPlaintextPeers=true
    {{ .rollout }}
    {{ .upgrade }} --reuse-values --set tls.allowPlaintextPeers=false
{{- else if and (eq $mode "off") (has "require" $modes) -}}
tls.enabled cannot be turned off in one step: the running pods would reject the first new pod. Take two steps:

    {{ .upgrade }} --reuse-values --set tls.allowPlaintextPeers=true
    {{ .rollout }}
    {{ .upgrade }} VALUES
{{- end -}}
{{- end }}

{{/* The text under a key of a Secret, or empty, given as (list ROOT NAME KEY). */}}
{{- define "ringcache.secretText" -}}
{{- dig "data" (last .) "" (lookup "v1" "Secret" (first .).Release.Namespace (index . 1)) | b64dec | trim -}}
{{- end }}

{{- define "ringcache.refusal.ca" -}}
{{- $names := get .running "ca.crt" | default list -}}
{{- $new := include "ringcache.tlsSecret" .root -}}
{{- if and .pods $names (.root.Values.tls).enabled (not (has $new $names)) -}}
{{- $old := first $names -}}
{{- $certificate := "[A-Za-z0-9+/=]{64,}" -}}
{{- $before := regexFindAll $certificate (include "ringcache.secretText" (list .root $old "ca.crt") | nospace) -1 | uniq -}}
{{- $after := regexFindAll $certificate (include "ringcache.secretText" (list .root $new "ca.crt") | nospace) -1 | uniq -}}
{{- $both := concat $before $after -}}
{{- if and $before $after (eq (len $both) (len (uniq $both))) -}}
tls.existingSecret cannot change to another CA in one step: old and new pods would reject each other. First make your clients and both Secrets trust both CAs:

    both=$({{ .kubectl }} get secret {{ $old }} {{ $new }} -o go-template='{{ `{{range .items}}{{index .data "ca.crt" | base64decode | println}}{{end}}` }}' | base64 | tr -d '\n')
    {{ .kubectl }} patch secret {{ $old }} {{ $new }} -p "{\"data\":{\"ca.crt\":\"$both\"}}"
    {{ .upgrade }} VALUES

The first new pod is ready when Kubernetes has updated the files of the other pods, in about a minute.
{{- end -}}
{{- end -}}
{{- end }}

{{- define "ringcache.refusal.secret" -}}
{{- $names := .running.secret | default list -}}
{{- $new := .root.Values.clusterSecret | default .name -}}
{{- if and .pods $names (not (has $new $names)) -}}
{{- $old := first $names -}}
{{- $before := include "ringcache.secretText" (list .root $old "secret") -}}
{{- $after := include "ringcache.secretText" (list .root $new "secret") -}}
{{- if or (not $before) (eq $before $after) -}}
{{- else if not .root.Values.clusterSecret -}}
clusterSecret cannot be removed in place: the running pods would reject a generated secret. Keep the value:

    {{ .upgrade }} VALUES --set clusterSecret={{ $old }}

To change the secret, edit the Secret {{ $old }}, which needs no restart.
{{- else if $after -}}
clusterSecret cannot change to a Secret with other contents: the running pods would reject the first new pod. First overwrite {{ $new }} with the current secret:

    secret=$({{ .kubectl }} get secret {{ $old }} -o 'jsonpath={.data.secret}')
    echo "data: {secret: $secret}" | {{ .kubectl }} patch secret {{ $new }} --patch-file=/dev/stdin
    {{ .upgrade }} VALUES

After the update, you can edit the Secret {{ $new }}, which needs no restart.
{{- end -}}
{{- end -}}
{{- end }}
