{{- if not .Values.clusterSecret }}
{{- $name := include "ringcache.name" . }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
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
  secret: {{ if and $old $old.data (hasKey $old.data "secret") }}{{ $old.data.secret | quote }}{{ else }}{{ randAlphaNum 43 | b64enc | quote }}{{ end }}
{{- end }}
