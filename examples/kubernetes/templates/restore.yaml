{{- if (.Values.restore).from }}
{{- $script := include "wkim.restoreScript" . }}
{{- $arguments := list (printf "/backups/%v" .Values.restore.from) "--online" }}
{{- if not (kindIs "invalid" .Values.restore.skipSeq) }}
{{- $skip := .Values.restore.skipSeq | toJson | trimAll "\"" }}
{{- if not (regexMatch "^[0-9]{1,9}$" $skip) }}
{{- fail "restore.skipSeq must be a whole number below 1000000000" }}
{{- end }}
{{- $arguments = concat $arguments (list "--skip-seq" $skip) }}
{{- end }}
{{- include "wkim.job" (dict "root" . "name" "restore" "files" (include "wkim.filesClaim" .) "command" (concat (list "sh" "-c" $script "restore") $arguments)) }}
{{- end }}
