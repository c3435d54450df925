#!/usr/bin/env bash
# Two nodes mirror a third. verify and promote name each change of either side, and their command accepts it.
#   test_mirror_differences.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
name=test_mirror_differences
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
source=127.0.0.1:${ports[0]}
export STELE_BOOTSTRAP=127.0.0.1:${ports[1]},127.0.0.1:${ports[2]}
options=(--set mirror.poll.interval.ms=100 --set offsets.topic.num.partitions=4 --set super.users=User:ANONYMOUS
    --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer)

at_source() { "$stele" -b "$source" "$@" >/dev/null; }
at_copy() { "$stele" "$@" >/dev/null; }
says() { # STATUS TEXT COMMAND...
    local status=0
    "${@:3}" >"$work/said" 2>&1 || status=$?
    [ "$status" = "$1" ] || die "${*:3} exits with $status: $(cat "$work/said")"
    grep -qF -e "$2" "$work/said" || die "${*:3} does not say '$2': $(cat "$work/said")"
}

peers=$source begin_with 1 --node 1 "${options[@]}"
for k in 2 3; do peers=$STELE_BOOTSTRAP begin_with $k --node $((k - 1)) "${options[@]}"; done
for k in 1 2 3; do ready $k; done
at_source topic create orders --config flush.ms=7
at_source topic create private
seq 10 | at_source produce orders
for group in g{1..40}; do at_source group reset-offsets "$group" orders --to 4 --create; done # for every coordinator
at_source acl add --allow-principal User:alice --operation Read --topic orders
at_copy mirror create old --from "$source" --topics 'ord.*' --acls --replicas 2
says 0 'and 40 group offsets' "$stele" mirror verify old
grep -qF "topics outside the mirror's patterns: private" "$work/said" || die "verify does not name what is left out"

# These stay, although the mirror runs.
at_copy topic create ordinary
at_source group delete g7
at_copy group reset-offsets "it's \$(new) ü" orders --to 1 --create
at_copy group reset-offsets g8 orders --to 9
at_source acl remove --allow-principal User:alice --operation Read --topic orders
for command in 'verify old --wait 0' 'promote old --yes'; do
    read -ra words <<<"$command"
    says 1 'To accept these differences' "$stele" mirror "${words[@]}"
    for difference in topic:ordinary group:g7 "group:it's \$(new) ü" group:g8 acl:User:alice; do
        grep -qF "[$difference]" "$work/said" || die "$command does not name $difference: $(cat "$work/said")"
    done
done
! grep 'release 0\.' "$work/said" || die "the refusal names a release"
accept=$(sed -n 's/^  stele mirror promote old //p' "$work/said")
says 0 '[acl:User:alice]' "$stele" mirror failover old --dry-run
says 1 '"name":' "$stele" mirror promote old --dry-run --accept 'group:*' -o json
says 0 'only the differences that you have accepted' eval "'$stele' mirror verify old $accept"
says 0 'Promoted 1 topic' eval "'$stele' mirror promote old --yes $accept"

# A record that only the source has is one difference, also after the copy has deleted that offset.
echo late | at_source produce orders
seq 3 | at_copy produce orders
says 1 'not verified: 1 problem' eval "'$stele' mirror verify old --wait 0 $accept"
at_copy topic trim orders/0 --before 12
says 1 "without the source's offsets 10 to 10" eval "'$stele' mirror verify old --wait 0 $accept"

at_copy mirror create empty --from "$source" --topics 'nothing-.*' 2>/dev/null
says 1 'has no topics' "$stele" mirror promote empty --yes

end 1 TERM
for k in 2 3; do end $k KILL; done # one of two voters would wait for the other
no_races
echo "$name: ok"
