{{/* What the nodes and the jobs share: of the pod, of its container, and the volumes. */}}
{{- define "stele.podBasics" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The start of a job's pod, up to its own part of `spec`. Takes the root and the job's component. */}}
{{- define "stele.jobPod" -}}
{{- $labels := set (include "stele.selector" (first .) | fromYaml) "app.kubernetes.io/component" (last .) -}}
{{- with first . -}}
metadata:
  labels: {{ merge $labels .Values.podLabels (.Values.commonLabels | default dict) | toJson }}
  {{- with merge dict (.Values.jobPodAnnotations | default dict) (.Values.podAnnotations | default dict) }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- include "stele.podBasics" . | nindent 2 }}
  {{- with .Values.nodeAffinity }}
  affinity:
    nodeAffinity: {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "stele.containerBasics" -}}
{{- with .Values.image -}}
image: {{ printf "%s:%s%s" (.repository | default "stele") .tag (empty .digest | ternary "" (print "@" .digest)) | quote }}
imagePullPolicy: {{ .pullPolicy | default (empty .repository | ternary "Never" "IfNotPresent") }}
{{- end }}
securityContext: {{ toJson .Values.securityContext }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* Whole directories are mounted, because the kubelet does not update a subPath when a certificate is renewed. */}}
{{- define "stele.mounts" -}}
- {name: config, mountPath: /etc/stele/config, readOnly: true}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/stele/tls, readOnly: true}
{{- end }}
{{- if .Values.auth.secretName }}
- {name: auth, mountPath: /etc/stele/auth, readOnly: true}
{{- end }}
{{- end }}

{{/* With `items`, a pod's events name a key that the Secret lacks. */}}
{{- define "stele.volumes" -}}
- name: config
  configMap:
    name: {{ include "stele.name" . }}
{{- with .Values.tls.secretName }}
- name: tls
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
    items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]
{{- end }}
{{- with .Values.auth.secretName }}
- name: auth
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
    items: [{key: credentials, path: credentials}, {key: password, path: password}]
{{- end }}
{{- end }}

{{/* A node's pod. The settings are annotations, so a pod keeps its own until it is replaced. They are written for 16
nodes at a time, so that adding a node restarts no other. */}}
{{- define "stele.pod" -}}
{{- $scheme := .Values.tls.secretName | empty | ternary "HTTP" "HTTPS" -}}
{{- $isExternal := ne .Values.external.type "none" -}}
{{- $oauthCa := dig "caSecretName" "" (.Values.oauth | default dict) -}}
{{- $resources := .Values.resources | default dict -}}
{{- /* Without a CPU limit, a node would start a thread for every CPU of the machine, up to 8. */ -}}
{{- $cpuRequest := dig "requests" "cpu" "" $resources | default "" | toString -}}
{{- $isSmall := lt (trimSuffix "m" $cpuRequest | float64) (hasSuffix "m" $cpuRequest | ternary 8000.0 8.0) -}}
{{- $threadsFromRequest := and $cpuRequest $isSmall (not (dig "limits" "cpu" "" $resources))
      (not (contains "\nnum.network.threads=" (include "stele.userSettings" .))) -}}
{{- $annotations := dict "stele/common.properties" (include "stele.commonSettings" . | printf "%s\n") -}}
{{- range $i := until (div (add .Values.replicas 15) 16 | mul 16 | int) -}}
{{- $_ := set $annotations (printf "stele/node-%d.properties" (add1 $i))
      (include "stele.nodeSettings" (list $ (add1 $i)) | printf "%s\n") -}}
{{- end -}}
{{- $files := keys $annotations | sortAlpha -}}
{{- if .Values.metrics.annotations -}}
{{- $_ := merge $annotations
      (dict "prometheus.io/scrape" "true" "prometheus.io/port" "7837" "prometheus.io/scheme" (lower $scheme)) -}}
{{- end -}}
metadata:
  labels: {{ merge (include "stele.selector" . | fromYaml) .Values.podLabels (.Values.commonLabels | default dict) | toJson }}
  annotations: {{ merge $annotations .Values.podAnnotations | toJson }}
