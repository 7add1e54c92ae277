{{/* Labels and annotations. commonLabels reach no selector and no claim template, which are immutable. */}}

{{/* What tells the pods of this release from all others. It never changes. */}}
{{- define "ringcache.selector" -}}
app.kubernetes.io/name: ringcache
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The pods that run a sidecar, as the "from" of a NetworkPolicy. */}}
{{- define "ringcache.sidecarPods" -}}
{{- $labelled := dict "podSelector" (dict "matchLabels" (dict "ringcache/sidecar-of" (include "ringcache.name" .))) -}}
{{- prepend (.Values.networkPolicy.sidecars | default list) $labelled | toYaml -}}
{{- end }}

{{/* The entries of a list of maps, as strings. A later map overrides an earlier one, and null removes a key. */}}
{{- define "ringcache.mergedStrings" -}}
{{- include "ringcache.strings" (include "ringcache.overlay" . | fromYaml) -}}
{{- end }}

{{/* The labels of an object. */}}
{{- define "ringcache.labels" -}}
{{- $own := dict "app.kubernetes.io/version" .Chart.AppVersion "app.kubernetes.io/managed-by" .Release.Service -}}
{{- $_ := set $own "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_") -}}
{{- include "ringcache.mergedStrings" (list $own .Values.commonLabels (include "ringcache.selector" . | fromYaml)) -}}
{{- end }}

{{/* The fields labels and annotations of an object, given as (list ROOT MAP...) with its own annotations. */}}
{{- define "ringcache.metadata" -}}
labels:
  {{- include "ringcache.labels" (first .) | nindent 2 }}
{{- with include "ringcache.mergedStrings" (prepend (rest .) (first .).Values.commonAnnotations) | fromYaml }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The labels of a pod, given as (list ROOT MAP...) with its own labels. */}}
{{- define "ringcache.podLabels" -}}
{{- include "ringcache.mergedStrings" (prepend (rest .) (first .).Values.commonLabels) -}}
{{- end }}
