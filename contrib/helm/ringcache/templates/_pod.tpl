{{/* What the pods of the nodes and of the jobs have in common. */}}

{{- define "ringcache.image" -}}
{{- with .Values.image.registry }}{{ trimSuffix "/" . }}/{{ end -}}
{{- .Values.image.repository }}:{{ include "ringcache.tag" . -}}
{{- with .Values.image.digest }}@{{ . }}{{ end -}}
{{- end }}

{{/* Not empty if the chart creates the service account. The zone lookup needs one for its role. */}}
{{- define "ringcache.createsServiceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- if or (ne (toString $account.create) "false") (and (include "ringcache.looksUpZone" .) (not $account.name)) }}true{{ end -}}
{{- end }}

{{/* Never empty: if an update only removes the name, Kubernetes keeps the previous one. */}}
{{- define "ringcache.serviceAccountName" -}}
{{- if (.Values.serviceAccount).name -}}
{{- .Values.serviceAccount.name -}}
{{- else if include "ringcache.createsServiceAccount" . -}}
{{- include "ringcache.name" . -}}
{{- else -}}
default
{{- end -}}
{{- end }}

{{- define "ringcache.looksUpZone" -}}
{{- if and (.Values.zones).enabled (.Values.zones).lookupImage }}true{{ end -}}
{{- end }}

{{/* Not empty if the platform assigns the user and the groups, as OpenShift does. */}}
{{- define "ringcache.platformAssignsUser" -}}
{{- $mode := (((.Values.global).compatibility).openshift).adaptSecurityContext | default "auto" -}}
{{- if or (eq $mode "force") (and (eq $mode "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}true{{ end -}}
{{- end }}

{{/*
A security context, given as (list ROOT DEFAULTS MAP...). DEFAULTS repeats values.yaml, and applies
only after --reuse-values from a chart before 0.5.0. Otherwise, the user has removed what is missing.
*/}}
{{- define "ringcache.securityContext" -}}
{{- $hasDefaults := empty (include "ringcache.hasOldDefaults" (first .)) -}}
{{- $context := include "ringcache.overlay" (slice . (ternary 2 1 $hasDefaults)) | fromYaml -}}
{{- if include "ringcache.platformAssignsUser" (first .) -}}
{{- range list "runAsUser" "runAsGroup" "fsGroup" -}}
{{- if eq (int (get $context .)) 11211 }}{{ $_ := unset $context . }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if eq (toString $context.enabled) "false" }}{}{{ else }}{{ omit $context "enabled" | toYaml }}{{ end -}}
{{- end }}

{{- define "ringcache.podSecurityContext" -}}
{{- $user := dict "runAsUser" 11211 "runAsGroup" 11211 "fsGroup" 11211 -}}
{{- $defaults := merge $user (dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault")) -}}
{{- include "ringcache.securityContext" (list . $defaults .Values.podSecurityContext) -}}
{{- end }}

{{- define "ringcache.containerSecurityContext" -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{- include "ringcache.securityContext" (list . $defaults .Values.containerSecurityContext .Values.securityContext) -}}
{{- end }}

{{/* The mode of mounted secrets. They belong to root, and without an fsGroup to root's group. */}}
{{- define "ringcache.secretMode" -}}
{{- if hasKey (include "ringcache.podSecurityContext" . | fromYaml) "fsGroup" }}0440{{ else }}0444{{ end -}}
{{- end }}

{{/* Fields of every pod's spec. */}}
{{- define "ringcache.podSettings" -}}
{{- $account := .Values.serviceAccount | default dict -}}
automountServiceAccountToken: {{ or $account.automountServiceAccountToken $account.automount false }}
serviceAccountName: {{ include "ringcache.serviceAccountName" . | quote }}
enableServiceLinks: false
securityContext:
  {{- include "ringcache.podSecurityContext" . | nindent 2 }}
{{- $secrets := list }}
{{- range list (.Values.global).imagePullSecrets .Values.imagePullSecrets .Values.image.pullSecrets }}
{{- range . }}
{{- if kindIs "map" . }}{{ $secrets = append $secrets .name }}{{ else }}{{ $secrets = append $secrets . }}{{ end }}
{{- end }}
{{- end }}
{{- with uniq $secrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- include "ringcache.strings" . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Fields of every container that runs the Ringcache image. */}}
{{- define "ringcache.containerSettings" -}}
image: {{ include "ringcache.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- include "ringcache.containerSecurityContext" . | nindent 2 }}
{{- end }}
