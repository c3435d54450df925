{{/* The rules that values.schema.json cannot express. */}}
{{- define "stele.checkValues" -}}
{{- $name := include "stele.name" . }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,46}[a-z0-9])?$" $name) }}
{{- fail (printf "the name %q must begin with a letter, and have at most 48 lowercase letters, digits and dashes; set fullnameOverride" $name) }}
{{- end }}

{{- if and (eq (int .Values.voters) 1) (gt (int .Values.replicas) 1) }}
{{- fail "with voters=1, node 1 would form a second, empty cluster if it lost its volume; set voters=3, or replicas=1" }}
{{- end }}

{{- $given := include "stele.userSettings" . }}
{{- $owners := dict
      "node.id" "the pod's number" "broker.id" "the pod's number" "peers" "voters" "process.roles" "voters"
      "controller.quorum.voters" "voters" "controller.quorum.bootstrap.servers" "voters"
      "log.dirs" "persistence" "log.dir" "persistence" "listeners" "external" "advertised.listeners" "external"
      "listener.security.protocol.map" "tls and auth" "security.inter.broker.protocol" "tls and auth"
      "inter.broker.listener.name" "its listener PEER" "controller.listener.names" "its listener PEER"
      "http.ssl.enable" "tls" "sasl.credentials.file" "auth" }}
{{- if ne .Values.rack "none" }}
{{- $_ := set $owners "broker.rack" "rack, unless that is none" }}
{{- end }}
{{- range $setting, $owner := $owners }}
{{- if contains (printf "\n%s=" $setting) $given }}
{{- fail (printf "remove %s from config and nodeConfig: the chart sets it from %s" $setting $owner) }}
{{- end }}
{{- end }}
{{- with regexFind "(?m)^[^=\n]*\\.password=" $given }}
{{- fail (printf "%s would be stored in an annotation; pass it from a Secret, as a STELED_ variable in extraEnv" (trimSuffix "=" .)) }}
{{- end }}

