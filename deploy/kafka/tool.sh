#!/usr/bin/env bash
# Stands in for Kafka's client tools in health checks and set-up scripts. It is installed under each tool's name, and
# runs the stele command that does the same. An option that it cannot translate is refused.
set -euo pipefail
tool=$(basename "$0" .sh)
refuse() { echo "$tool: $*" >&2 && exit 2; }

actions=() known=() properties=()
case $tool in
kafka-topics)
    instead="stele topic" actions=(--create --list --describe --delete --alter)
    known=(--topic --partitions --replication-factor --config --if-not-exists --if-exists --exclude-internal
        --under-replicated-partitions --unavailable-partitions)
    ;;
kafka-console-producer)
    instead="stele produce" properties=(parse.key key.separator)
    known=(--topic --property --reader-property --producer.config)
    ;;
kafka-console-consumer)
    instead="stele consume" properties=(print.{timestamp,partition,offset,key,value} key.separator null.literal)
    known=(--topic --property --formatter-property --from-beginning --max-messages --timeout-ms --group --partition
        --offset --isolation-level --consumer.config)
    ;;
kafka-get-offsets)
    instead="stele topic offsets"
    known=(--topic --partitions --topic-partitions --time --exclude-internal-topics)
    ;;
kafka-broker-api-versions) instead="stele cluster status" ;;
kafka-cluster) instead="stele cluster status" actions=(cluster-id) ;;
kafka-metadata-quorum) instead="stele quorum" actions=(describe) known=(--status --replication) ;;
*) refuse "this image has no Java tools; see stele --help" ;;
esac

print_help() {
    echo "$tool stands in for Kafka's tool, and runs '$instead'. It accepts:"
    printf '  %s\n' "${actions[@]}" --bootstrap-server --command-config "${known[@]}" --help --version
    [ ${#properties[@]} = 0 ] || echo "Properties: ${properties[*]}"
}

is_on() { [ "${given[$1]:-${2:-false}}" = true ]; } # PROPERTY [DEFAULT]

take_property() { # NAME=VALUE
    local name=${1%%=*} value=${1#*=}
    [[ $1 = *=* && " ${properties[*]} " == *" $name "* ]] ||
        refuse "the property $name is not supported in this image; see $instead --help"
    [[ $name = key.separator || $name = null.literal ]] || value=${value,,}
    given[$name]=$value
}

consume() {
    local from=latest format='' field fields=() between=${separator//%/%%}
    [ -z "${given[--from-beginning]:-}" ] || from=earliest
    if [ -n "${given[--offset]:-}" ]; then
        [[ -n ${given[--partition]:-} && $from = latest ]] || refuse "--offset needs --partition, and no --from-beginning"
        from=${given[--offset],,}
        [[ $from =~ ^([0-9]+|earliest|latest)$ ]] || refuse "--offset must be earliest, latest or an offset"
    fi
    if is_on print.timestamp; then
        # A topic that is missing, or whose configs are hidden, is taken to have the default.
        field=$(stele config describe --topic "$topic" message.timestamp.type "${connection[@]}" 2>/dev/null |
            awk '$1 == "message.timestamp.type" {print $2}') || true
        fields+=("${field:-CreateTime}:%T")
    fi
    ! is_on print.partition || fields+=(Partition:%p)
    ! is_on print.offset || fields+=(Offset:%o)
    ! is_on print.key || fields+=(%k)
    ! is_on print.value true || fields+=(%s)
    for field in "${fields[@]}"; do format+=${format:+$between}$field; done
    exec stele consume "$topic" --from "$from" --format "$format\\n" --null-text "${given[null.literal]-null}" "${options[@]}" \
        ${given[--partition]:+--partition "${given[--partition]}"} \
        ${given[--timeout-ms]:+--idle-timeout "${given[--timeout-ms]}"} "${connection[@]}" -X allow.auto.create.topics=true
}

list_topics() { # PATTERN, which must match the whole name; empty: all
    stele topic list "${internal[@]}" "${connection[@]}" |
        pattern=$1 awk 'NR > 1 && (ENVIRON["pattern"] == "" || $1 ~ "^(" ENVIRON["pattern"] ")$") {print $1}'
}

# print_offsets TIME TOPICS PARTITIONS: the partitions are numbers and ranges such as 1-3, 2- and -4, which exclude
# their end. As in Kafka, a partition without a record at or after the time is left out.
print_offsets() {
    local names name
    [[ $3 =~ ^[0-9,-]*$ ]] || refuse "'$3' names no partitions: write them as 0,2 or 1-3"
    names=$(list_topics "$2")
    [ -n "$names" ] || { echo "$tool: no topic matches '$2'" >&2 && exit 1; }
    for name in $names; do
        stele topic offsets "$name" "$1" "${connection[@]}" | awk -v topic="$name" -v wanted="$3" '
            function is_wanted(p, i, count, items, ends) {
                count = split(wanted, items, ",")
                for (i = 1; i <= count; i++)
                    if (split(items[i], ends, "-") == 1 ? p == ends[1] + 0 : p >= ends[1] + 0 && (ends[2] == "" || p < ends[2] + 0))
                        return 1
                return count == 0
            }
            $1 ~ /^[0-9]+$/ && $2 ~ /^[0-9]+$/ && is_wanted($1 + 0) {print topic ":" $1 ":" $2}'
    done
}

get_offsets() {
    local time=${given[--time]:-latest} item items
    case $time in
    -1 | latest) time=end ;;
    -2 | earliest) time=beginning ;;
    *[!0-9]*) refuse "--time $time is not supported in this image; give latest, earliest or milliseconds since 1970" ;;
    *) time=@$time ;;
    esac
    if [ -z "${given[--topic-partitions]:-}" ]; then
        print_offsets "$time" "$topic" "${given[--partitions]:-}"
        return
    fi
    [ -z "$topic${given[--partitions]:-}" ] || refuse "--topic-partitions cannot be used with --topic or --partitions"
    IFS=, read -r -a items <<<"${given[--topic-partitions]}"
    for item in "${items[@]}"; do
        [[ $item = *:* ]] || item+=:
        print_offsets "$time" "${item%%:*}" "${item#*:}"
    done | sort -t: -k1,1 -k2,2n | uniq
}

