{{- define "stele.name" -}}
{{- $name := contains "stele" .Release.Name | ternary .Release.Name (printf "%s-stele" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end }}

{{/* The headless Service. Node K is NAME-K in this domain. */}}
{{- define "stele.domain" -}}
{{ include "stele.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The addresses of the first voters. Takes a list of the root context and a port. */}}
{{- define "stele.voterAddresses" -}}
{{- $root := first . -}}
{{- range $i := until (min $root.Values.replicas $root.Values.voters | int) -}}
{{ if $i }},{{ end }}{{ include "stele.name" $root }}-{{ add1 $i }}.{{ include "stele.domain" $root }}:{{ last $ }}
{{- end -}}
{{- end }}

{{- define "stele.protocol" -}}
{{ if .Values.auth.secretName }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* These two take a list of the root context and a node id. */}}
{{- define "stele.externalHost" -}}
{{- $external := (first .).Values.external -}}
{{- $id := last . | toString -}}
{{ get $external.hosts $id | default $external.host | replace "{node.id}" $id }}
{{- end }}

{{- define "stele.externalPort" -}}
{{- $external := (first .).Values.external -}}
{{ eq $external.type "NodePort" | ternary (add $external.firstNodePort (last .) -1) (int $external.port) }}
{{- end }}

{{- define "stele.selector" -}}
app.kubernetes.io/name: stele
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end }}

{{- define "stele.labels" -}}
{{ include "stele.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- include "stele.commonLabels" . }}
{{- end }}

{{/* Values that chart 0.1 lacked may be absent, because `helm upgrade --reuse-values` does not add their defaults. */}}
{{- define "stele.commonLabels" -}}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Empty: the namespace's default account. */}}
{{- define "stele.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{ $account.name | default ($account.create | default false | ternary (include "stele.name" .) "") }}
{{- end }}
