apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
  labels:
    {{- include "numax.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A node needs its peers to catch up and become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "numax.selector" . | nindent 4 }}
  ports:
    - {name: peers, port: 9000, protocol: UDP}
    - {name: peers-tcp, port: 9000, protocol: TCP}
    - {name: metrics, port: 9100, protocol: TCP}