{{- range $label := list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" "app.kubernetes.io/managed-by" "helm.sh/chart" }}
{{- if hasKey ($.Values.commonLabels | default dict) $label }}
{{- fail (printf "remove %s from commonLabels: the chart sets it" $label) }}
{{- end }}
{{- end }}

{{- if and (.Values.bucket).backup (not (.Values.bucket).url) }}
{{- fail "bucket.backup needs bucket.url" }}
{{- end }}

{{- with .Values.auth }}
{{- if and .secretName .acls (not (has .adminUser .superUsers)) }}
{{- fail (printf "add auth.adminUser (%s) to auth.superUsers" .adminUser) }}
{{- end }}
{{- end }}

{{- with .Values.oauth }}
{{- if and (or .jwksUrl .issuer .audiences .groupsClaim .caSecretName) (not (and .jwksUrl .issuer .audiences)) }}
{{- fail "OAuth needs oauth.jwksUrl, oauth.issuer and oauth.audiences" }}
{{- else if and .jwksUrl (not $.Values.auth.secretName) }}
{{- fail "OAuth needs auth.secretName, because the nodes log in to each other with a password" }}
{{- end }}
{{- end }}

{{- if ne .Values.external.type "none" }}
{{- if not (or .Values.auth.secretName .Values.external.allowAnonymous) }}
{{- fail "whoever reaches the external ports would have full control; set auth.secretName, or external.allowAnonymous=true" }}
{{- end }}
{{- $seen := dict }}
{{- range $id := untilStep 1 (add1 .Values.replicas | int) 1 }}
{{- $host := include "stele.externalHost" (list $ $id) }}
{{- if not $host }}
{{- fail (printf "node %d has no address for clients outside Kubernetes; set external.host or external.hosts" $id) }}
{{- else if and (eq $.Values.external.type "LoadBalancer") (hasKey $seen $host) }}
{{- fail (printf "each load balancer needs a host of its own, but several have %s; put {node.id} in external.host, or set external.hosts" $host) }}
{{- end }}
{{- $_ := set $seen $host true }}
{{- end }}
{{- end }}
{{- end }}

{{/* Refuses changes that the running cluster would not survive. `helm template` finds no objects, and skips this. */}}
{{- define "stele.checkChange" -}}
{{- $name := include "stele.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $live := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $next := add1 .Values.replicas }}
{{- if and (not $live) (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-%d" $name $next)) }}
{{- fail (printf "the volume claim data-%s-%d of node %d exists, and replicas=%d would leave that node out; raise replicas, or delete the claim if the node is decommissioned" $name $next $next (int .Values.replicas)) }}
{{- end }}

{{- if $live }}
{{- $was := $live.metadata.annotations | default dict }}
{{- if ne (get $was "stele/persistence") (toJson .Values.persistence) }}
{{- fail (printf "Kubernetes cannot change the volumes of a StatefulSet from %s; see \"Enlarging the volumes\" in docs/kubernetes.md" (get $was "stele/persistence")) }}
{{- end }}

{{- if and (eq .Values.updateStrategy "RollingUpdate") (gt (int $live.spec.replicas) 1) }}
{{- if ne (get $was "stele/peer-address") (include "stele.peerAddress" .) }}
{{- fail (printf "a restarted node would use %s and could not join the others at %s; set updateStrategy=OnDelete, then delete all pods at once" (include "stele.peerAddress" .) (get $was "stele/peer-address")) }}
{{- end }}

{{- /* A rolling update starts at the highest pod, and waits only for the pods that it has restarted. */}}
{{- if ne (get $was "stele/pod-checksum") (include "stele.pod" . | sha256sum) }}
{{- $unready := "" }}
{{- range $id := untilStep 1 (add1 (min $live.spec.replicas .Values.replicas) | int) 1 }}
{{- $pod := printf "%s-%d" $name $id }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $namespace $pod) }}
{{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True")) }}
{{- end }}
{{- if not $isReady }}
{{- $unready = $pod }}
{{- else if $unready }}
{{- fail (printf "%s is not ready, and this upgrade would restart %s meanwhile; wait for it, or set updateStrategy=OnDelete and delete %s first" $unready $pod $unready) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes the name of a value, a list of objects, and a regular expression for the keys that Kubernetes knows in them. */}}
{{- define "stele.unknownKeys" -}}
{{- range $object := index . 1 }}
{{- if kindIs "map" $object }}
{{- range $key := keys $object | sortAlpha }}
{{- if not (regexMatch (printf "^(%s)$" (index $ 2)) $key) }}
Warning: {{ index $ 0 }} has the unknown key {{ quote $key }}, which Kubernetes may ignore or refuse.
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "stele.unknownNames" -}}
{{- $known := .Files.Get "setting-names.txt" | splitList "\n" }}
{{- range $line := include "stele.userSettings" . | splitList "\n" | compact }}
{{- $setting := splitList "=" $line | first }}
{{- if not (or (has (regexReplaceAll "^listener\\.name\\..+?\\.(ssl\\.|sasl\\.|connections\\.max\\.reauth)" $setting "${1}") $known) (hasPrefix "confluent." $setting)) }}
Warning: there is no node setting {{ $setting }}; a node does not start with it unless its image is newer than this chart.
{{- end }}
{{- end }}
{{- $resources := .Values.resources | default dict }}
{{- $quantities := "cpu|memory|ephemeral-storage|hugepages-.+|.+/.+" }}
{{- $bothContexts := "appArmorProfile|runAsGroup|runAsNonRoot|runAsUser|seLinuxOptions|seccompProfile|windowsOptions" }}
{{- range list
      (list "resources" (list $resources) "requests|limits|claims")
      (list "resources.requests" (list $resources.requests) $quantities)
      (list "resources.limits" (list $resources.limits) $quantities)
      (list "podSecurityContext" (list .Values.podSecurityContext) (print $bothContexts "|fsGroup|fsGroupChangePolicy|seLinuxChangePolicy|supplementalGroups|supplementalGroupsPolicy|sysctls"))
      (list "securityContext" (list .Values.securityContext) (print $bothContexts "|allowPrivilegeEscalation|capabilities|privileged|procMount|readOnlyRootFilesystem"))
      (list "tolerations" .Values.tolerations "effect|key|operator|tolerationSeconds|value")
      (list "nodeAffinity" (list .Values.nodeAffinity) "(preferred|required)DuringSchedulingIgnoredDuringExecution")
      (list "extraEnv" .Values.extraEnv "name|value|valueFrom")
      (list "extraVolumeMounts" .Values.extraVolumeMounts "mountPath|mountPropagation|name|readOnly|recursiveReadOnly|subPath|subPathExpr") }}
{{- include "stele.unknownKeys" . }}
{{- end }}
{{- end }}

{{/* One a line. NOTES.txt prints them, and the StatefulSet has them as comments for those who only render the chart. */}}
{{- define "stele.warnings" -}}
{{- include "stele.unknownNames" . }}
{{- if and (include "stele.declares" .) (include "stele.awaitsRestart" .) }}
Warning: topics, users and acls were not applied, because the nodes change their protocol. Delete the pods, then upgrade again.
{{- end }}
{{- if eq (int .Values.replicas) 2 }}
Warning: two voters survive no failure, because the quorum needs both. Set replicas=3.
{{- end }}
{{- if not .Values.image.repository }}
Warning: without image.repository, each machine must already have the image stele:{{ .Values.image.tag }}. None is published.
{{- end }}
{{- if and (dig "jwksUrl" "" (.Values.oauth | default dict)) (not .Values.tls.secretName) }}
Warning: without tls.secretName, whoever can read the traffic can use the OAuth tokens in it.
{{- end }}
{{- with .Values.external }}
{{- if and (eq .type "NodePort") (eq (toString .trafficPolicy) "Local") .host (not (contains "{node.id}" .host)) }}
Warning: with external.trafficPolicy=Local, a node port works only on its pod's machine. Name each in external.hosts.
{{- end }}
{{- end }}
{{- end }}

{{- define "stele.peerAddress" -}}
{{ include "stele.protocol" . }}://{{ include "stele.domain" . }}
{{- end }}
