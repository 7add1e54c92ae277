{{/* How kubelet reaches the HTTP port: HTTP, HTTPS, or empty if it cannot. It has no certificate. */}}
{{- define "ringcache.probeScheme" -}}
{{- $args := .Values.extraArgs | default list -}}
{{- if not .Values.metrics.enabled -}}
{{- else if and (.Values.tls).enabled (.Values.tls).requireClientCertificate -}}
{{- else if regexMatch "ssl_verify_mode=[23]" (join " " $args) -}}
{{- else if regexMatch "(?im)^[^#\\n]*ssl[-_]verify[-_]mode\\W+[23]" (.Values.config | default "") -}}
{{- else if or (.Values.tls).enabled (has "-Z" $args) (has "--enable-ssl" $args) -}}
HTTPS
{{- else -}}
HTTP
{{- end -}}
{{- end }}

{{/* Not empty if an option turns TLS on, and ringctl has no CA for it. */}}
{{- define "ringcache.hasOwnTLS" -}}
{{- $hasCA := or (.Values.tls).enabled (contains "name: RINGCTL_CA" (include "ringcache.extraEnv" .)) -}}
{{- if not $hasCA }}{{ include "ringcache.isOn" (list (include "ringcache.options" .) "enable-ssl" "Z") }}{{ end -}}
{{- end }}

{{/* Not empty if ringctl may be unable to ask a healthy node: in an older image, or with TLS in extraArgs. */}}
{{- define "ringcache.probeMayFail" -}}
{{- if or (include "ringcache.hasOwnTLS" .) (include "ringcache.lacksPrepareStop" .) }}true{{ end -}}
{{- end }}

{{/*
`ringctl status --check` is no probe: it fails on every pod while any one is down.
A restart after a failed probe runs preStop too, and must not wait for the pod's whole grace period.
*/}}
{{- define "ringcache.defaultProbes" -}}
{{- $scheme := include "ringcache.probeScheme" . -}}
startupProbe:
  {{- if .Values.persistence.items }}
  # The port is open while the journal is loading, so this waits for a reply. An error
  # counts, and so does the close of a port that expects TLS.
  exec:
    command:
      - "bash"
      - "-c"
      - "exec 3<>/dev/tcp/127.0.0.1/{{ include "ringcache.port" $ }} && echo version >&3 && { read -t 1 -n 1 <&3; [ $? -le 128 ]; }"
  timeoutSeconds: 5
  periodSeconds: 2
  {{- $bytes := include "ringcache.bytes" (list (include "ringcache.options" .) "memory-limit" "m") | int64 }}
  {{- $seconds := .Values.persistence.loadTimeoutSeconds | default (max 900 (div (mul 10 $bytes) 1073741824)) }}
  failureThreshold: {{ div (add1 (int $seconds)) 2 }}
  {{- else }}
  tcpSocket:
    port: {{ include "ringcache.portName" $ }}
  periodSeconds: 1
  failureThreshold: 120
  {{- end }}
  terminationGracePeriodSeconds: 30
readinessProbe:
  {{- if $scheme }}
  httpGet:
    path: /readyz
    port: metrics
    scheme: {{ $scheme }}
  {{- else if and (include "ringcache.passwordSecret" .) (not (include "ringcache.probeMayFail" .)) }}
  # A node keeps its password if the Secret is damaged, so the probe must not depend on that file.
  exec:
    command: ["sh", "-c", "RINGCTL_PASSWORD_FILE= exec ringctl ready"]
  {{- else if not (include "ringcache.probeMayFail" .) }}
  exec:
    command:
      - "ringctl"
      - "--secret=/etc/ringcache/secret"
      - "ready"
  {{- else }}
  # Status 8 means "not ready". If ringctl cannot ask, the pod is ready unless its port is closed.
  exec:
    command:
      - "bash"
      - "-c"
      - "ringctl -S /etc/ringcache/secret -t 2000 ready; [ $? != 8 ] && : </dev/tcp/127.0.0.1/{{ include "ringcache.port" $ }}"
  {{- end }}
  timeoutSeconds: 5
  periodSeconds: 3
  failureThreshold: 5
livenessProbe:
  {{- if $scheme }}
  httpGet:
    path: /healthz
    port: metrics
    scheme: {{ $scheme }}
  {{- else }}
  tcpSocket:
    port: {{ include "ringcache.portName" $ }}
  {{- end }}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
  terminationGracePeriodSeconds: 30
{{- end }}

{{/* The probes of a node's container. A handler in the values replaces that of the chart. */}}
{{- define "ringcache.probes" -}}
{{- $probes := dict -}}
{{- range $name, $default := include "ringcache.defaultProbes" . | fromYaml -}}
{{- $given := get $.Values $name | default dict -}}
{{- $custom := get $.Values (print "custom" (title $name)) -}}
{{- if or $given.exec $given.httpGet $given.tcpSocket $given.grpc -}}
{{- $default = omit $default "exec" "httpGet" "tcpSocket" -}}
{{- end -}}
{{- if $custom -}}
{{- $_ := set $probes $name (include "ringcache.overlay" (list (pick $default "terminationGracePeriodSeconds") $custom) | fromYaml) -}}
{{- else if ne (toString $given.enabled) "false" -}}
{{- $_ := set $probes $name (include "ringcache.overlay" (list $default (omit $given "enabled")) | fromYaml) -}}
{{- end -}}
{{- end -}}
{{- with $probes }}{{ toYaml . }}{{ end -}}
{{- end }}
