{{- define "numax.selector" -}}
app.kubernetes.io/name: numax
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "numax.labels" -}}
{{ include "numax.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}
