nodes: 3
memory: 1024
replicas: 1
threads: 4
extraArgs: []
image:
  repository: ringcached
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
clusterSecret: ""
passwords:
  existingSecret: ""
  key: users
persistence:
  enabled: false
  storageClass: ""
  size: 16Mi
metrics:
  enabled: false
service:
  type: ClusterIP
  annotations: {}
networkPolicy:
  enabled: true
  clients: []
  scrapers: []
resources: {}
terminationGracePeriodSeconds: 300
nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}
fullnameOverride: ""
