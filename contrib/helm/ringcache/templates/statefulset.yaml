{{- $name := include "ringcache.name" . }}
{{- $nodes := include "ringcache.nodes" . }}
{{- $tls := (.Values.tls).enabled }}
{{- $zones := (.Values.zones).enabled }}
{{- $zoneLookup := include "ringcache.looksUpZone" . }}
{{- $password := include "ringcache.passwordSecret" . }}
{{- $initContainers := include "ringcache.extraContainers" (list . .Values.initContainers .Values.extraInitContainers) | fromYamlArray }}
{{- include "ringcache.check" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "ringcache.metadata" (list .) | nindent 2 }}
spec:
  replicas: {{ int .Values.nodes }}
  serviceName: {{ $nodes }}
  # The nodes wait for each other, so all of them start at once. An update takes one after the other.
  podManagementPolicy: Parallel
  {{- with .Values.minReadySeconds }}
  minReadySeconds: {{ int . }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "ringcache.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ringcache.podLabels" (list . .Values.podLabels (include "ringcache.selector" . | fromYaml)) | nindent 8 }}
      annotations:
        {{- /* The files are part of the pod, so no other revision can change or remove them. */}}
        {{- $files := dict "ringcache/config" (print (include "ringcache.config" .) "\n") "ringcache/extra-config" (.Values.config | default nil) }}
        {{- include "ringcache.mergedStrings" (list (include "ringcache.inMesh" . | fromYaml) .Values.podAnnotations $files) | nindent 8 }}
    spec:
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ include "ringcache.string" . | quote }}
      {{- end }}
      terminationGracePeriodSeconds: {{ include "ringcache.gracePeriod" . }}
      {{- if include "ringcache.sharesProcesses" . }}
      shareProcessNamespace: true
      {{- end }}
      {{- include "ringcache.podSettings" . | nindent 6 }}
      # Otherwise Kubernetes sets this alias, and it outlasts a rollback that deletes the account.
      serviceAccount: {{ include "ringcache.serviceAccountName" . | quote }}
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (hasKey (.Values.affinity | default dict) "podAntiAffinity") }}
        # The scheduler ignores both spread constraints below on machines without a zone label.
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "ringcache.selector" . | fromYaml)) }}
          {{- if eq (.Values.hostAntiAffinity | default "preferred") "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            {{- toYaml (list $term) | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- toYaml (list (dict "weight" 100 "podAffinityTerm" $term)) | nindent 12 }}
          {{- end }}
        {{- end }}
      topologySpreadConstraints:
        {{- include "ringcache.spread" . | nindent 8 }}
      {{- if or $zoneLookup $initContainers }}
      initContainers:
        {{- if $zoneLookup }}
        - name: zone
          image: {{ .Values.zones.lookupImage | quote }}
          command:
            - sh
            - -ec
            - |
              zone=$(kubectl get node "$NODE_NAME" -o 'jsonpath={.metadata.labels.topology\.kubernetes\.io/zone}')
              echo "${zone:+zone $zone}" >/run/ringcache/zone.conf
          env:
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 128Mi}
          securityContext:
            {{- include "ringcache.containerSecurityContext" . | nindent 12 }}
          volumeMounts:
            - name: zone
              mountPath: /run/ringcache
            - name: api-token
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
        {{- end }}
        {{- with $initContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: ringcached
          {{- include "ringcache.containerSettings" . | nindent 10 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- include "ringcache.lifecycleEnv" . | nindent 12 }}
            - name: PEERS
              value: "$(peers)"
            {{- if include "ringcache.canScale" . }}
            {{- include "ringcache.scaleEnv" . | nindent 12 }}
            {{- end }}
            {{- if not (contains "name: RINGCACHED_READINESS" (include "ringcache.extraEnv" .)) }}
            # A pod is ready only after it has joined its peers and has its items.
            - name: RINGCACHED_READINESS
              value: strict
            {{- end }}
            - name: RINGCTL_SECRET
              value: /etc/ringcache/secret
            # The peer port, which ringctl needs if logins are required, may listen on the pod's
            # address alone. This name is in the pod's /etc/hosts, so probes do not depend on DNS.
            - name: RINGCTL_SERVER
              value: "$(POD_NAME){{ if $tls }}.{{ $nodes }}.{{ .Release.Namespace }}.svc.{{ include "ringcache.domain" . }}{{ end }}{{ if include "ringcache.isRedis" . }}:{{ include "ringcache.port" . }}{{ end }}"
            {{- if $tls }}
            - name: RINGCTL_CA
              value: /etc/ringcache/ca.crt
            - name: RINGCTL_CERT
              value: /etc/ringcache/tls.crt
            - name: RINGCTL_KEY
              value: /etc/ringcache/tls.key
            {{- end }}
            {{- if $password }}
            - name: RINGCTL_PASSWORD_FILE
              value: /etc/ringcache/password
            {{- end }}
            {{- if and $zones (not $zoneLookup) }}
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
            {{- if (.Values.announce).podIP }}
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            {{- end }}
            {{- with include "ringcache.extraEnv" . | fromYamlArray }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          envFrom:
            {{- with .Values.extraEnvVarsCM }}
            - configMapRef: {name: {{ . | quote }}}
            {{- end }}
            {{- with .Values.extraEnvVarsSecret }}
            - secretRef: {name: {{ . | quote }}}
            {{- end }}
            # The last one that exists sets peers. A rollback to a chart before 0.5.0 leaves only the first.
            - configMapRef: {name: {{ $nodes | quote }}, optional: true}
            - configMapRef: {name: {{ include "ringcache.peersName" . | quote }}, optional: true}
          # Lists stay on the command line, where extraArgs adds to them instead of replacing them.
          args:
            - "--node=$(POD_NAME)"
            - "--peers=$(PEERS)"
            # A pod that comes later has itself added to the cluster that runs.
            - "--join={{ $name }}-seed.{{ .Release.Namespace }}.svc:{{ include "ringcache.port" $ }},{{ $nodes }}.{{ .Release.Namespace }}.svc:{{ include "ringcache.port" $ }}"
            {{- if include "ringcache.oldImage" . }}
            {{- range splitList "\n" (include "ringcache.config" .) }}
            - "--{{ replace " " "=" . }}"
            {{- end }}
            {{- else }}
            - "--config=/etc/ringcache/ringcached.conf"
            {{- end }}
            {{- if and $zones (not $zoneLookup) }}
            - "--zone=$(ZONE)"
            {{- end }}
            {{- if .Values.metrics.enabled }}
            - "--http=*:9150"
            {{- end }}
            {{- if (.Values.announce).podIP }}
            - "--announce=$(POD_IP)"
            {{- else if and (.Values.announce).domain (include "ringcache.redisPorts" . | fromYaml) }}
            - "--announce=$(POD_NAME).{{ .Values.announce.domain }}"
            {{- end }}
            {{- $ceiling := (include "ringcache.memory" . | fromYaml).ceiling | int64 }}
            {{- if and $ceiling (not .Values.resources) }}
            - "--memory-ceiling={{ $ceiling }}"
            {{- end }}
            {{- with include "ringcache.journalRetain" . }}
            - "--journal-retain={{ . }}"
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ . | toJson }}
            {{- end }}
          ports:
            - name: {{ include "ringcache.portName" $ }}
              containerPort: {{ include "ringcache.port" $ }}
            - name: peers
              containerPort: {{ include "ringcache.peerPort" $ }}
            {{- range $portName, $port := include "ringcache.redisPorts" . | fromYaml }}
            - name: {{ $portName }}
              containerPort: {{ $port }}
            {{- end }}
            {{- if .Values.metrics.enabled }}
            - name: metrics
              containerPort: 9150
            {{- end }}
          {{- include "ringcache.probes" . | nindent 10 }}
          {{- include "ringcache.lifecycle" . | nindent 10 }}
          # There is no limit for the processor: a node that has to stand still at its limit loses its keys to others.
          resources:
            {{- if .Values.resources }}
            {{- toYaml .Values.resources | nindent 12 }}
            {{- else }}
            # The request covers a full node. The limit is its peak, with every budget used up at once.
            {{- $memory := include "ringcache.memoryMiB" . | int64 }}
            {{- $needed := include "ringcache.memory" . | fromYaml }}
            {{- $request := max (add $memory (div $memory 4) 256) $needed.steady }}
            requests:
              cpu: 500m
              memory: {{ $request }}Mi
              {{- if eq (include "ringcache.flashVolume" .) "emptyDir" }}
              ephemeral-storage: {{ include "ringcache.flashVolumeMiB" . }}Mi
              {{- end }}
            limits:
              memory: {{ max $request $needed.peak }}Mi
            {{- end }}
          volumeMounts:
            - name: secrets
              mountPath: /etc/ringcache
              readOnly: true
            - name: state
              mountPath: /var/lib/ringcached
            {{- if include "ringcache.hasOwnFlashVolume" . }}
            - name: flash
              mountPath: /var/cache/ringcached
            {{- end }}
            {{- if $zoneLookup }}
            - name: zone
              mountPath: /run/ringcache
              readOnly: true
            {{- end }}
            {{- if include "ringcache.canScale" . }}
            - {name: kubernetes, mountPath: /run/secrets/ringcache, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with include "ringcache.extraContainers" (list . .Values.extraContainers) | fromYamlArray }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: secrets
          projected:
            defaultMode: {{ include "ringcache.secretMode" . }}
            sources:
              - secret:
                  name: {{ .Values.clusterSecret | default $name | quote }}
                  items:
                    - key: secret
                      path: secret
              - downwardAPI:
                  items:
                    - path: ringcached.conf
                      fieldRef:
                        apiVersion: v1
                        fieldPath: metadata.annotations['ringcache/config']
                    - path: extra.conf
                      fieldRef:
                        apiVersion: v1
                        fieldPath: metadata.annotations['ringcache/extra-config']
              {{- if $password }}
              {{- include "ringcache.passwordSource" . | nindent 14 }}
              {{- end }}
              {{- range list .Values.passwords (.Values.users | default dict) }}
              {{- if .existingSecret }}
              - secret:
                  name: {{ .existingSecret | quote }}
                  items:
                    - key: {{ .key | default "users" | quote }}
                      path: users
              {{- end }}
              {{- end }}
              {{- if $tls }}
              - secret:
                  name: {{ include "ringcache.tlsSecret" . | quote }}
                  items:
                    {{- range list "tls.crt" "tls.key" "ca.crt" }}
                    - key: {{ . }}
                      path: {{ . }}
                    {{- end }}
              {{- end }}
              {{- include "ringcache.remoteSecrets" . }}
        {{- if $zoneLookup }}
        - name: zone
          emptyDir: {}
        - name: api-token
          projected:
            sources:
              - serviceAccountToken:
                  path: token
              - configMap:
                  name: kube-root-ca.crt
        {{- end }}
        {{- if include "ringcache.canScale" . }}
        {{- include "ringcache.scaleToken" . | nindent 8 }}
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - name: state
          emptyDir: {}
        {{- end }}
        {{- if include "ringcache.hasOwnFlashVolume" . }}
        {{- include "ringcache.ownFlashVolume" . | nindent 8 }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    # Kubernetes adds the first two fields, which a server-side sync of Argo CD would report as a difference.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ trimAll "-" . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "ringcache.quantity" .Values.persistence.size | quote }}
  {{- end }}
