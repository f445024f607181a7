{{- if (.Values.restore).from }}
{{- $skip := ternary .Values.restore.skipSeq 1000000 (hasKey .Values.restore "skipSeq") | toJson | trimAll "\"" }}
{{- if not (regexMatch "^[0-9]{1,9}$" $skip) }}
{{- fail "restore.skipSeq must be a whole number below 1000000000" }}
{{- end }}
{{- $script := include "wkim.restoreScript" . }}
{{- $arguments := list (printf "/backups/%v" .Values.restore.from) "--online" "--skip-seq" $skip }}
{{- include "wkim.job" (dict "root" . "name" "restore" "files" (include "wkim.filesClaim" .) "command" (concat (list "sh" "-c" $script "restore") $arguments)) }}
{{- end }}
