{{- if (.Values.backup).schedule }}
{{- $claim := include "wkim.backupClaim" . }}
{{- $keep := .Values.backup.keep | toString }}
{{- if not (regexMatch "^[1-9][0-9]{0,5}$" $keep) }}
{{- fail "set backup.keep to the number of backups to keep, at least 1" }}
{{- end }}
{{- $deadline := ternary .Values.backup.deadlineSeconds 72000 (hasKey .Values.backup "deadlineSeconds") | toJson | trimAll "\"" }}
{{- if not (regexMatch "^[1-9][0-9]*$" $deadline) }}
{{- fail "backup.deadlineSeconds must be a whole number of seconds, at least 1" }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name | trunc 45 }}-backup
  labels: {{- include "wkim.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  {{- if (.Values.restore).from }}
  # A backup of the empty cluster would become the newest one.
  suspend: true
  {{- end }}
  jobTemplate:
    spec:
      backoffLimit: 2
      # Until a job ends, no later one starts.
      activeDeadlineSeconds: {{ $deadline }}
      {{- $command := list "sh" "-c" (include "wkim.backupScript" .) }}
      template: {{- include "wkim.jobPod" (dict "root" . "name" "backup" "command" $command) | nindent 8 }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.className }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ required "set backup.size or backup.existingClaim" .Values.backup.size | quote }}}
{{- if ne (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim | dig "status" "phase" "") "Bound" }}
---
# A WaitForFirstConsumer class binds the claim only for a pod, and `helm --wait` waits for that.
{{- include "wkim.job" (dict "root" . "name" "bind" "command" (list "test" "-w" "/backups")) }}
{{- end }}
{{- end }}
{{- end }}
