{{/* The plain password. The nodes and ringctl read it from /etc/ringcache/password. */}}

{{/* auth.password as text, or empty. */}}
{{- define "ringcache.password" -}}
{{- if not (kindIs "invalid" (.Values.auth).password) }}{{ include "ringcache.string" .Values.auth.password }}{{ end -}}
{{- end }}

{{/* The name of its Secret, or empty. */}}
{{- define "ringcache.passwordSecret" -}}
{{- if (.Values.auth).existingSecret -}}
{{- .Values.auth.existingSecret -}}
{{- else if include "ringcache.password" . -}}
{{- include "ringcache.name" . }}-password
{{- end -}}
{{- end }}

{{- define "ringcache.passwordKey" -}}
{{- (.Values.auth).existingSecretPasswordKey | default "password" -}}
{{- end }}

{{/* A source of a projected volume. */}}
{{- define "ringcache.passwordSource" -}}
- secret:
    name: {{ include "ringcache.passwordSecret" . | quote }}
    items:
      - key: {{ include "ringcache.passwordKey" . | quote }}
        path: password
{{- end }}

{{- define "ringcache.checkAuth" -}}
{{- $auth := .Values.auth | default dict -}}
{{- $hasUsers := or (.Values.users).existingSecret .Values.passwords.existingSecret -}}
{{- if and (.Values.users).existingSecret .Values.passwords.existingSecret -}}
{{- fail "set only one of users.existingSecret and passwords.existingSecret" -}}
{{- else if not (include "ringcache.passwordSecret" .) -}}
{{- if and $auth.enabled (not $hasUsers) }}{{ fail "auth.enabled requires auth.existingSecret or auth.password" }}{{ end -}}
{{- else if eq (toString $auth.enabled) "false" -}}
{{- fail "auth.enabled=false conflicts with auth.existingSecret and auth.password; remove it, or remove the password" -}}
{{- else if or $hasUsers (and $auth.existingSecret (include "ringcache.password" .)) -}}
{{- fail "set only one of auth.existingSecret, auth.password, users.existingSecret and passwords.existingSecret" -}}
{{- else if regexMatch "^v?0\\.[1-4]($|[^0-9])" (include "ringcache.tag" .) -}}
{{- fail (printf "auth requires image.tag 0.5.0 or later, not %s; use users.existingSecret" (include "ringcache.tag" .)) -}}
{{- else if gt (len (include "ringcache.password" .)) 255 -}}
{{- fail "auth.password is longer than 255 bytes" -}}
{{- else if kindIs "float64" $auth.password -}}
{{- /* YAML reads 012345 as 5349. But --reuse-values turns the digits of an earlier --set into such a number too. */ -}}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace (include "ringcache.passwordSecret" .)).data | default dict -}}
{{- if ne (get $stored (include "ringcache.passwordKey" .) | b64dec) (include "ringcache.password" .) -}}
{{- fail "auth.password is a number, which YAML may have changed; put the password in quotes" -}}
{{- end -}}
{{- else if $auth.existingSecret -}}
{{- $data := (lookup "v1" "Secret" .Release.Namespace $auth.existingSecret).data | default dict -}}
{{- $key := include "ringcache.passwordKey" . -}}
{{- if and $data (not (hasKey $data $key)) -}}
{{- fail (printf "the Secret %s has no key %s; set auth.existingSecretPasswordKey to one of: %s" $auth.existingSecret $key (keys $data | sortAlpha | join ", ")) -}}
{{- end -}}
{{- end -}}
{{- end }}
