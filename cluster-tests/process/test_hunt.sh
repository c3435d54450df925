#!/usr/bin/env bash
# The hunt counts each seed once across stops, judges and groups failures, shrinks them, and prints commands that replay
# them. It runs the real simulator, and a stand-in for the failures that no seed has.
#   test_hunt.sh [DIRECTORY OF THE DEV PRESET'S PROGRAMS]
# Runs alone: its runs have idle priority, and would starve beside other checks.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
sim=${1:-$root/build/dev/bin}/stele-sim
work=$(mktemp -d)
hunter=''
trap '[ -z "$hunter" ] || { kill "$hunter"; wait "$hunter"; } || true; rm -rf "$work"' EXIT
die() { cat "$work/out"; echo "test_hunt: $*"; exit 1; }
touch "$work/out"
[ -x "$sim" ] || die "there is no $sim; build the target sim_cluster of the dev preset"

# exits CODE COMMAND...: runs the command with its output in $work/out.
exits() {
    local code=0
    "${@:2}" >"$work/out" 2>&1 || code=$?
    [ $code = "$1" ] || die "${*:2} exited with $code, not $1"
}
hunt() { exits "$1" "$root/tools/hunt.py" --jobs 1 --dir "$work/$2" "${@:3}"; }
says() { grep -qE -- "$1" "$work/out" || die "the output lacks: $1"; }
printed() { sed -n "s/^    $1: *//p" "$work/out"; }

# The stand-in records each run, and does what the file of its seed says. Without one, the seed passes.
mkdir "$work/seeds"
cat >"$work/fake" <<FAKE
#!/usr/bin/env bash
[ "\$1" != --help ] || exec "$sim" --help
fail() { echo "FAILED at 1.5 s, event 7, seed \$seed, hash 00ff: \$*" >&2; exit 1; }
seed=\$(sed 's/.*--seed \([0-9]*\).*/\1/' <<<"\$*")
echo "\$seed" >>"$work/runs"
[ ! -e "$work/seeds/\$seed" ] || . "$work/seeds/\$seed"
echo "seed \$seed: hash 00ff"
FAKE
chmod +x "$work/fake"
fake=(--binary "$work/fake" --modes mirror)
seed_does() { cat >"$work/seeds/$1"; }

echo "real seeds pass, and a second hunt adds to the totals"
hunt 0 real --binary "$sim" --commit one --modes one-node,tier-mirror --first-seed 1 --seeds 1
hunt 0 real --binary "$sim" --commit two --modes one-node --first-seed 1 --seeds 3
says '^Commit one: 0 failed of 2 seeds, none under ASan'
says '^All commits: 0 failed of 5 seeds'

echo "--faults changes a run only if it leaves a fault out"
for mode in '--one-node --seed 5' '--mirror faults --seed 2'; do
    read -ra options <<<"$mode"
    hash=$("$sim" "${options[@]}" | grep '^seed')
    exits 0 "$sim" "${options[@]}" --faults 1-
    says "^$hash"
    exits 0 "$sim" "${options[@]}" --faults 2-3
    [ "$(grep -o '^fault [0-9]*' "$work/out" | xargs)" = 'fault 2 fault 3' ] || die "$mode injects other faults"
    ! grep -q "^$hash" "$work/out" || die "$mode has the same hash with two faults"
done
exits 2 "$sim" --one-node --seed 5 --faults 3,2

echo "a guard's failures form one group, shrink, replay, and stay out of the totals"
hunt 1 real --binary "$sim" --guard 1034 --modes tier --first-seed 1 --seeds 2 --shrink-seconds 1
says '^Groups of failures: 1$'
for command in "$(printed replay)" "$(printed shrunk)"; do
    exits 1 bash -c "$command"
    says '^FAILED .*: TR'
done
STELE_MUTATION=1034 hunt 0 real --binary "$sim" --modes tier --first-seed 1 --seeds 1
says '^All commits: 0 failed of 6 seeds'

echo "a lost database is reported, and costs no saved failure"
for damage in '' 'not a database'; do
    rm -rf "$work/lost" && cp -r "$work/real" "$work/lost" && rm -f "$work"/lost/guard-1034/hunt.db*
    printf %s "$damage" >"$work/lost/guard-1034/hunt.db"
    hunt 2 lost --guard 1034 --report
    hunt 2 lost --binary "$sim" --guard 1034 --modes tier --seeds 1
    says 'hunt.db (has lost its results|is corrupt)'
    diff -r "$work"/{real,lost}/guard-1034/failures
done

echo "a stop by any signal loses no seed and counts none twice"
mkfifo "$work/running"
for signal in INT TERM KILL; do
    : >"$work/runs"
    seed_does 3 <<<"chrt --pid \$\$ >$work/policy; exec tail -f $work/policy >$work/running"
    "$root/tools/hunt.py" --jobs 1 --dir "$work/$signal" "${fake[@]}" --first-seed 1 >"$work/stopped" 2>&1 &
    hunter=$!
    exec {running}<"$work/running"
    grep -q SCHED_IDLE "$work/policy" || die "a run does not have idle priority"
    hunt 2 $signal "${fake[@]}"
    says "another hunt \(process $hunter\)"
    hunt 0 $signal --report
    says ': 0 failed of 2 seeds'
    kill -$signal $hunter
    wait $hunter 2>/dev/null || [ $signal = KILL ] || die "SIG$signal gives an error: $(cat "$work/stopped")"
    hunter=''
    timeout 60 cat <&$running >/dev/null || die "a run outlives SIG$signal"
    exec {running}<&-
    rm "$work/seeds/3"
    hunt 0 $signal "${fake[@]}" --first-seed 1 --seeds 3
    says ': 0 failed of 5 seeds'
    [ "$(xargs <"$work/runs")" = '1 2 3 3 4 5' ] || die "after SIG$signal the runs were $(xargs <"$work/runs")"
