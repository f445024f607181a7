# A Secret, because wk.yaml can hold passwords.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-config
  labels: {{- include "wkim.labels" . | nindent 4 }}
{{- $config := deepCopy .Values.config }}
{{- if and ($config.clientApi).addr (not (hasKey ($config.clientApi | default dict) "onSockets")) }}
{{- $_ := set $config.clientApi "onSockets" true }}
{{- end }}
data:
  wk.yaml: {{ toYaml $config | b64enc | quote }}
{{- if not .Values.existingSecret }}
{{- $name := printf "%s-tokens" .Release.Name }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace $name }}
---
# Like the volumes, the tokens outlive upgrades and `helm uninstall`.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "wkim.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- range list "joinToken" "managerToken" }}
  {{ . }}: {{ dig "data" . (randAlphaNum 48 | b64enc) $installed | quote }}
  {{- end }}
{{- end }}
