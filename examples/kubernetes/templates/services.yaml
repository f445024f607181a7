apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "wkim.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A node becomes ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: {{- include "wkim.labels" . | nindent 4 }}
  ports:
    - {name: cluster, port: 11110}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-clients
  labels: {{- include "wkim.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "wkim.servingPods" . | nindent 4 }}
  ports:
    - {name: tcp, port: 5100}
    - {name: websocket, port: 5200}
    {{- with (.Values.config.clientApi).addr }}
    - {name: client-api, port: {{ splitList ":" . | last }}}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-api
  labels: {{- include "wkim.labels" . | nindent 4 }}
spec:
  selector: {{- include "wkim.servingPods" . | nindent 4 }}
  ports:
    - {name: api, port: 5001}
    - {name: manager, port: 5300}
