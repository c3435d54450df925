#!/usr/bin/env bash
# Stands in for Kafka's command-line tools in health checks and set-up scripts. It is installed under each tool's name,
# and runs the stele command that does the same. An option that it cannot translate is refused.
set -euo pipefail
tool=$(basename "$0" .sh)
refuse() { echo "$tool: $*" >&2 && exit 2; }

case $tool in
kafka-topics)
    instead="stele topic" actions=(--create --list --describe --delete --alter)
    known=(--topic --partitions --replication-factor --config --if-not-exists --if-exists --exclude-internal
        --under-replicated-partitions --unavailable-partitions)
    ;;
kafka-console-producer) instead="stele produce" actions=() known=(--topic --property --reader-property) ;;
kafka-console-consumer)
    instead="stele consume" actions=()
    known=(--topic --property --formatter-property --from-beginning --max-messages --group --partition)
    ;;
kafka-broker-api-versions) instead="stele cluster status" actions=() known=() ;;
kafka-cluster) instead="stele cluster status" actions=(cluster-id) known=() ;;
kafka-metadata-quorum) instead="stele quorum" actions=(describe) known=(--status --replication) ;;
kafka-storage)
    case "$*" in
    random-uuid) head -c 16 /dev/urandom | base64 | tr '+/' 'A_' | tr -d = ;;
    format*--add-scram*) refuse "--add-scram is not supported; put the first users into sasl.credentials.file" ;;
    format*) echo "Stele needs no formatting." ;;
    *) refuse "only format and random-uuid are supported" ;;
    esac
    exit
    ;;
kafka-server-start)
    [ $# = 1 ] || refuse "give only the properties file; set other values with KAFKA_ variables"
    exec steled --kafka-image --config "$1"
    ;;
kafka-configs) refuse "this image has no Java tools; use stele config, stele user or stele quota" ;;
kafka-consumer-groups) refuse "this image has no Java tools; use stele group" ;;
kafka-acls) refuse "this image has no Java tools; use stele acl" ;;
*) refuse "this image has no Java tools; see stele --help" ;;
esac

action='' topic='' separator=$'\t' has_keys='' internal=(--internal) from=(--from latest) options=()
connection=(-X request.timeout.ms=60000) # as long as Kafka's tools wait for a broker that is still starting
while [ $# -gt 0 ]; do
    [[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
    option=$1
    shift
    if [[ " ${actions[*]} " == *" $option "* ]]; then
        action=${option#--}
        continue
    fi
    [[ " ${known[*]} --bootstrap-server --broker-list --bootstrap-controller -b --command-config " == *" $option "* ]] ||
        refuse "$option is not supported in this image; see $instead --help"
    case $option in
    --status | --replication) continue ;;
    --exclude-internal) internal=() && continue ;;
    --from-beginning) from=(--from earliest) && continue ;;
    --if-* | --*-partitions) options+=("$option") && continue ;;
    esac
    [ $# -gt 0 ] || refuse "$option needs a value"
    case $option:$1 in
    --bootstrap-*:* | --broker-list:* | -b:*) connection+=(--bootstrap "$(sed -E 's|[A-Za-z0-9_-]+://||g' <<<"$1")") ;;
    --command-config:*) connection+=(--profile "$(realpath "$1")") ;;
    --topic:*) topic=$1 ;;
    --*property:parse.key=true | --*property:print.key=true) has_keys=1 ;;
    --*property:key.separator=*) separator=${1#*=} ;;
    --*property:*) refuse "the property ${1%%=*} is not supported in this image; see $instead --help" ;;
    *) options+=("$option" "$1") ;;
    esac
    shift
done
[ ${#actions[@]} = 0 ] || [ -n "$action" ] || refuse "name one of: ${actions[*]}"
[ -z "$has_keys" ] || options+=(--key-separator "${separator//\\/\\\\}")
case $tool:$action in
*:create | *:delete | *:alter | kafka-console-*) [ -n "$topic" ] || refuse "--topic is missing" ;;
esac

case $tool:$action in
kafka-topics:list)
    stele topic list "${internal[@]}" "${connection[@]}" |
        topic=$topic awk 'NR > 1 && (ENVIRON["topic"] == "" || $1 ~ "^(" ENVIRON["topic"] ")$") {print $1}'
    ;;
kafka-topics:describe) exec stele topic describe ${topic:+"$topic"} "${internal[@]}" "${options[@]}" "${connection[@]}" ;;
kafka-topics:*) exec stele topic "$action" "$topic" "${options[@]}" "${connection[@]}" ;;
kafka-console-producer:) exec stele produce "$topic" "${options[@]}" "${connection[@]}" -X allow.auto.create.topics=true ;;
kafka-console-consumer:) exec stele consume "$topic" "${from[@]}" "${options[@]}" "${connection[@]}" -X allow.auto.create.topics=true ;;
kafka-metadata-quorum:*) exec stele quorum status "${connection[@]}" ;;
*) exec stele cluster status "${connection[@]}" ;;
esac
