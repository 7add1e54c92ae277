{{/*
The controller deletes the next pod of an update even if a lower pod is down, and ignores the
disruption budget. Only the preStop hook can hold an update, and only for the grace period.
*/}}

{{/* Not empty if the image is known to lack `ringctl prepare-stop`. */}}
{{- define "ringcache.lacksPrepareStop" -}}
{{- if regexMatch "^v?0\\.[1-4]($|[^0-9])" (include "ringcache.tag" .) }}true{{ end -}}
{{- end }}

{{/*
The terminationGracePeriodSeconds of a node's pod. --reuse-values brings along the default of an
earlier chart, 300. Old images keep that default, because nothing can end their hook early.
*/}}
{{- define "ringcache.gracePeriod" -}}
{{- $seconds := int (.Values.terminationGracePeriodSeconds | default 86400) -}}
{{- if eq $seconds (ternary 86400 300 (empty (include "ringcache.hasOldDefaults" .))) -}}
{{- $seconds = ternary 86400 300 (empty (include "ringcache.lacksPrepareStop" .)) -}}
{{- end -}}
{{- $seconds -}}
{{- end }}

{{/*
Not empty if the pod's containers share a process namespace. Otherwise each one's first process is
PID 1, which ignores SIGTERM unless it has a handler, and would hold its pod for the grace period.
*/}}
{{- define "ringcache.sharesProcesses" -}}
{{- $given := .Values.shareProcessNamespace -}}
{{- $hasSidecar := not (empty .Values.extraContainers) -}}
{{- range concat (.Values.initContainers | default list) (.Values.extraInitContainers | default list) -}}
{{- $hasSidecar = or $hasSidecar (eq (toString .restartPolicy) "Always") -}}
{{- end -}}
{{- if ternary $given $hasSidecar (kindIs "bool" $given) }}true{{ end -}}
{{- end }}

{{/* With these, the hook attaches events to its pod. */}}
{{- define "ringcache.lifecycleEnv" -}}
- name: RINGCTL_POD
  value: "$(POD_NAME)"
- name: RINGCTL_POD_UID
  valueFrom:
    fieldRef:
      fieldPath: metadata.uid
{{- end }}

{{/* The hooks of a node's container. The end of the grace period is left for the shutdown itself. */}}
{{- define "ringcache.lifecycle" -}}
{{- $grace := int (include "ringcache.gracePeriod" .) -}}
{{- $deadline := sub $grace (min 300 (div (add $grace 3) 4)) -}}
{{- $delay := min $deadline (ternary (int .Values.stopDelaySeconds) 5 (hasKey .Values "stopDelaySeconds")) -}}
lifecycle:
  preStop:
    exec:
      command:
        - "sh"
        - "-c"
        # A paused node would not act on SIGTERM. The password's file is not needed, and may be damaged.
        # Status 2 comes from a release before 0.5.0, which can only wait for a resync.
        - |
          [ -z "$RINGCTL_POD_UID" ] || kill -CONT {{ if include "ringcache.sharesProcesses" . }}-{{ end }}1
          unset RINGCTL_PASSWORD_FILE
          ringctl prepare-stop --delay={{ $delay }} --deadline={{ $deadline }} --together --watch-dns
          status=$?; [ $status = 2 ] || exit $status
          sleep {{ $delay }}; ask='ringctl -S /etc/ringcache/secret'
          $ask wait --timeout=10; while $ask status --check; [ $? = 6 ]; do sleep 1; done
{{- end }}
