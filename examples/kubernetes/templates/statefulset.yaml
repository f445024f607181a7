{{- include "wkim.validate" . }}
{{- $tokens := .Values.existingSecret | default (printf "%s-tokens" .Release.Name) }}
{{- $files := include "wkim.filesClaim" . }}
{{- /* --reuse-values from an older chart lacks the key. */}}
{{- $delay := ternary .Values.preStopSeconds 10 (hasKey .Values "preStopSeconds") | toString }}
{{- if not (regexMatch "^[0-9]+$" $delay) }}
{{- fail "preStopSeconds must be a whole number of seconds" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "wkim.labels" . | nindent 4 }}
  annotations:
    wkim/initial-nodes: {{ .Values.initialNodes | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-nodes
  # Readiness needs a majority, so the pods cannot start one after another.
  podManagementPolicy: Parallel
  # Gives a restarted node time to catch up before an update stops the next one.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "wkim.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "wkim.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ toYaml .Values.config | sha256sum | quote }}
        {{- range $key, $value := .Values.podAnnotations }}
        {{ $key }}: {{ $value | quote }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      # The variables of a service named wk-* would be read as settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add 60 (atoi $delay) }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      securityContext: {{ include "wkim.podSecurityContext" . }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ if .Values.requireZoneSpread }}DoNotSchedule{{ else }}ScheduleAnyway{{ end }}
          labelSelector:
            matchLabels: {{- include "wkim.labels" . | nindent 14 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "wkim.labels" . | nindent 20 }}
      {{- if .Values.zoneLookup }}
      serviceAccountName: {{ .Release.Name }}-zone
      # Only this container gets the token.
      initContainers:
        - name: zone
          image: {{ quote .Values.image }}
          command:
            - sh
            - -ec
            - |
              host=$KUBERNETES_SERVICE_HOST
              case $host in *:*) host="[$host]" ;; esac
              node=$(wget -nv -O - --no-proxy --timeout 10 --tries 3 --ca-certificate /run/zone/ca.crt \
                --header "Authorization: Bearer $(cat /run/zone/token)" \
                "https://$host:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$NODE_NAME?pretty=true")
              printf '%s\n' "$node" | sed -n 's|^ *"topology.kubernetes.io/zone": "\(.*\)",*$|\1|p' | head -n 1 >/tmp/zone
              [ -s /tmp/zone ] || { echo "node $NODE_NAME has no label topology.kubernetes.io/zone" >&2; exit 1; }
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: zone, mountPath: /run/zone, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      {{- end }}
      containers:
        - name: wkim
          image: {{ required "set image to the image that you built from pkgconfig/Dockerfile" .Values.image | quote }}
          command:
            - sh
            - -ec
            - |
              export WK_CLUSTER_NODEID=$((${POD_NAME##*-} + 1))
              export WK_CLUSTER_SERVERADDR="$POD_NAME.{{ include "wkim.domain" . }}:11110"
              if [ "$WK_CLUSTER_NODEID" -le {{ .Values.initialNodes }} ]; then
                export WK_CLUSTER_INITNODES="$INITIAL_NODES"
                {{- if eq (int .Values.initialNodes) 1 }}
                # After losing its volume, the only founder has to find the pods that joined it.
                export WK_CLUSTER_DISCOVERY_DNS="${WK_CLUSTER_DISCOVERY_DNS:-{{ include "wkim.domain" . }}:11110}"
                {{- end }}
              else
                export WK_CLUSTER_SEED="$INITIAL_NODES"
              fi
              {{- if .Values.zoneLookup }}
              ZONE=$(cat /tmp/zone)
              {{- end }}
              [ -z "$ZONE" ] || export WK_CLUSTER_ZONE="${WK_CLUSTER_ZONE:-$ZONE}"
              exec wkim-server --config /etc/wkim/wk.yaml
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: INITIAL_NODES
              value: {{ include "wkim.initialNodes" . | trim | quote }}
            - name: WK_ROOTDIR
              value: /var/lib/wkim/wukongim
            - name: WK_CLUSTER_JOINTOKEN
              valueFrom: {secretKeyRef: {name: {{ quote $tokens }}, key: joinToken}}
            - name: WK_MANAGERTOKEN
              valueFrom: {secretKeyRef: {name: {{ quote $tokens }}, key: managerToken}}
            {{- if $files }}
            - name: WK_FILES_DIR
              value: {{ include "wkim.filesDir" . }}
            {{- end }}
            {{- with (.Values.files).bucketSecret }}
            - name: WK_FILES_S3_ACCESSKEY
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: accessKey}}
            - name: WK_FILES_S3_SECRETKEY
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: secretKey}}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: api, containerPort: 5001}
            - {name: tcp, containerPort: 5100}
            - {name: websocket, containerPort: 5200}
            - {name: manager, containerPort: 5300}
            - {name: cluster, containerPort: 11110}
          # The node serves until the services and load balancers have stopped sending it traffic.
          lifecycle:
            preStop:
              exec: {command: [sleep, {{ quote $delay }}]}
          # /livez does not depend on the other nodes, so a lost majority causes no restarts.
          # It is also answered during a long start, such as one that converts tables.
          startupProbe:
            httpGet: {path: /livez, port: 5001}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 12
          livenessProbe:
            httpGet: {path: /livez, port: 5001}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: 5001}
            periodSeconds: 3
            timeoutSeconds: 3
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/wkim}
            - {name: config, mountPath: /etc/wkim, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if $files }}
            - {name: attachments, mountPath: {{ include "wkim.filesDir" . }}}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          secret: {secretName: {{ .Release.Name }}-config}
        - name: tmp
          emptyDir: {}
        {{- if .Values.zoneLookup }}
        - name: zone
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- with $files }}
        - name: attachments
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
