apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "stele.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "stele.labels" . | nindent 4 }}
data:
  client.properties: |
    {{- include "stele.profile" . | nindent 4 }}
