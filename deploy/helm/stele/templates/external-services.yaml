{{- $external := .Values.external }}
{{- if ne $external.type "none" }}
{{- range $id := untilStep 1 (add1 .Values.replicas | int) 1 }}
{{- $pod := printf "%s-%d" (include "stele.name" $) $id }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "stele.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations: {{ toJson . | replace "{node.id}" (toString $id) }}
  {{- end }}
spec:
  type: {{ $external.type }}
  externalTrafficPolicy: {{ $external.trafficPolicy | default "Cluster" }}
  # A node can lead some partitions while it catches up on others.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: external
      port: {{ int $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ include "stele.externalPort" (list $ $id) }}
      {{- end }}
  {{- if and (eq $external.type "LoadBalancer") $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson $external.sourceRanges }}
  {{- end }}
{{- end }}
{{- end }}
