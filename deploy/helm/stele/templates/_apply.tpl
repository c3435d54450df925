{{/* Values that are reused from an older chart lack all that this file reads. */}}
{{- define "stele.declares" -}}
{{ if or .Values.topics .Values.users .Values.acls }}true{{ end }}
{{- end }}

{{- define "stele.applyTimeout" -}}
{{ .Values.applyTimeoutSeconds | default 240 | int }}
{{- end }}

{{/* Takes an item of `users`. */}}
{{- define "stele.passwordPath" -}}
secrets/{{ .secretName }}/{{ .key | default "password" }}
{{- end }}

{{/* The running nodes speak another protocol until somebody deletes their pods, so the job could not reach them. */}}
{{- define "stele.awaitsRestart" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "stele.name" .) -}}
{{- $was := dig "metadata" "annotations" "stele/peer-address" "" $live -}}
{{ if and $was (ne $was (include "stele.peerAddress" .)) (eq .Values.updateStrategy "OnDelete") }}true{{ end }}
{{- end }}

{{/* The file of `stele apply`. */}}
{{- define "stele.applyFile" -}}
{{- $topics := list }}
{{- range .Values.topics }}
{{- $config := dict }}
{{- range include "stele.properties" (list "" (.config | default dict)) | splitList "\n" | compact }}
{{- $pair := splitn "=" 2 . }}
{{- $_ := set $config $pair._0 $pair._1 }}
{{- end }}
{{- $topics = append $topics (set (pick . "name" "partitions" "replicas") "config" $config) }}
{{- end }}
{{- $users := list }}
{{- range .Values.users }}
{{- $users = append $users (dict "name" .name "password_file" (print "/etc/stele/apply/" (include "stele.passwordPath" .))) }}
{{- end }}
{{- $acls := list }}
{{- range .Values.acls }}
{{- $acl := omit . "transactionalId" }}
{{- if hasKey . "transactionalId" }}
{{- $_ := set $acl "transactional_id" .transactionalId }}
{{- end }}
{{- $acls = append $acls $acl }}
{{- end }}
{{- dict "topics" $topics "users" $users "acls" $acls | toJson }}
{{- end }}

{{- define "stele.checkDeclared" -}}
{{- if and .Values.users (not .Values.auth.secretName) }}
{{- fail "users needs auth.secretName, which turns on SASL" }}
{{- end }}
{{- if and .Values.acls (not (and .Values.auth.secretName .Values.auth.acls)) }}
{{- fail "acls needs auth.secretName and auth.acls=true; otherwise no node would enforce them" }}
{{- end }}
{{- range $value, $items := pick .Values "topics" "users" }}
{{- $seen := dict }}
{{- range $items }}
{{- if hasKey $seen .name }}
{{- fail (printf "%s names %s twice" $value .name) }}
{{- end }}
{{- $_ := set $seen .name true }}
{{- end }}
{{- end }}
{{- range .Values.topics }}
{{- if gt (int .replicas) (int $.Values.replicas) }}
{{- fail (printf "topic %s cannot have %d replicas with replicas=%d" .name (int .replicas) (int $.Values.replicas)) }}
{{- end }}
{{- end }}
{{- end }}
