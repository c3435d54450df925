{{- if .Values.removalCheck.denyKubectlScale }}
{{- $policy := printf "%s.%s.scale" (include "stele.name" .) .Release.Namespace }}
# Helm updates the StatefulSet itself, while `kubectl scale` and autoscalers use this subresource.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels:
    {{- include "stele.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets/scale]
        resourceNames: [{{ include "stele.name" . }}]
  validations:
    # Zero stops the whole cluster, and the field is then absent.
    - expression: "object.spec.?replicas.orValue(0) in [0, {{ int .Values.replicas }}]"
      message: change the number of nodes with the chart's value replicas, which checks that no replica is dropped
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels:
    {{- include "stele.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
