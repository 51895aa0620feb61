{{- /* `helm upgrade --reuse-values` from an older chart has no `releases`. */ -}}
{{- $releases := .Values.releases | default dict -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name | quote }}
  labels:
    {{- include "numax.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "numax.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "numax.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ .Values.config | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The timeout applies to each of the three steps of a shutdown. The rest covers the preStop hook.
      terminationGracePeriodSeconds: {{ add (mul .Values.shutdownTimeoutSeconds 3) 15 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: numax
          image: "{{ required "set image.repository to an image built from the Dockerfile; see docs/guides/production.md" .Values.image.repository }}:{{ include "numax.tag" . }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            - --config=/etc/numax/config/numax.toml
            - --cluster={{ .Release.Name }}
            - --node-name=$(POD_NAME)
            - --listen=0.0.0.0:9000
            - --advertise=$(POD_IP):9000
            - --discovery=dns-srv
            - --discovery-name=_peers._udp.{{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}.
            - --tls-ca=/etc/numax/certificates/ca.crt
            - --tls-cert=/etc/numax/certificates/$(POD_NAME).crt
            - --tls-key=/etc/numax/node.key
            - --http=0.0.0.0:8080
            - --observability-listen=0.0.0.0:9100
            - --shutdown-timeout={{ .Values.shutdownTimeoutSeconds }}s
            {{- if .Values.api.tokenSecret }}
            - --api-listen=127.0.0.1:9102
            - --api-token-file=/etc/numax/api/token
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - {name: NX_DATASTORE_PATH, value: /data/store}
            - {name: XDG_CACHE_HOME, value: /data/cache}
            {{- /* A variable, because an image of an older release would refuse the flag. */}}
            {{- with include "numax.voters" . }}
            - {name: NX_VOTERS, value: {{ quote . }}}
            {{- end }}
            {{- with $releases.trustedKeys }}
            - {name: NX_TRUSTED_KEYS, value: {{ join "," . | quote }}}
            {{- end }}
            {{- if $releases.variablesSecret }}
            - {name: NX_SECRETS_DIR, value: /etc/numax/variables}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          envFrom: {{ toJson .Values.envFrom }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: peers, containerPort: 9000, protocol: UDP}
            - {name: peers-tcp, containerPort: 9000}
            - {name: metrics, containerPort: 9100}
          # Allows ten minutes for recovering the log after a crash.
          startupProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /health, port: metrics}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            # Keeps serving while the Service stops sending requests here.
            preStop:
              sleep: {seconds: 5}
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/numax/config, readOnly: true}
            - {name: certificates, mountPath: /etc/numax/certificates, readOnly: true}
            - {name: keys, mountPath: /etc/numax/node.key, subPathExpr: $(POD_NAME).key, readOnly: true}
            {{- if .Values.api.tokenSecret }}
            - {name: api, mountPath: /etc/numax/api, readOnly: true}
            {{- end }}
            {{- if $releases.variablesSecret }}
            # No subPath, because Kubernetes does not update such a mount.
            - {name: variables, mountPath: /etc/numax/variables, readOnly: true}
            {{- end }}
            {{- with .Values.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: config
          configMap:
            name: {{ .Release.Name | quote }}
        - name: certificates
          secret:
            secretName: {{ required "set tls.certificatesSecret to a Secret with ca.crt and each pod's certificate; see docs/guides/production.md" .Values.tls.certificatesSecret | quote }}
        - name: keys
          secret:
            secretName: {{ required "set tls.keysSecret to a Secret with each pod's private key; see docs/guides/production.md" .Values.tls.keysSecret | quote }}
            defaultMode: 0440
        {{- with .Values.api.tokenSecret }}
        - name: api
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
        {{- end }}
        {{- with $releases.variablesSecret }}
        - name: variables
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "numax.selector" . | nindent 14 }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ required "set storage.size, such as 10Gi: each node keeps its data on a persistent volume" .Values.storage.size }}
