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
  {{- range $id := untilStep 1 (add1 .Values.replicas | int) 1 }}
  node-{{ $id }}.properties: |
    {{- include "stele.nodeSettings" (list $ $id) | nindent 4 }}
  {{- end }}
