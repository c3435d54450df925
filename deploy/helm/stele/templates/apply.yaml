{{- if include "stele.declares" . }}
{{- $name := include "stele.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-apply
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "stele.labels" . | nindent 4 }}
data:
  apply.json: {{ include "stele.applyFile" . | quote }}
{{- if not (include "stele.awaitsRestart" .) }}
---
# Applies the values `topics`, `users` and `acls`. A rollback does not run it, because partitions cannot be taken back.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-apply
  namespace: {{ .Release.Namespace | quote }}
  {{- with include "stele.commonLabels" . }}
  labels:
    {{- . | trim | nindent 4 }}
  {{- end }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ add (include "stele.applyTimeout" .) 300 }}
  ttlSecondsAfterFinished: 3600
  template:
    {{- include "stele.jobPod" (list . "apply") | nindent 4 }}
      {{- with include "stele.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      restartPolicy: Never
      containers:
        - name: apply
          {{- include "stele.containerBasics" . | nindent 10 }}
          command: {{ list "stele" "apply" "/etc/stele/apply/apply.json" "--nodes" (int .Values.replicas | toString) "--timeout" (include "stele.applyTimeout" .) | toJson }}
          env:
            - {name: STELE_PROFILE, value: /etc/stele/config/client.properties}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: "1", memory: 512Mi}
          volumeMounts:
            {{- include "stele.mounts" . | nindent 12 }}
            - {name: apply, mountPath: /etc/stele/apply, readOnly: true}
      volumes:
        {{- include "stele.volumes" . | nindent 8 }}
        - name: apply
          projected:
            defaultMode: 288 # 0440
            sources:
              - configMap: {name: {{ $name }}-apply}
              {{- /* Optional, so that the job names a missing Secret or key instead of never starting. */}}
              {{- $seen := dict }}
              {{- range .Values.users }}
              {{- $path := include "stele.passwordPath" . }}
              {{- if not (hasKey $seen $path) }}
              {{- $_ := set $seen $path true }}
              - secret: {{ dict "name" .secretName "optional" true "items" (list (dict "key" (base $path) "path" $path)) | toJson }}
              {{- end }}
              {{- end }}
{{- end }}
{{- end }}
