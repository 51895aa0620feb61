{{- /* The release's StatefulSet in the cluster, as JSON. It is {} before the install, and for `helm template`. */}}
{{- define "numax.running" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | default dict | toJson }}
{{- end }}

{{- /* The volume claim of the first pod beyond `replicas`, as JSON. It is {} if there is none. */}}
{{- define "numax.nextVolume" -}}
{{- lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-%d" .Release.Name (int .Values.replicas)) | default dict | toJson }}
{{- end }}