spec:
  {{- include "stele.podBasics" . | nindent 2 }}
  terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
  {{- with include "stele.serviceAccount" . }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- $nodes := dict "matchLabels" (include "stele.selector" . | fromYaml) }}
  {{- if ne .Values.spread.zones "none" }}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
      labelSelector: {{ toJson $nodes }}
  {{- end }}
  {{- if or .Values.nodeAffinity (ne .Values.spread.hosts "none") }}
  affinity:
    {{- with .Values.nodeAffinity }}
    nodeAffinity: {{ toJson . }}
    {{- end }}
    {{- $sameHost := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $nodes | toJson }}
    {{- if eq .Values.spread.hosts "required" }}
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{{ $sameHost }}]
    {{- else if eq .Values.spread.hosts "preferred" }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $sameHost }}}]
    {{- end }}
  {{- end }}
  containers:
    - name: stele
      {{- include "stele.containerBasics" . | nindent 6 }}
      command: [steled]
      # Options win over the image's variables.
      args:
        - --config
        - /etc/stele/settings/common.properties
        - --config
        - /etc/stele/settings/node-$(NODE_ID).properties
        - --data
        - /var/lib/stele
        - --set
        - listeners=CLIENT://:9092,PEER://:9093{{ if $isExternal }},EXTERNAL://:9094{{ end }}
      env:
        - name: NODE_ID
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
        - name: STELE_PROFILE
          value: /etc/stele/config/client.properties
        {{- if eq .Values.rack "zone" }}
        - name: STELED_BROKER_RACK
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
        {{- else if eq .Values.rack "host" }}
        - name: STELED_BROKER_RACK
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        {{- end }}
        {{- if $threadsFromRequest }}
        - name: STELED_NUM_NETWORK_THREADS
          valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: "1"}}
        {{- end }}
        {{- if (.Values.bucket).secretName }}
        - name: AWS_SHARED_CREDENTIALS_FILE
          value: /etc/stele/bucket/credentials
        {{- end }}
        {{- range .Values.extraEnv }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - {name: client, containerPort: 9092}
        - {name: peer, containerPort: 9093}
        {{- if $isExternal }}
        - {name: external, containerPort: 9094}
        {{- end }}
        - {name: http, containerPort: 7837}
      # /healthz also responds during a long recovery and without a quorum, so there is no startup probe.
      livenessProbe:
        httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz/isr, port: http, scheme: {{ $scheme }}}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 2
        # In place of minReadySeconds, which disruption budgets ignore, as do older versions with parallel pods.
        successThreshold: {{ div .Values.settleSeconds 2 | add1 }}
      resources: {{ toJson $resources }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/stele}
        - {name: settings, mountPath: /etc/stele/settings, readOnly: true}
        {{- include "stele.mounts" . | nindent 8 }}
        {{- if $oauthCa }}
        - {name: oauth, mountPath: /etc/stele/oauth, readOnly: true}
        {{- end }}
        {{- if (.Values.bucket).secretName }}
        - {name: bucket, mountPath: /etc/stele/bucket, readOnly: true}
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - name: settings
      downwardAPI:
        items:
          {{- range $files }}
          - {path: {{ base . }}, fieldRef: {fieldPath: "metadata.annotations['{{ . }}']"}}
          {{- end }}
    {{- include "stele.volumes" . | nindent 4 }}
    {{- with $oauthCa }}
    - name: oauth
      secret:
        secretName: {{ quote . }}
        items: [{key: ca.crt, path: ca.crt}]
    {{- end }}
    {{- with (.Values.bucket).secretName }}
    - name: bucket
      secret:
        secretName: {{ quote . }}
        defaultMode: 288 # 0440
        items: [{key: credentials, path: credentials}]
    {{- end }}
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
