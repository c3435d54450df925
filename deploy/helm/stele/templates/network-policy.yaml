{{- $policy := .Values.networkPolicy | default dict }}
{{- if $policy.enabled }}
{{- $nodes := include "stele.selector" . | fromYaml }}
{{- $release := dict "podSelector" (dict "matchLabels" (omit $nodes "app.kubernetes.io/component")) }}
{{- $namespace := list (dict "podSelector" dict) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "stele.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "stele.labels" . | nindent 4 }}
spec:
  podSelector: {{ dict "matchLabels" $nodes | toJson }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9093}]
      from: [{podSelector: {{ dict "matchLabels" $nodes | toJson }}}]
    # `stele` in the pods and the chart's jobs are clients too.
    - ports: [{port: 9092}]
      from: {{ append ($policy.clients | default $namespace) $release | toJson }}
    - ports: [{port: 7837}]
      from: {{ $policy.http | default $namespace | toJson }}
    {{- if ne .Values.external.type "none" }}
    - ports: [{port: 9094}]
    {{- end }}
{{- end }}