done
hunt 0 fresh "${fake[@]}" --seeds 1
[ "$(tail -n 1 "$work/runs")" -ge 1000000000000 ] || die "a fresh seed is in the range of the tests"

echo "each kind of failure has a group, whatever the names and numbers"
seed_does 101 <<<'fail "D11: t0-1 of n2 has a high watermark of 17, and n3 ends at -1"'
seed_does 102 <<<'fail "D11: __consumer_offsets-0 of n1 has a high watermark of 5, and n2 ends at 4"'
seed_does 103 <<<'fail "D12: keyed-0 of b2:7835 has a high watermark of 17, and a3 ends at 3"'
seed_does 104 <<<'echo "stele: broken invariant: a < 2 (/src/node/log.c:10)" >&2; kill -ABRT $$'
seed_does 105 <<<'echo "stele: broken invariant: a < 2 (/src/node/log.c:90)" >&2; kill -ABRT $$'
seed_does 106 <<<'echo "ended by signal 11" >&2; exit 1'
seed_does 107 <<<'echo "it went two ways" >&2; exit 1'
seed_does 108 <<'SEED'
printf '%s\n' '==7==ERROR: AddressSanitizer: heap-use-after-free on address 0x60' \
    '    #0 0x51 in __asan_memcpy (/a+0x1)' '    #1 0x52 in log_read /src/log.c:3:1' 'ended with 1' >&2
exit 1
SEED
seed_does 109 <<<'while :; do :; done'
seed_does 110 <<<'exec tail -f /dev/null'
seed_does 111 <<<"rm $work/seeds/111; kill -KILL \$\$"
ulimit -c 0
hunt 1 kinds "${fake[@]}" --first-seed 101 --seeds 11 --shrink-seconds 0 --run-seconds 0.4
says ': 10 failed of 11 seeds'
diff - <(sed -n 's/^Group [0-9]*: //p' "$work/out") <<'GROUPS' || die "the groups differ"
D11: <partition> of <node> has a high watermark of #, and <node> ends at #
D12: <partition> of <node> has a high watermark of #, and <node> ends at #
assertion: a < 2 (node/log.c:10)
assertion: a < 2 (node/log.c:90)
crash: Segmentation fault (signal 11)
not deterministic: two runs of the seed have different hashes
AddressSanitizer: heap-use-after-free in log_read
hang: still running after # CPU seconds
hang: blocked for # seconds without using the CPU
GROUPS

echo "shrinking keeps the faults that this failure needs, and the binary outlives a change"
seed_does 200 <<'SEED'
IFS=, read -ra ranges <<<"$([ $# = 6 ] && echo "${6/%-/-20}" || echo 1-20)"
faults=" $(for range in "${ranges[@]}"; do [ "$range" = none ] || seq "${range%-*}" "${range#*-}"; done | xargs) "
for number in $faults; do echo "fault $number at 1.0 s: kill a1"; done
[[ $faults != *' 4 '* || $faults != *' 17 '* ]] || fail "MR1: a record is lost"
[[ $faults != *' 4 '* ]] || fail "MR2: another failure"
SEED
hunt 1 shrunk "${fake[@]}" --commit old --first-seed 200 --seeds 1
says 'shrunk: .* --faults 4,17  # 2 of 20 faults$'
echo '# changed' >>"$work/fake"
hunt 1 shrunk "${fake[@]}" --commit new --first-seed 200 --seeds 1
says '^Commit new: 0 failed of 1 seeds'
exits 1 bash -c "$(printed shrunk)"
says MR1
hunt 0 shrunk "${fake[@]}" --commit new --first-seed 200 --seeds 1 --forget-old
says '^All commits: 1 failed of 3 seeds'
[ "$(find "$work"/shrunk/{binaries,failures} -type f | wc -l)" = 1 ] || die "--forget-old leaves files"

echo "an error of the hunt is neither a pass nor a failure"
for error in 'exit 2' 'exit 0' 'echo "stele: broken invariant: pid >= 0 (cluster_try.c:60)" >&2; exit 1'; do
    seed_does 300 <<<"$error"
    hunt 2 errors "${fake[@]}" --first-seed 300 --seeds 1
done
hunt 2 errors --binary "$work/missing"
hunt 2 errors --binary /bin/true
hunt 2 errors --binary "$sim" --asan-binary "$sim"
hunt 2 errors --binary "$sim" --max-mb 1
hunt 2 errors --guard 999999
hunt 2 nowhere --report
hunt 0 errors --report
says '^Commit .*: no seed has finished'
! grep -q 'failed of' "$work/out" || die "an error is counted"
echo "test_hunt: passed"
