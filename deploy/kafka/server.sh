#!/usr/bin/env bash
# Stands in for kafka-storage.sh and kafka-server-start.sh, under whose names it is installed.
set -euo pipefail
tool=$(basename "$0" .sh)
root=$(cd "$(dirname "$(realpath "$0")")/../../.." && pwd)
refuse() { echo "$tool: $*" >&2 && exit 2; }

# add_scram MECHANISM=[name=USER,password=PASSWORD]: environment.sh gives the file to the node.
add_scram() {
    local file=${root%/}/etc/kafka/scram-users others
    [[ $1 =~ ^SCRAM-SHA-(256|512)=\[name=\"?([^\",=]+)\"?,\ *password=\"?([^\",]+)\"?\]$ ]] ||
        refuse "--add-scram takes only SCRAM-SHA-256=[name=USER,password=PASSWORD], or the same with 512"
    others=$([ ! -e "$file" ] || user=${BASH_REMATCH[2]} awk -F= '$1 != ENVIRON["user"]' "$file")
    (umask 077 && printf '%s\n' ${others:+"$others"} "${BASH_REMATCH[2]}=${BASH_REMATCH[3]}" >"$file")
}

format() {
    while [ $# -gt 0 ]; do
        case $1 in
        --add-scram=*) add_scram "${1#*=}" ;;
        --add-scram | -S) add_scram "${2:-}" ;;
        esac
        shift
    done
    echo "Stele needs no formatting."
}

start() {
    local options=(--config "$1")
    shift
    while [ $# -gt 0 ]; do
        [[ $1 = --override && ${2:-} = *=* ]] || refuse "only --override NAME=VALUE may follow the properties file"
        options+=(--set "$2")
        shift 2
    done
    # shellcheck source=deploy/kafka/environment.sh
    . "${root%/}/opt/kafka/libexec/environment.sh"
    exec steled --kafka-image "${options[@]}"
}

case $tool:${1:-} in
*:--version) exec steled --version ;;
kafka-storage:--help | kafka-storage:-h) echo "usage: $tool random-uuid | format [--add-scram CREDENTIAL]..." ;;
kafka-storage:random-uuid) head -c 16 /dev/urandom | base64 | tr '+/' 'A_' | tr -d = ;;
kafka-storage:format) format "$@" ;;
kafka-storage:*) refuse "only format and random-uuid are supported" ;;
*:--help | *:-h) echo "usage: $tool FILE [--override NAME=VALUE]..." ;;
*:-daemon) refuse "-daemon is not supported; leave it out, and end the command with &" ;;
*:) refuse "name the properties file, such as /opt/kafka/config/server.properties" ;;
*) start "$@" ;;
esac
