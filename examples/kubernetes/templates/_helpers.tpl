{{- define "wkim.labels" -}}
app.kubernetes.io/name: wkim
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "wkim.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "wkim.initialNodes" -}}
{{- range $i := until (int .Values.initialNodes) }} {{ add1 $i }}@{{ $.Release.Name }}-{{ $i }}.{{ include "wkim.domain" $ }}{{ end }}
{{- end }}

{{- define "wkim.validate" -}}
{{- $initial := int .Values.initialNodes }}
{{- if or (lt $initial 1) (lt (int .Values.replicas) $initial) (gt (int .Values.replicas) 128) }}
{{- fail "replicas must be between initialNodes and 128, and initialNodes at least 1" }}
{{- end }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "metadata" "annotations" "wkim/initial-nodes" $initial }}
{{- if ne (int $installed) $initial }}
{{- fail (printf "initialNodes must stay %v: change replicas to add nodes" $installed) }}
{{- end }}
{{- $api := lookup "v1" "Service" .Release.Namespace (printf "%s-api" .Release.Name) }}
{{- if and (.Values.restore).from $api (not (dig "spec" "selector" "wkim/closed" "" $api)) }}
{{- fail "restore.from needs a new installation: see Restore on Kubernetes in docs/operations/kubernetes.md" }}
{{- end }}
{{- end }}

{{- /* Empty if the attachments have no volume. --reuse-values from an older chart lacks `files`. */}}
{{- define "wkim.filesClaim" -}}
{{- if (.Values.files).existingClaim }}{{ .Values.files.existingClaim }}
{{- else if (.Values.files).size }}{{ .Release.Name }}-files
{{- end }}
{{- end }}

{{- define "wkim.filesDir" -}}
/srv/wkim-files
{{- end }}

{{- /* Matches no pod during a restore, which one early write would make the cluster refuse. */}}
{{- define "wkim.servingPods" -}}
{{ include "wkim.labels" . }}
{{- if (.Values.restore).from }}
wkim/closed: restore
{{- end }}
{{- end }}

{{- define "wkim.podSecurityContext" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.assignedUid }}
{{- $_ := merge $context (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) }}
{{- end }}
{{- range $key, $value := .Values.podSecurityContext }}
{{- $_ := set $context $key $value }}
{{- end }}
{{- toJson $context }}
{{- end }}
