{{- if (.Values.backup).enabled }}
{{- include "ringcache.checkBackup" . }}
{{- /* The defaults are repeated here for `helm upgrade --reuse-values` from an earlier chart. */}}
{{- $backup := .Values.backup }}
{{- $name := include "ringcache.backupName" . }}
{{- $tls := (.Values.tls).enabled }}
{{- $certSecret := include "ringcache.backupCertSecret" . }}
{{- $password := include "ringcache.passwordSecret" . }}
{{- $hasSecrets := or $tls $password $backup.loginSecret }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- include "ringcache.metadata" (list .) | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | default "0 3 * * *" | quote }}
  {{- with $backup.timeZone }}
  timeZone: {{ . | quote }}
  {{- end }}
  {{- if not (int .Values.nodes) }}
  suspend: true
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      {{- include "ringcache.metadata" (list .) | nindent 6 }}
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int ($backup.timeoutSeconds | default 43200) }}
      template:
        metadata:
          labels:
            {{- include "ringcache.podLabels" (list . $backup.podLabels (include "ringcache.backupSelector" . | fromYaml)) | nindent 12 }}
          {{- with include "ringcache.mergedStrings" (list (include "ringcache.inMesh" . | fromYaml) $backup.podAnnotations) | fromYaml }}
          annotations:
            {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          restartPolicy: Never
          {{- /* Otherwise kubelet would make all earlier backups readable for the group. */}}
          {{- $policy := dict "securityContext" (dict "fsGroupChangePolicy" "OnRootMismatch") }}
          {{- mergeOverwrite $policy (include "ringcache.podSettings" . | fromYaml) | toYaml | nindent 10 }}
          containers:
            - name: backup
              {{- include "ringcache.containerSettings" . | nindent 14 }}
              command: ["ringctl"]
              args:
                - "backup"
                # Releases that share a volume must not prune each other's backups.
                - "/backups/{{ include "ringcache.name" . }}"
                - "--keep={{ include "ringcache.string" ($backup.keep | default 7) }}"
                {{- if ne (toString $backup.zstd) "false" }}
                - "--zstd"
                {{- end }}
                {{- if $backup.consistent }}
                - "--consistent"
                {{- end }}
                {{- range $backup.extraArgs }}
                - {{ . | toJson }}
                {{- end }}
              env:
                - name: RINGCTL_SERVER
                  value: {{ include "ringcache.backupServers" . | quote }}
                {{- if $backup.loginSecret }}
                - name: RINGCTL_USER
                  value: /etc/ringcache/login
                {{- else if $password }}
                - name: RINGCTL_PASSWORD_FILE
                  value: /etc/ringcache/password
                {{- end }}
                {{- if $tls }}
                - name: RINGCTL_CA
                  value: /etc/ringcache/ca.crt
                {{- end }}
                {{- if $certSecret }}
                - name: RINGCTL_CERT
                  value: /etc/ringcache/tls.crt
                - name: RINGCTL_KEY
                  value: /etc/ringcache/tls.key
                {{- end }}
              resources:
                {{- $backup.resources | default (dict "requests" (dict "cpu" "250m" "memory" "128Mi")) | toYaml | nindent 16 }}
              volumeMounts:
                - name: backups
                  mountPath: /backups
                - name: tmp
                  mountPath: /tmp
                {{- if $hasSecrets }}
                - name: secrets
                  mountPath: /etc/ringcache
                  readOnly: true
                {{- end }}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ $backup.existingClaim | default $name | quote }}
            - name: tmp
              emptyDir: {}
            {{- if $hasSecrets }}
            - name: secrets
              projected:
                defaultMode: {{ include "ringcache.secretMode" . }}
                sources:
                  {{- if $password }}
                  {{- include "ringcache.passwordSource" . | nindent 18 }}
                  {{- end }}
                  {{- with $backup.loginSecret }}
                  - secret:
                      name: {{ . | quote }}
                      items:
                        - {key: login, path: login}
                  {{- end }}
                  {{- if $tls }}
                  - secret:
                      name: {{ include "ringcache.tlsSecret" . | quote }}
                      items:
                        - {key: ca.crt, path: ca.crt}
                  {{- end }}
                  {{- with $certSecret }}
                  - secret:
                      name: {{ . | quote }}
                      items:
                        - {key: tls.crt, path: tls.crt}
                        - {key: tls.key, path: tls.key}
                  {{- end }}
            {{- end }}
{{- if not $backup.existingClaim }}
{{- /* Otherwise an object that has left the manifests, and is not pruned, keeps Argo CD OutOfSync. */}}
{{- $leftover := dict "argocd.argoproj.io/compare-options" "IgnoreExtraneous" }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- /* The backups outlive the release. */}}
  {{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" "kustomize.toolkit.fluxcd.io/prune" "disabled" }}
  {{- include "ringcache.metadata" (list . $keep $leftover) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $backup.storageClass }}
  storageClassName: {{ trimAll "-" . | quote }}
  {{- end }}
  resources:
    requests:
      storage: {{ include "ringcache.quantity" ($backup.size | default "16Gi") | quote }}
{{- if ne (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $name | dig "status" "phase" "") "Bound" }}
{{- $pod := include "ringcache.bindingPod" . }}
---
# Many storage classes bind a claim only for a pod, and Helm, Flux and Argo CD wait for that. This is no
# hook: Helm would run it too early or too late, and Argo CD in every sync. A TTL would count as drift.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job's pod is immutable, so another pod needs another name.
  name: "{{ trunc 49 (include "ringcache.name" .) }}-bind-{{ sha256sum $pod | trunc 8 }}"
  namespace: {{ .Release.Namespace | quote }}
  {{- /* The claim's health is what counts. */}}
  {{- include "ringcache.metadata" (list . $leftover (dict "argocd.argoproj.io/ignore-healthcheck" "true")) | nindent 2 }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
