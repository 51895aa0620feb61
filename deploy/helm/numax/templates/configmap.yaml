apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name | quote }}
  labels:
    {{- include "numax.labels" . | nindent 4 }}
data:
  numax.toml: {{ .Values.config | quote }}