declare -A given=() # the options and properties that this script itself acts on
action='' internal=(--internal) options=()
connection=(-X request.timeout.ms=60000) # as long as Kafka's tools wait for a broker that is still starting
while [ $# -gt 0 ]; do
    [[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
    option=$1
    shift
    [[ $option != --help && $option != -h ]] || { print_help && exit; }
    [ "$option" != --version ] || exec stele --version
    if [[ " ${actions[*]} " == *" $option "* ]]; then
        action=${option#--}
        continue
    fi
    [[ " ${known[*]} --bootstrap-server --broker-list --bootstrap-controller -b --command-config " == *" $option "* ]] ||
        refuse "$option is not supported in this image; see $instead --help"
    case $option in
    --status | --replication) continue ;;
    --exclude-internal*) internal=() && continue ;;
    --from-beginning) given[$option]=true && continue ;;
    --if-* | --un*-partitions) options+=("$option") && continue ;;
    esac
    [ $# -gt 0 ] || refuse "$option needs a value"
    case $tool:$option in
    *:--bootstrap-* | *:--broker-list | *:-b) connection+=(--bootstrap "$1") ;;
    *:--command-config | *.config) connection+=(--profile "$(realpath "$1")") ;;
    *property) take_property "$1" ;;
    *:--topic | *:--partition | *:--offset | *:--timeout-ms | kafka-get-offsets:*)
        [ "${given[$option]:-$1}" = "$1" ] || refuse "$option may be given only once"
        given[$option]=$1
        ;;
    *) options+=("$option" "$1") ;;
    esac
    shift
done
[ ${#actions[@]} = 0 ] || [ -n "$action" ] || refuse "name one of: ${actions[*]}"
topic=${given[--topic]:-} separator=${given[key.separator]-$'\t'}
separator=${separator//\\/\\\\}
case $tool:$action in
*:create | *:delete | *:alter | kafka-console-*) [ -n "$topic" ] || refuse "--topic is missing" ;;
esac

case $tool:$action in
kafka-topics:list) list_topics "$topic" ;;
kafka-topics:describe) exec stele topic describe ${topic:+"$topic"} "${internal[@]}" "${options[@]}" "${connection[@]}" ;;
kafka-topics:*) exec stele topic "$action" "$topic" "${options[@]}" "${connection[@]}" ;;
kafka-console-producer:)
    ! is_on parse.key || options+=(--key-separator "$separator")
    exec stele produce "$topic" "${options[@]}" "${connection[@]}" -X allow.auto.create.topics=true
    ;;
kafka-console-consumer:) consume ;;
kafka-get-offsets:) get_offsets ;;
kafka-metadata-quorum:*) exec stele quorum status "${connection[@]}" ;;
*) exec stele cluster status "${connection[@]}" ;;
esac
