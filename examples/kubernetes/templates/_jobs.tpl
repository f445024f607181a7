{{- define "wkim.backupClaim" -}}
{{ (.Values.backup).existingClaim | default (printf "%s-backups" .Release.Name) }}
{{- end }}

{{- /* A stream stays on one node, so neither script can go through a service. */}}
{{- define "wkim.backupScript" -}}
for n in $(seq 0 {{ sub .Values.replicas 1 }}); do
  wkim-backup /backups {{ .Values.backup.keep }} --set "httpAddr={{ .Release.Name }}-$n.{{ include "wkim.domain" . }}:5001" && exit
done
{{- end }}

{{- define "wkim.restoreScript" -}}
for attempt in $(seq 60); do
  for n in $(seq 0 {{ sub .Values.initialNodes 1 }}); do
    wkim-server restore "$@" --set "httpAddr={{ .Release.Name }}-$n.{{ include "wkim.domain" . }}:5001"
    status=$?
    [ $status = 2 ] || exit $status # 2: that node does not answer yet
  done
  sleep 5
done
exit 2
{{- end }}

{{- /* A pod with the backup volume. Takes a dict of root, name and command, and optionally files, a claim to mount as files.dir. */}}
{{- define "wkim.jobPod" -}}
{{- with .root -}}
metadata:
  # Not the labels of the nodes, which the services and the disruption budget select.
  labels:
    app.kubernetes.io/name: wkim-{{ $.name }}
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
    - name: {{ $.name }}
      image: {{ quote .Values.image }}
      command: {{ toJson $.command }}
      env:
        - {name: WK_ROOTDIR, value: /tmp}
        - name: WK_MANAGERTOKEN
          valueFrom:
            secretKeyRef:
              name: {{ .Values.existingSecret | default (printf "%s-tokens" .Release.Name) | quote }}
              key: managerToken
        {{- if $.files }}
        - {name: WK_FILES_DIR, value: {{ include "wkim.filesDir" . }}}
        {{- end }}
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
        {{- if $.files }}
        - {name: attachments, mountPath: {{ include "wkim.filesDir" . }}}
        {{- end }}
  volumes:
    - name: backups
      persistentVolumeClaim: {claimName: {{ include "wkim.backupClaim" . | quote }}}
    - name: tmp
      emptyDir: {}
    {{- with $.files }}
    - name: attachments
      persistentVolumeClaim: {claimName: {{ quote . }}}
    {{- end }}
{{- end }}
{{- end }}

{{- /* Takes the same. A Job's pod is immutable, so another pod gets another name. */}}
{{- define "wkim.job" }}
{{- $pod := include "wkim.jobPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .root.Release.Name | trunc 45 }}-{{ .name }}-{{ sha256sum $pod | trunc 8 }}
  labels:
    app.kubernetes.io/name: wkim-{{ .name }}
    app.kubernetes.io/instance: {{ quote .root.Release.Name }}
spec:
  template: {{- nindent 4 $pod }}
{{- end }}
