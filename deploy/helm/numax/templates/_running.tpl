{{- /* The release's StatefulSet in the cluster, as JSON. It is {} before the install, and for `helm template`. */}}
{{- define "numax.running" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | default dict | toJson }}
{{- end }}
