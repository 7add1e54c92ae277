# For clients: any node answers for any key.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ringcache.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "ringcache.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- include "ringcache.strings" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "ringcache.selector" . | nindent 4 }}
  ports:
    - name: {{ include "ringcache.portName" $ }}
      port: {{ include "ringcache.port" $ }}
      targetPort: {{ include "ringcache.portName" $ }}
---
# For the nodes: they look for each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ringcache.nodes" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "ringcache.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "ringcache.selector" . | nindent 4 }}
  ports:
    - name: {{ include "ringcache.portName" $ }}
      port: {{ include "ringcache.port" $ }}
      targetPort: {{ include "ringcache.portName" $ }}
    - name: peers
      port: {{ include "ringcache.peerPort" $ }}
      targetPort: peers
