{{- if (.Values.backup).schedule }}
{{- $claim := .Values.backup.existingClaim | default (printf "%s-backups" .Release.Name) }}
{{- $keep := .Values.backup.keep | toString }}
{{- if not (regexMatch "^[1-9][0-9]{0,5}$" $keep) }}
{{- fail "set backup.keep to the number of backups to keep, at least 1" }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name | trunc 45 }}-backup
  labels: {{- include "wkim.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata:
          # Not the labels of the nodes, which the services and the disruption budget select.
          labels:
            app.kubernetes.io/name: wkim-backup
            app.kubernetes.io/instance: {{ quote .Release.Name }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
          nodeSelector: {{ toJson .Values.nodeSelector }}
          tolerations: {{ toJson .Values.tolerations }}
          securityContext: {{ include "wkim.podSecurityContext" . }}
          containers:
            - name: backup
              image: {{ quote .Values.image }}
              command:
                - sh
                - -c
                - |
                  # A stream stays on one node, so it cannot go through a service.
                  for n in $(seq 0 {{ sub .Values.replicas 1 }}); do
                    wkim-backup /backups {{ $keep }} --set "httpAddr={{ .Release.Name }}-$n.{{ include "wkim.domain" . }}:5001" && exit
                  done
              env:
                - {name: WK_ROOTDIR, value: /tmp}
                - name: WK_MANAGERTOKEN
                  valueFrom:
                    secretKeyRef:
                      name: {{ .Values.existingSecret | default (printf "%s-tokens" .Release.Name) | quote }}
                      key: managerToken
              resources:
                requests: {cpu: 100m, memory: 64Mi}
                limits: {memory: 256Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: tmp, mountPath: /tmp}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ quote $claim }}}
            - name: tmp
              emptyDir: {}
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
{{- end }}
{{- end }}
