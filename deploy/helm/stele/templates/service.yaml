apiVersion: v1
kind: Service
metadata:
  name: {{ include "stele.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "stele.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A pod is not ready while it catches up, but the other nodes and the clients must reach it.
  publishNotReadyAddresses: true
  selector:
    {{- include "stele.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 9092, targetPort: client}
    - {name: peer, port: 9093, targetPort: peer}
    - {name: http, port: 7837, targetPort: http}
