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
    {{- include "ringcache.redisServicePorts" . }}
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
    {{- include "ringcache.redisServicePorts" . }}
{{- if (.Values.announce).domain }}
{{- range $i := until (int .Values.nodes) }}
{{- $pod := printf "%s-%d" (include "ringcache.name" $) $i }}
---
# For clients and regions outside Kubernetes. Other nodes send clients to a pod before its probe has succeeded.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "ringcache.labels" $ | nindent 4 }}
  annotations:
    {{- $hostname := dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod $.Values.announce.domain) }}
    {{- include "ringcache.strings" (merge $hostname ($.Values.announce.annotations | default dict)) | nindent 4 }}
spec:
  type: {{ $.Values.announce.serviceType | default "LoadBalancer" }}
  publishNotReadyAddresses: true
  selector:
    {{- include "ringcache.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod | quote }}
  ports:
    - name: {{ include "ringcache.portName" $ }}
      port: {{ include "ringcache.port" $ }}
      targetPort: {{ include "ringcache.portName" $ }}
    {{- include "ringcache.redisServicePorts" $ }}
{{- end }}
{{- end }}
