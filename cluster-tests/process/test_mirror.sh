#!/usr/bin/env bash
# One node mirrors another: create, status, verify (also of a changed copy), failover, fail-back and promote.
#   test_mirror.sh [DIRECTORY OF THE PROGRAMS]
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
bin=${1:-$root/build/bin}
name=test_mirror
# shellcheck source=cluster-tests/process/cluster_lib.sh
. "$root/cluster-tests/process/cluster_lib.sh"
a=127.0.0.1:${ports[0]} b=127.0.0.1:${ports[1]}

start() { # K: a cluster of its own
    peers=127.0.0.1:${ports[$1 - 1]} begin_with "$1" --node 1 --set mirror.poll.interval.ms=100 \
        --set offsets.topic.num.partitions=1 --set group.initial.rebalance.delay.ms=0
    ready "$1"
}
on() { export STELE_BOOTSTRAP=$1; }

await() { # COMMAND...
    local deadline=$((SECONDS + 60))
    until "$@" >"$work/await.errors" 2>&1; do
        [ $SECONDS -lt $deadline ] || die "timed out: $*"
        sleep 0.05
    done
}
says() { # PATTERN COMMAND...
    "${@:2}" >"$work/said" 2>&1 || die "${*:2}: $(cat "$work/said")"
    grep -qE -e "$1" "$work/said" || die "${*:2} does not say '$1': $(cat "$work/said")"
}
refuses() { # PATTERN COMMAND...
    ! "${@:2}" >"$work/said" 2>&1 || die "${*:2} succeeds: $(cat "$work/said")"
    grep -qE -e "$1" "$work/said" || die "${*:2} does not say '$1': $(cat "$work/said")"
}
write() { seq "$2" "$3" | "$stele" produce "$1" "${@:4}"; } # TOPIC FIRST LAST OPTION...
holds() { [ "$("$stele" consume "$1" --to end)" = "$2" ]; } # TOPIC VALUES
is_paused() { "$stele" mirror status dr -o json >"$work/status" && ! grep -q '"copying"' "$work/status"; }
lacks_topic() { ! "$stele" topic describe "$1"; }

# Changes the last byte of the first batch's last value, and gives the batch a valid CRC.
forge() { # SEGMENT
    python3 - "$1" <<'P'
import struct, sys
with open(sys.argv[1], "r+b") as file:
    data = bytearray(file.read())
    end = 12 + struct.unpack_from(">i", data, 8)[0]
    data[end - 2] ^= 1
    crc = 0xFFFFFFFF
    for byte in data[21:end]:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    struct.pack_into(">I", data, 17, crc ^ 0xFFFFFFFF)
    file.seek(0)
    file.write(data)
P
}

start 1
start 2
on "$a"
"$stele" topic create orders >/dev/null
write orders 1 100 -z zstd
"$stele" group reset-offsets billing orders --to 40 --create >/dev/null

on "$b"
refuses 'own|itself|this cluster' "$stele" mirror create dr --from "$b" --topics '.*'
says orders "$stele" mirror create dr --from "$a" --topics '.*' --dry-run
lacks_topic orders >/dev/null 2>&1 || die "the dry run has created a topic"
says orders "$stele" mirror create dr --from "$a" --topics '.*'
await holds orders "$(seq 100)"
refuses 'stele mirror promote' write orders 1 1
says copying "$stele" mirror status dr

on "$a"
"$stele" topic create later >/dev/null
write later 1 10
on "$b"
await holds later "$(seq 10)"
"$stele" mirror verify dr >"$work/verify.errors" 2>&1 || die "an exact copy is not verified"

end 2 TERM
forge "$work/data2/later-0/00000000000000000000.log"
start 2
refuses 'later/0 at offset 9: .*value differs' "$stele" mirror verify dr
"$stele" topic delete later >/dev/null
await holds later "$(seq 10)"
"$stele" mirror verify dr >"$work/verify.errors" 2>&1 || die "the topic that was copied again is not verified"

# The source takes ten records that the copy never gets, and dies.
"$stele" mirror pause dr >/dev/null
await is_paused
on "$a"
write orders 101 110
on "$b"
refuses 'lag|paused' "$stele" mirror promote dr --yes
end 1 KILL
says 'may be missing' "$stele" mirror failover dr --yes
write orders 201 220
holds orders "$(seq 100 && seq 201 220)" || die "wrong records after the failover"
says '^41$' "$stele" consume orders --group billing -n 1

start 1
on "$a"
await holds orders "$(seq 110)" # its partitions have leaders again
says 'orders/0: 100 to 109' "$stele" mirror create back --from "$b" --topics '.*' --fail-back --dry-run
says 'are deleted here too' "$stele" mirror create back --from "$b" --topics '.*' --fail-back --dry-run
holds orders "$(seq 110)" || die "the dry run has changed the old source"
says 'orders/0: 100 to 109' "$stele" mirror create back --from "$b" --topics '.*' --fail-back --yes
"$stele" mirror verify back >"$work/verify.errors" 2>&1 || die "the fail-back is not verified"
says 'No offset is given up' "$stele" mirror truncate back --dry-run
says 'Promoted 2 topics' "$stele" mirror promote back --yes
write orders 301 310
holds orders "$(seq 100 && seq 201 220 && seq 301 310)" || die "wrong records after the fail-back"
says '^42$' "$stele" consume orders --group billing -n 1
"$stele" mirror delete back >/dev/null

# Lists with commas, and more group offsets than one response holds: 150 groups * 200 partitions * 500 bytes of names.
wide=$(printf 'w%.0s' {1..240}) group=$(printf 'g%.0s' {1..250})
for topic in a.1 ax1 b22; do "$stele" topic create $topic >/dev/null; done
"$stele" topic create "$wide" -p 200 >/dev/null
for k in {1..150}; do "$stele" group reset-offsets "$group$k" "$wide" --to 0 --create >/dev/null; done
for id in one t,wo other; do "$stele" group reset-offsets $id a.1 --to 0 --create >/dev/null; done
on "$b"
refuses 'empty item' "$stele" mirror create lists --from "$a" --topics a.1,
says 'copies 3 topics' "$stele" mirror create lists --from "$a, $a" --topics 'a.1, b2{1,2},w+' --groups 'one,t\,wo,g+[0-9]+'
says 'in 202 partitions, and 30002 group offsets' "$stele" mirror verify lists
says 'in 2 partitions, and 2 group offsets' "$stele" mirror verify lists --topics 'a.1, b.*'
refuses "matches 'c.+'" "$stele" mirror verify lists --topics 'b.*|a.1,c.+'
"$stele" mirror pause lists >/dev/null
STELE_BOOTSTRAP=$a "$stele" topic create b2 >/dev/null
refuses 'b2: it matches, but is not copied: the mirror is paused' "$stele" mirror verify lists
"$stele" mirror resume lists >/dev/null
says 'in 203 partitions' "$stele" mirror verify lists

for k in 1 2; do end $k TERM; done
no_races
echo "$name: ok"
