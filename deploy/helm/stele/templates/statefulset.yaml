{{- include "stele.checkValues" . }}
{{- include "stele.checkDeclared" . }}
{{- include "stele.checkChange" . }}
{{- include "stele.warnings" . | replace "\n" "\n# " }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "stele.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "stele.labels" . | nindent 4 }}
  annotations:
    # The next upgrade compares these with its own.
    stele/peer-address: {{ include "stele.peerAddress" . | quote }}
    stele/persistence: {{ toJson .Values.persistence | quote }}
    stele/pod-checksum: {{ include "stele.pod" . | sha256sum | quote }}
spec:
  serviceName: {{ include "stele.name" . }}
  replicas: {{ int .Values.replicas }}
  ordinals:
    start: 1
  # No node is ready before a majority of the voters runs, so they must start together.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy }}
  selector:
    matchLabels:
      {{- include "stele.selector" . | nindent 6 }}
  template:
    {{- include "stele.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
