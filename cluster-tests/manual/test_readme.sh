#!/usr/bin/env bash
# A check runs every command in README.md and docs/. commands.txt names the check; this script runs the rest, on
# installed programs.
# Runs beside no script: make can replace the programs that other scripts run.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
die() { echo "test_readme: $*"; exit 1; }

# Without a PATH, so that it gives the same result on a machine that has nothing installed.
env PATH=/nonexistent "$(python3 -c 'import sys; print(sys.executable)')" "$root/cluster-tests/manual/check_commands.py"

# The tours, on installed programs. They use fixed ports, so only one runs at a time.
make -s -C "$root" install PREFIX="$work/prefix" >"$work/log" 2>&1 || { cat "$work/log"; die "make install fails"; }
bin=$work/prefix/bin
exec 9>"${TMPDIR:-/tmp}/stele-tour.lock"
flock -w 300 9
grep -lx '<!-- tour -->' "$root/README.md" "$root"/docs/*.md | while read -r page; do
    home=$(mktemp -d -p "$work")
    mkdir "$home/build"
    ln -s "$bin" "$home/build/bin"
    ln -s "$root/build/release" "$home/build/release"
    ln -s "$root/client" "$root/docs" "$home"
    (cd "$home" && PATH=$bin:$PATH timeout 120 "$root/cluster-tests/manual/tour.sh" "$page" "make build" \
        9>&- </dev/null)
done
exec 9>&-

# What it says of --help.
"$bin/steled" --help | grep >/dev/null -- '--listen' || die "steled --help"
for command in $("$bin/stele" --help | sed -n '/^commands:/,/^$/s/^  \([a-z]*\) .*/\1/p' | sort -u); do
    "$bin/stele" "$command" --help | grep >/dev/null "^usage: stele $command" || die "stele $command --help"
done
"$bin/stele" topic create --help | grep >/dev/null '^usage: stele topic create' || die "stele topic create --help"

# What it says of a seed.
"$root/build/bin/stele-sim" --one-node --seed 7 --verbose | tail -n 1 | grep '^reached: 1 runs' >/dev/null || die "stele-sim --one-node --seed"
"$root/build/bin/stele-sim" --one-node --seed 1000000 --seeds 20 | tail -n 1 | grep '^reached: ' >/dev/null || die "stele-sim --one-node --seeds"
"$root/build/bin/stele-sim" --seed 7 --verbose | tail -n 1 | grep '^seed 7: hash' >/dev/null || die "stele-sim --seed"
"$root/build/bin/stele-sim" --seed 7 --script-out "$work/7.script" >"$work/7.drawn"
"$root/build/bin/stele-sim" --script "$work/7.script" | cmp - "$work/7.drawn" || die "stele-sim --script: not what was drawn"
"$root/build/bin/stele-sim" --seed 7 --shrink >"$work/7.shrunk" && grep -q . "$work/7.shrunk" || die "stele-sim --shrink"
"$root/build/bin/stele-sim" --config "$root/cluster-tests/sim/example.conf" --seeds 2 | grep '^acknowledged a seed: ' >/dev/null || die "stele-sim --config"
"$root/build/bin/stele-sim" --seed 1000000 --seeds 3 | grep '^acknowledged a seed: ' >/dev/null || die "stele-sim --seeds"
[ ! -x "$root/build/dev/bin/quorum_world" ] || "$root/build/dev/bin/quorum_world" --first 1 --seeds 5 >/dev/null || die "quorum_world"
[ ! -x "$root/build/dev/bin/partition_sim" ] || "$root/build/dev/bin/partition_sim" --seeds 1 5 >/dev/null || die "partition_sim"
[ ! -x "$root/build/dev/bin/sim_log_crash" ] || "$root/build/dev/bin/sim_log_crash" --seed 7 --verbose | grep '^RESTARTED_AT' >/dev/null || die "sim_log_crash"
