{{/*
Service meshes. A pod that talks to nodes asks for its proxy as a native sidecar, and any other pod
stays out of the mesh. An ordinary sidecar would keep a Job from completing, and would stop while a
terminating node still hands over its items.
*/}}

{{/* Annotations for the former, as YAML. Before 1.29, Kubernetes would wait for such a proxy to exit. */}}
{{- define "ringcache.inMesh" -}}
{{- if semverCompare ">=1.29.0-0" .Capabilities.KubeVersion.Version -}}
sidecar.istio.io/nativeSidecar: "true"
config.linkerd.io/proxy-enable-native-sidecar: "true"
config.beta.linkerd.io/proxy-enable-native-sidecar: "true"
config.alpha.linkerd.io/proxy-enable-native-sidecar: "true"
{{- end -}}
{{- end }}

{{/* The metadata of the latter, given as (list ROOT NAME LABELS ANNOTATIONS). */}}
{{- define "ringcache.outsideMesh" -}}
{{- $labels := dict "app.kubernetes.io/name" (index . 1) "sidecar.istio.io/inject" "false" -}}
labels:
  {{- include "ringcache.podLabels" (list (first .) (index . 2) $labels) | nindent 2 }}
annotations:
  {{- include "ringcache.mergedStrings" (list (last .) (dict "linkerd.io/inject" "disabled")) | nindent 2 }}
{{- end }}
