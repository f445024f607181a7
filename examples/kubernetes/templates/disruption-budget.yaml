apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "wkim.labels" . | nindent 4 }}
spec:
  # A slot with three replicas can lose one, however large the cluster is.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "wkim.labels" . | nindent 6 }}
