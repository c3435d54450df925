{{- $name := include "stele.name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $shrinks := gt (dig "spec" "replicas" 0 $live | int) (int .Values.replicas) }}
# Fails the upgrade if a node above `replicas` has replicas or a vote. A rollback runs the hooks as they were rendered
# for its revision, so every revision has this one. Other upgrades skip it, because they may be what repairs a cluster.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-removal-check
  namespace: {{ .Release.Namespace | quote }}
  {{- with include "stele.commonLabels" . }}
  labels:
    {{- . | trim | nindent 4 }}
  {{- end }}
  annotations:
    helm.sh/hook: pre-rollback{{ if or $shrinks .Values.removalCheck.always }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    {{- include "stele.jobPod" (list . "removal-check") | nindent 4 }}
      {{- /* An account that the chart creates may not exist yet when this hook runs. */}}
      {{- if and (include "stele.serviceAccount" .) (not (dig "create" false (.Values.serviceAccount | default dict))) }}
      serviceAccountName: {{ include "stele.serviceAccount" . | quote }}
      {{- end }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "stele.containerBasics" . | nindent 10 }}
          command: [stele, node, check-drained, --above, "{{ int .Values.replicas }}"]
          env:
            - {name: STELE_PROFILE, value: /etc/stele/config/client.properties}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: "1", memory: 512Mi}
          volumeMounts:
            {{- include "stele.mounts" . | nindent 12 }}
      volumes:
        {{- include "stele.volumes" . | nindent 8 }}
