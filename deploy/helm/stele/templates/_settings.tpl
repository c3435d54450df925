{{/* Lines of a properties file from a map. Takes a list of a prefix and the map. Nested maps, which `--set a.b=1`
creates, become dotted names. */}}
{{- define "stele.properties" -}}
{{- range $key, $value := last . }}
{{- $name := print (first $) $key }}
{{- if kindIs "map" $value }}
{{- include "stele.properties" (list (print $name ".") $value) }}
{{- else if kindIs "slice" $value }}
{{- fail (printf "the setting %s is a list; write it as one string with commas" $name) }}
{{- else if and (kindIs "float64" $value) (eq (floor $value) $value) }}
{{ $name }}={{ include "stele.integer" (list $name $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{ $name }}={{ toString $value | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- end }}
{{- end }}
{{- end }}

{{/* Helm reads a number of a values file as a float, which is exact up to 2^53. Above that, it is taken only if it is
Kafka's "never" or ends in zeros. Takes a list of the setting's name and the number. */}}
{{- define "stele.integer" -}}
{{- $value := last . -}}
{{- $size := maxf $value (subf 0 $value) -}}
{{- if eq $value (float64 "9223372036854775807") -}}
9223372036854775807
{{- else if or (lt $size (float64 "9007199254740992")) (and (lt $size 9.2e18) (hasSuffix "0000" (int64 $value | toString))) -}}
{{ int64 $value }}
{{- else -}}
{{- fail (printf "Helm would round the number of %s; put it in quotes" (first .)) -}}
{{- end -}}
{{- end }}

{{/* Values that are reused from an older chart have no `oauth`, or only the keys that were given. */}}
{{- define "stele.oauthSettings" -}}
{{- $oauth := .Values.oauth | default dict }}
{{- if $oauth.jwksUrl }}
sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,{{ if .Values.tls.secretName }}PLAIN,{{ end }}OAUTHBEARER
{{- include "stele.properties" (list "sasl.oauthbearer." (dict
      "jwks.endpoint.url" $oauth.jwksUrl
      "jwks.endpoint.ca.location" (empty $oauth.caSecretName | ternary nil "/etc/stele/oauth/ca.crt")
      "expected.issuer" $oauth.issuer
      "expected.audience" (join "," $oauth.audiences)
      "sub.claim.name" $oauth.userClaim
      "groups.claim.name" ($oauth.groupsClaim | default nil))) }}
{{- end }}
{{- end }}

{{/* The chart's settings that are the same on every node, followed by `config`. A later line wins. */}}
{{- define "stele.commonSettings" -}}
{{- $protocol := include "stele.protocol" . -}}
peers={{ include "stele.voterAddresses" (list . 9093) }}
inter.broker.listener.name=PEER
http.listener=0.0.0.0:7837
listener.security.protocol.map=CLIENT:{{ $protocol }},PEER:{{ $protocol }}
{{- if ne .Values.external.type "none" }},EXTERNAL:{{ $protocol }}{{ end }}
{{- if .Values.tls.secretName }}
ssl.keystore.location=/etc/stele/tls/tls.crt
ssl.key.location=/etc/stele/tls/tls.key
ssl.truststore.location=/etc/stele/tls/ca.crt
http.ssl.enable=true
listener.name.http.ssl.client.auth=none
{{- if not .Values.auth.secretName }}
listener.name.peer.ssl.client.auth=required
{{- end }}
{{- end }}
{{- if .Values.auth.secretName }}
sasl.credentials.file=/etc/stele/auth/credentials
{{- if .Values.auth.acls }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:{{ join ";User:" .Values.auth.superUsers }}
{{- end }}
{{- end }}
{{- include "stele.oauthSettings" . }}
{{- range $key := list "url" "endpoint" "region" }}
{{- with dig $key "" ($.Values.bucket | default dict) }}
remote.storage.{{ $key }}={{ . }}
{{- end }}
{{- end }}
{{- if (.Values.bucket).backup }}
remote.backup.enable=true
{{- end }}
controlled.shutdown.max.wait.ms={{ mul .Values.terminationGracePeriodSeconds 500 }}
{{- include "stele.properties" (list "" (.Values.config | default dict)) }}
{{- end }}

{{/* The settings of one node, which it reads after the common ones. Takes a list of the root context and the node's id. */}}
{{- define "stele.nodeSettings" -}}
{{- $root := first . -}}
{{- $host := printf "%s-%d.%s" (include "stele.name" $root) (last .) (include "stele.domain" $root) -}}
node.id={{ last . }}
advertised.listeners=CLIENT://{{ $host }}:9092,PEER://{{ $host }}:9093
{{- if ne $root.Values.external.type "none" -}}
,EXTERNAL://{{ include "stele.externalHost" . }}:{{ include "stele.externalPort" . }}
{{- end }}
{{- include "stele.properties" (list "" (get $root.Values.nodeConfig (last . | toString) | default dict)) }}
{{- end }}

{{/* The settings that the user gave, for any node. */}}
{{- define "stele.userSettings" -}}
{{- range prepend (values .Values.nodeConfig) .Values.config }}
{{- include "stele.properties" (list "" (. | default dict)) }}
{{- end }}
{{- end }}

{{/* The profile of `stele` in the pods. */}}
{{- define "stele.profile" -}}
bootstrap.servers={{ include "stele.voterAddresses" (list . 9092) }}
security.protocol={{ include "stele.protocol" . }}
{{- if .Values.tls.secretName }}
ssl.ca.location=/etc/stele/tls/ca.crt
ssl.certificate.location=/etc/stele/tls/tls.crt
ssl.key.location=/etc/stele/tls/tls.key
{{- end }}
{{- if .Values.auth.secretName }}
sasl.username={{ .Values.auth.adminUser }}
sasl.password.file=/etc/stele/auth/password
{{- end }}
{{- end }}
