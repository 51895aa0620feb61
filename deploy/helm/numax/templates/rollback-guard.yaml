{{- /*
`helm rollback` renders no templates, so the checks in _helpers.tpl cannot stop it from deleting voters. It does run the hooks
of the old revision first.

A release holds one marker for each number of pods that is too small for a majority of its voters. Its hook creates the marker
for its own number of pods. If the running release holds that marker, Kubernetes refuses the hook, and the rollback ends before
it changes a pod. Unlike a Job, this needs no image with kubectl and no permissions.
*/}}
{{- $voters := include "numax.voters" . | splitList "," | compact }}
{{- range $pods := untilStep 1 (add1 (div (len $voters) 2) | int) 1 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-voters-need-more-replicas-than-{{ $pods }}
  labels:
    {{- include "numax.labels" $ | nindent 4 }}
# Server-side apply would otherwise let the hook overwrite the marker.
immutable: true
data:
  role: marker
{{- end }}
{{- if gt (int .Values.replicas) 0 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-voters-need-more-replicas-than-{{ .Values.replicas }}
  annotations:
    helm.sh/hook: pre-rollback
    # The default policy would delete the marker first.
    helm.sh/hook-delete-policy: hook-succeeded
data:
  role: hook
{{- end }}
