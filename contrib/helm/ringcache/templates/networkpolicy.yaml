{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ringcache.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "ringcache.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "ringcache.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes, and ringctl in their pods.
    - from:
        - podSelector:
            matchLabels:
              {{- include "ringcache.selector" . | nindent 14 }}
      ports:
        - port: 11211
        - port: 21211
    - ports:
        - port: 11211
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if (.Values.sidecars).enabled }}
    - ports:
        - port: 21211
      from:
        - podSelector:
            matchLabels:
              ringcache/sidecar-of: {{ include "ringcache.name" . | quote }}
        {{- with .Values.networkPolicy.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- end }}
    {{- if .Values.metrics.enabled }}
    - ports:
        - port: 9150
      {{- with .Values.networkPolicy.scrapers }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
