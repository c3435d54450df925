#!/usr/bin/env bash
# Stands in for `cub kafka-ready` and `ub kafka-ready` of Confluent's images, which wait for a number of brokers.
set -euo pipefail
tool=$(basename "$0")
usage="usage: $tool kafka-ready [-b HOST:PORT,...] [-c CLIENT_PROPERTIES] [-s PROTOCOL] BROKERS SECONDS"
refuse() { echo "$tool: $*" >&2 && exit 2; }

[[ " $* " != *" --help "* && " $* " != *" -h "* ]] || { echo "$usage" && exit; }
[ "${1:-}" = kafka-ready ] || refuse "only kafka-ready is supported in this image; see stele cluster status --help"
shift
connection=() numbers=()
while [ $# -gt 0 ]; do
    [[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
    [[ $1 != -* || $# -gt 1 ]] || refuse "$1 needs a value"
    case $1 in
    -b | --bootstrap*) connection+=(--bootstrap "$2") && shift ;;
    -c | --config) connection+=(--profile "$(realpath "$2")") && shift ;;
    -s | --security*) connection+=(-X "security.protocol=$2") && shift ;;
    -z | --zookeeper*) refuse "there is no ZooKeeper; name the brokers with -b" ;;
    *) numbers+=("$1") ;;
    esac
    shift
done
[[ ${numbers[*]} =~ ^[1-9][0-9]*\ [1-9][0-9]*$ ]] || refuse "$usage"

# A dedicated controller is listed as cordoned, and is no broker.
deadline=$((SECONDS + numbers[1])) brokers=0
while :; do
    status=0
    said=$(stele cluster status -o json "${connection[@]}" \
        -X "request.timeout.ms=$((deadline > SECONDS ? deadline - SECONDS : 1))000" 2>&1) || status=$?
    [ "$status" != 2 ] || refuse "$said"
    brokers=$(awk '/"state":/ {is_online = /"well"/} /"cordoned":.*false/ {count += is_online} END {print count + 0}' <<<"$said")
    [ "$brokers" -lt "${numbers[0]}" ] || exit 0
    [ "$SECONDS" -lt "$deadline" ] || break
    sleep 0.2
done
[ "$status" = 0 ] || echo "$said" >&2
echo "$tool: $brokers of ${numbers[0]} brokers are ready after ${numbers[1]} s" >&2
exit 1
