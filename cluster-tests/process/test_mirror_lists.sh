#!/usr/bin/env bash
# The lists of the mirror commands: repeated options, exclusions, names that match nothing, and what the commands say.
#   test_mirror_lists.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
name=test_mirror_lists
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
a=127.0.0.1:${ports[0]} b=127.0.0.1:${ports[1]}

run() { # STATUS COMMAND...
    local status=0
    "$stele" "${@:2}" >"$work/said" 2>&1 || status=$?
    [ $status = "$1" ] || die "${*:2} exits with $status: $(cat "$work/said")"
}
said() { grep -qF -e "$1" "$work/said" || die "the command does not say '$1': $(cat "$work/said")"; } # TEXT
await_status() { # TEXT
    local deadline=$((SECONDS + 60))
    until run 0 mirror status m && grep -qF -e "$1" "$work/said"; do
        [ $SECONDS -lt $deadline ] || said "$1"
        sleep 0.05
    done
}

for k in 1 2; do
    peers=127.0.0.1:${ports[k - 1]} begin_with $k --node 1 --set mirror.poll.interval.ms=100 --set offsets.topic.num.partitions=1
    ready $k
done
export STELE_BOOTSTRAP=$a
for topic in orders payments tmp-1; do run 0 topic create $topic -p 2; done
for id in münchen.1 münchenx1 'a+(b,c' 'my app'; do run 0 group reset-offsets "$id" orders --to 0 --create; done

export STELE_BOOTSTRAP=$b
run 2 mirror create m --from "$a, SSL://$a" --topics orders
said --source-config
create=(mirror create m --from "PLAINTEXT://$a")
run 0 "${create[@]}" --topics orders,paymnets --groups 'my ap' --exclude tmp.1 --dry-run
said "warning: no topic of the source matches the item 'paymnets'"
said "warning: no group of the source matches the item 'my ap'"
said "'tmp.1'"
run 3 mirror status m
run 0 "${create[@]}" --topics 'orders|paymnets' --dry-run --allow-missing
said "warning: no topic of the source matches the item 'paymnets'"
said REPLICAS

run 0 "${create[@]}" --topics orders --topics 'pay.*,tmp-.*,later' --exclude-topics 'tmp-.*' \
    --groups münchen.1 --groups '\Qa+(b,c\E,my app'
said 'copies 2 topics'
said "warning: no topic of the source matches the item 'later'"
await_status "Nothing at the source matches the item 'later' of --topics"
run 6 doctor
said "topic 'later'"
run 0 mirror alter m --groups münchen.1 --groups '\Qa+(b,c\E,my app,nobody'
said "warning: no group of the source matches the item 'nobody'"
run 0 mirror alter m --topics 'orders,payments,tmp-.*' --groups 'münchen.1,\Qa+(b,c\E,my app'
run 0 mirror verify m --topics orders --topics payments
said 'in 4 partitions'
run 3 group describe münchenx1
for id in münchen.1 'a+(b,c' 'my app'; do run 0 group describe "$id"; done
run 0 mirror promote m --yes

# Each partition that a fail-back truncates gets a command that saves its records from the right cluster.
export STELE_BOOTSTRAP=$a
for partition in 0 1; do echo "lost $partition" | "$stele" produce orders -p $partition; done
run 0 mirror create back --from "$b" --topics orders --fail-back --dry-run
said 'copy back'
saved=$(grep -o 'stele consume .*' "$work/said" | STELE_BOOTSTRAP=$b PATH=$bin:$PATH bash)
[[ $saved = *'lost 0'*'lost 1'* ]] || die "the commands save: $saved"

# A topic that cannot be created fails the command.
run 0 topic create large -p 120
export STELE_BOOTSTRAP=$b
run 0 config set --cluster memory.budget.metadata=1048576
run 1 mirror create large --from "$a" --topics large
said '1 matching topic is not copied'

end 1 TERM
run 0 mirror alter large --groups other
said 'the groups cannot be checked'
end 2 TERM
no_races
echo "$name: ok"
