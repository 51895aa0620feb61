{{- define "numax.selector" -}}
app.kubernetes.io/name: numax
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "numax.labels" -}}
{{ include "numax.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- /* `--set` reads digits as an exact integer. A values file gives a float, in which 1.0 and 1.10 have lost their last digit. */}}
{{- define "numax.tag" -}}
{{- $tag := .Values.image.tag }}
{{- if kindIs "float64" $tag }}
{{- fail "image.tag was read as a number, which can change it; quote it in the values file, or pass --set-string image.tag=TAG" }}
{{- end }}
{{- ternary $tag (default .Chart.AppVersion $tag) (kindIs "int64" $tag) }}
{{- end }}

{{- /* The names of the pods that vote on claims, separated by commas. */}}
{{- define "numax.voters" -}}
{{- $replicas := int .Values.replicas }}
{{- $isDefault := kindIs "invalid" .Values.voters }}
{{- $running := include "numax.running" . | fromJson }}
{{- $previous := 0 }}
{{- range dig "spec" "template" "spec" "containers" list $running }}
{{- range .env }}{{ if and (eq .name "NX_VOTERS") .value }}{{ $previous = len (splitList "," .value) }}{{ end }}{{ end }}
{{- end }}
{{- /* A stopped cluster keeps its list, so that the check below still knows it at the next start. */}}
{{- $count := int (ternary (ternary $previous (min $replicas 3) (eq $replicas 0)) .Values.voters $isDefault) }}
{{- if and (gt $replicas 0) (gt $count $replicas) }}
{{- fail "voters is greater than replicas; every voter must be a pod" }}
{{- end }}
{{- /* A changed list takes effect only once a majority of the previous voters runs with it. */}}
{{- if and (gt $replicas 0) (gt $count 0) (not .Values.ignoreVoters) }}
{{- $help := "See \"Scale down\" in docs/guides/production.md. To skip this check, set ignoreVoters=true." }}
{{- if le $replicas (div $previous 2) }}
{{- fail (printf "replicas=%d keeps no majority of the %d voters, so claims would fail for good. Keep replicas, and first lower voters by one in each upgrade. %s" $replicas $previous $help) }}
{{- end }}
{{- $isRollingOut := ne (dig "status" "currentRevision" "" $running) (dig "status" "updateRevision" "" $running) }}
{{- if and $isRollingOut (lt $replicas (int (dig "spec" "replicas" 0 $running))) }}
{{- fail (printf "the last upgrade has not reached all pods, so a change of the voters may still need them. Wait for `kubectl rollout status statefulset %s` before you lower replicas. %s" .Release.Name $help) }}
{{- end }}
{{- if and .Release.IsInstall (include "numax.nextVolume" . | fromJson) }}
{{- fail (printf "the volume data-%s-%d belongs to an earlier install with more pods, which may be voters or hold the only copy of a write. Install with as many replicas as there are volumes. %s" .Release.Name $replicas $help) }}
{{- end }}
{{- if and .Release.IsUpgrade (not $running) $isDefault (eq $replicas 1) }}
{{- fail (printf "Helm cannot see the running voters, and a single pod is no majority of two or more. If only pod 0 votes, set voters=1. %s" $help) }}
{{- end }}
{{- end }}
{{- range $number := until $count }}{{ if $number }},{{ end }}{{ $.Release.Name }}-{{ $number }}{{ end }}
{{- end }}
