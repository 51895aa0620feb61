{{- /*
The release's StatefulSet in the cluster, as JSON. It is {} before the install, and for `helm template`.
While the StatefulSet is deleted to enlarge the volumes, the first pod stands for its template.
*/}}
{{- define "numax.running" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | default dict }}
{{- if and .Release.IsUpgrade (not $set) }}
{{- with lookup "v1" "Pod" .Release.Namespace (printf "%s-0" .Release.Name) }}
{{- $set = dict "spec" (dict "template" .) }}
{{- end }}
{{- end }}
{{- toJson $set }}
{{- end }}

{{- /* The volume claim of the first pod beyond `replicas`, as JSON. It is {} if there is none. */}}
{{- define "numax.nextVolume" -}}
{{- lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-%d" .Release.Name (int .Values.replicas)) | default dict | toJson }}
{{- end }}
