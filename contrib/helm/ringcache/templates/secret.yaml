{{- if not .Values.clusterSecret }}
{{- $name := include "ringcache.name" . }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
{{- $secret := randAlphaNum 43 | b64enc }}
{{- if and $old $old.data (hasKey $old.data "secret") }}
{{- $secret = $old.data.secret }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "ringcache.labels" . | nindent 4 }}
type: Opaque
data:
  # An upgrade keeps the existing secret. `helm template` cannot look it up and generates a new one,
  # which running nodes load (watch-secret). Set clusterSecret for a stable result.
  secret: {{ $secret | quote }}
{{- if (.Values.sidecars).enabled }}
---
apiVersion: v1
kind: Secret
metadata:
  name: "{{ $name }}-sidecar"
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "ringcache.labels" . | nindent 4 }}
type: Opaque
data:
  # What `ringctl sidecar-secret` prints.
  secret: {{ b64dec $secret | trim | print "ringcache sidecar:" | sha256sum | print "sidecar-" | b64enc | quote }}
{{- end }}
{{- end }}
