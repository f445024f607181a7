{{- /* wk.yaml takes a key both nested and with dots. */}}
{{- $config := .Values.config }}
{{- $bucket := or (($config.files).s3).publicUrl (get $config "files.s3.publicUrl") }}
{{- if include "wkim.filesClaim" . }}
{{- if or $bucket .Values.files.bucketSecret }}
{{- fail "attachments are either on a volume (files.size, files.existingClaim) or in a bucket: set only one" }}
{{- end }}
{{- if or ($config.files).dir (get $config "files.dir") }}
{{- fail "remove config.files.dir: the chart sets it to the volume of `files`" }}
{{- end }}
{{- if not ($config.clientApi).addr }}
{{- fail "attachments on a volume are served by the client API: set config.clientApi.addr=0.0.0.0:5400" }}
{{- end }}
{{- if not .Values.files.existingClaim }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "wkim.filesClaim" . }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteMany]
  {{- with .Values.files.className }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ quote .Values.files.size }}}
{{- end }}
{{- else if (.Values.files).className }}
{{- fail "files.className needs files.size" }}
{{- end }}
