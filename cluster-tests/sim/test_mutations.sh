#!/usr/bin/env bash
# Every guard of the machines (replication/guard.h) is switched off, one at a time: a program must notice it within the seeds
# that stand here, and the seed that noticed must pass with the guard on.
#
#   test_mutations.sh [--quick] [--only GUARD] [DIR]      DIR: where the programs are (build/dev/bin)
#
# --quick leaves out the rows that take long.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# guard  program  seeds  when
table='
1   membership_model  5    quick
2   stele-sim         20   long
2   strict_sim        30   quick
2   partition_sim     50   quick
3   partition_sim     500  quick
4   partition_sim     3000 quick
5   stele-sim         120  quick
5   partition_sim     20   quick
6   partition_sim     200  quick
7   partition_sim     300  quick
8   stele-sim         5    long
8   strict_sim        30   quick
8   partition_sim     20   quick
9   partition_sim     4000 quick
10  partition_sim     5000 quick
11  partition_sim     500  quick
12  stele-sim         5    long
12  strict_sim        30   quick
12  partition_sim     20   quick
13  stele-sim         60   long
13  partition_sim     100  quick
14  partition_sim     400  quick
15  stele-sim         5    long
15  strict_sim        30   quick
15  partition_sim     20   quick
16  quorum_world      50   quick
17  stele-sim         150  long
17  quorum_world      50   quick
18  stele-sim         10   long
18  strict_sim        30   quick
18  quorum_world      50   quick
19  stele-sim         400  long
19  quorum_world      50   quick
20  quorum_world      50   quick
21  stele-sim         10   long
21  strict_sim        30   quick
21  quorum_world      50   quick
22  node_node         1    quick
23  partition_sim     6000 quick
24  stele-sim         400  long
25  stele-sim         20   long
25  strict_sim        30   quick
25  partition_sim     20   quick
26  stele-sim         5    quick
26  partition_sim     300  quick
27  stele-sim         5    long
27  strict_sim        30   quick
27  quorum_world      50   quick
28  stele-sim         30   quick
29  stele-sim         30   quick
30  stele-sim         100  quick
31  file_loss         1    quick
32  file_loss         1    quick
33  file_loss         1    quick
34  file_loss         1    quick
35  file_loss         1    quick
36  file_loss         1    quick
37  file_loss         1    quick
38  file_loss         1    quick
39  file_loss         1    quick
140 quarantine        1    quick
141 quarantine        1    quick
142 quarantine        1    quick
143 quarantine        1    quick
144 quarantine        1    quick
145 quarantine        1    quick
147 quarantine        1    quick
148 quarantine        1    quick
164 file_loss         1    quick
160 log_choice        1    quick
161 log_choice        1    quick
162 log_choice        1    quick
154 log_choice        1    quick
42  compaction_rules  1    quick
43  compaction_rules  1    quick
43  compaction        1    quick
44  compaction_rules  1    quick
44  compaction        1    quick
45  compaction_rules  1    quick
45  compaction        1    quick
46  compaction_rules  1    quick
46  compaction        1    quick
47  compaction_rules  1    quick
47  compaction        1    quick
50  compacted_repair  1    quick
51  group_model       50   quick
52  group_model       50   quick
52  group_sim         20   long
53  group_model       50   quick
53  group_sim         5    quick
54  group_model       50   quick
54  group_sim         5    long
55  group_model       50   quick
55  group_sim         5    quick
56  group_offsets     1    quick
56  group_sim         20   long
57  group_model       50   quick
57  group_sim         10   long
58  group_offsets     1    quick
58  group_sim         60   long
59  group_offsets     1    quick
60  group_sim         5    long
61  group_classic     1    quick
61  group_sim         10   long
62  group_classic     1    quick
62  group_sim         10   long
63  group_classic     1    quick
63  group_sim         10   long
64  group_classic     1    quick
64  group_sim         10   long
65  group_classic     1    quick
65  group_sim         20   long
70  group_classic     1    quick
70  group_sim         10   long
71  group_classic     1    quick
71  group_sim         10   long
72  group_classic     1    quick
72  group_sim         10   long
73  group_classic     1    quick
73  group_sim         20   long
74  group_classic     1    quick
74  group_sim         10   long
75  group_classic     1    quick
75  group_sim         20   long
76  group_classic     1    quick
76  group_sim         10   long
77  group_offsets     1    quick
80  group_migration   1    quick
80  group_model       500  long
80  migration_sim     10   long
81  group_migration   1    quick
81  group_model       500  long
82  group_migration   1    quick
82  group_model       500  long
82  migration_sim     10   long
83  group_migration   1    quick
83  group_model       500  long
84  group_migration   1    quick
84  group_model       500  long
85  group_migration   1    quick
86  group_migration   1    quick
86  group_model       500  long
87  group_membership  1    quick
88  group_migration   1    quick
89  group_migration   1    quick
100 membership        1    quick
101 membership        1    quick
102 membership        1    quick
103 membership        1    quick
104 membership        1    quick
105 membership        1    quick
106 membership        1    quick
107 membership        1    quick
108 membership        1    quick
109 membership        1    quick
163 membership        1    quick
110 disks             1    quick
111 disks             1    quick
112 disks             1    quick
113 disks             1    quick
114 disks             1    quick
115 disks             1    quick
120 set_aside         1    quick
121 set_aside         1    quick
122 set_aside         1    quick
123 set_aside         1    quick
124 set_aside         1    quick
125 set_aside         1    quick
126 set_aside         1    quick
127 set_aside         1    quick
128 set_aside         1    quick
149 set_aside         1    quick
150 set_aside         1    quick
151 swap              1    quick
152 swap              1    quick
153 disks             1    quick
155 rot               1    quick
156 rot               1    quick
159 aborted           1    quick
165 rot               1    quick
166 rot               1    quick
167 swap              1    quick
129 rot               1    quick
130 rot               1    quick
131 rot               1    quick
132 rot               1    quick
133 rot               1    quick
134 rot               1    quick
135 rot               1    quick
136 rot               1    quick
137 rot               1    quick
138 rot               1    quick
139 rot               1    quick
146 rot               1    quick
260 aborted           1    quick
261 aborted           1    quick
262 aborted           1    quick
263 aborted           1    quick
264 aborted           1    quick
265 aborted           1    quick
266 aborted           1    quick
267 aborted           1    quick
268 aborted           1    quick
275 transactor        1    quick
276 transactor        1    quick
277 transactor        1    quick
278 transactor        1    quick
279 transactor        1    quick
157 transactor        1    quick
158 transactor        1    quick
305 producer_once     1    quick
306 producer_once     1    quick
355 mirror_compare    1    quick
356 mirror_compare    1    quick
357 mirror_compare    1    quick
380 node_mirrors      1    quick
420 mirror_selection  1    quick
421 mirror_selection  1    quick
422 mirror_selection  1    quick
423 mirror_selection  1    quick
381 admin_mirrors     1    quick
382 admin_mirrors     1    quick
400 node_source       1    quick
401 differences       1    quick
402 differences       1    quick
403 differences       1    quick
404 differences       1    quick
405 differences       1    quick
406 differences       1    quick
407 differences       1    quick
408 differences       1    quick
409 differences       1    quick
410 differences       1    quick
411 differences       1    quick
412 differences       1    quick
413 differences       1    quick
414 differences       1    quick
415 admin_mirrors     1    quick
416 admin_mirrors     1    quick
417 differences       1    quick
418 differences       1    quick
390 node_node         1    quick
460 active_partitions 1    quick
461 active_partitions 1    quick
462 move_check        1    quick
463 move_check        1    quick
464 move_check        1    quick
180 salvage           1    quick
181 salvage           1    quick
182 salvage           1    quick
183 salvage           1    quick
184 salvage           1    quick
200 txn_machine       1    quick
201 txn_machine       1    quick
202 txn_machine       1    quick
203 txn_machine       1    quick
204 txn_machine       1    quick
205 txn_machine       1    quick
206 txn_machine       1    quick
207 txn_machine       1    quick
208 txn_machine       1    quick
209 txn_machine       1    quick
210 txn_machine       1    quick
211 txn_machine       1    quick
212 txn_machine       1    quick
213 txn_machine       1    quick
214 txn_machine       1    quick
215 txn_machine       1    quick
216 txn_machine       1    quick
217 txn_machine       1    quick
218 txn_machine       1    quick
219 txn_machine       1    quick
220 txn_service       1    quick
221 txn_service       1    quick
222 txn_service       1    quick
230 group_offsets     1    quick
231 group_offsets     1    quick
232 group_offsets     1    quick
233 group_offsets     1    quick
234 group_offsets     1    quick
235 group_offsets     1    quick
236 group_offsets     1    quick
237 group_offsets     1    quick
238 group_offsets     1    quick
239 group_offsets     1    quick
240 group_offsets     1    quick
241 group_offsets     1    quick
242 group_offsets     1    quick
243 group_offsets     1    quick
244 group_offsets     1    quick
229 group_offsets     1    quick
320 mirror            1    quick
321 mirror            1    quick
322 mirror            1    quick
323 mirror            1    quick
324 mirror            1    quick
325 mirror            1    quick
326 mirror            1    quick
334 mirror            1    quick
327 compaction_rules  1    quick
330 node_mirrors      1    quick
331 node_mirrors      1    quick
332 node_mirrors      1    quick
333 node_mirrors      1    quick
335 node_mirrors      1    quick
310 node_source       1    quick
311 group_offsets     1    quick
312 group_offsets     1    quick
313 group_offsets     1    quick
314 node_mirrors      1    quick
245 partition_txn     1    quick
246 partition_txn     1    quick
247 partition_txn     1    quick
248 partition_txn     1    quick
249 partition_txn     1    quick
250 partition_txn     1    quick
251 partition_txn     1    quick
252 partition_txn     1    quick
253 partition_txn     1    quick
254 partition_txn     1    quick
255 partition_txn     1    quick
256 partition_txn     1    quick
295 node_fetch        1    quick
296 node_fetch        1    quick
297 node_fetch        1    quick
298 node_fetch        1    quick
299 node_fetch        1    quick
300 node_fetch        1    quick
301 node_fetch        1    quick
257 disks             1    quick
280 fetch_limits      1    quick
280 strict_sim        30   long
281 fetch_session     1    quick
282 fetch_session     1    quick
283 fetch_session     1    quick
284 fetch_session     1    quick
285 fetch_session     1    quick
285 partition_sim     100  quick
286 fetch_session     1    quick
287 fetch_limits      1    quick
288 fetch_limits      1    quick
445 authorizer        1    quick
446 authorizer        1    quick
447 authorizer        1    quick
448 txn_service       1    quick
449 hidden_names      1    quick
450 hidden_names      1    quick
451 hidden_names      1    quick
510 hidden_names      1    quick
340 node_mirrors      1    quick
341 node_mirrors      1    quick
342 node_mirrors      1    quick
343 node_mirrors      1    quick
344 node_mirrors      1    quick
345 node_mirrors      1    quick
346 node_mirrors      1    quick
347 node_mirrors      1    quick
348 node_mirrors      1    quick
349 mirror_sim        6    quick
430 node_mirrors      1    quick
431 node_mirrors      1    quick
432 promotion_sim     4    quick
433 node_mirrors      1    quick
434 mirror            1    quick
435 mirror            1    quick
436 mirror            1    quick
437 mirror            1    quick
438 mirror            1    quick
439 file_loss         1    quick
360 node_mirrors      1    quick
361 node_mirrors      1    quick
362 node_mirrors      1    quick
363 node_mirrors      1    quick
364 node_mirrors      1    quick
365 node_mirrors      1    quick
366 node_mirrors      1    quick
367 node_source       1    quick
485 config            1    quick
486 config            1    quick
487 config            1    quick
'

is_quick=false only='' bin=build/dev/bin
while [ $# -gt 0 ]; do
    case $1 in
    --quick) is_quick=true ;;
    --only) only=$2 && shift ;;
    *) bin=$1 ;;
    esac
    shift
done
work=$(mktemp -d)
ulimit -c 0
trap 'rm -rf "$work"' EXIT

# off PROGRAM GUARD SEEDS: runs seeds with the guard off until one fails; prints that seed, nothing when none does.
off() {
    local program=$1 guard=$2 seeds=$3 status=0
    local -x CMOCKA_TEST_ABORT=1 # the first failure is enough
    case $program in
    stele-sim)
        "$bin/stele-sim-mutations" --mutation "$guard" --seed 1 --seeds "$seeds" --jobs 1 --failures 1
        ;;
    strict_sim)
        "$bin/stele-sim-mutations" --mutation "$guard" --strict --seed 1 --seeds "$seeds" --jobs 1 --failures 1
        ;;
    group_sim)
        "$bin/stele-sim-mutations" --mutation "$guard" --config cluster-tests/sim/groups.conf --seed 1 \
            --seeds "$seeds" --jobs 1 --failures 1
        ;;
    migration_sim)
        "$bin/stele-sim-mutations" --mutation "$guard" --config cluster-tests/sim/migration.conf --seed 1 \
            --seeds "$seeds" --jobs 1 --failures 1
        ;;
    mirror_sim)
        "$bin/stele-sim-mutations" --mutation "$guard" --mirror deposed --seed 1 --seeds "$seeds" --jobs 1 --failures 1
        ;;
    promotion_sim)
        "$bin/stele-sim-mutations" --mutation "$guard" --mirror collision --seed 1 --seeds "$seeds" --jobs 1 --failures 1
        ;;
    group_model) env -u CMOCKA_TEST_ABORT "$bin/coordinator_model" "$guard" ;; # it names the seed at its end
    txn_machine) "$bin/coordinator_transactions" "$guard" ;;
    group_offsets) "$bin/coordinator_offsets" "$guard" ;;
    group_classic | group_membership | group_migration) "$bin/coordinator_${program#group_}" "$guard" ;;
    partition_sim) "$bin/partition_sim" --mutation "$guard" --seeds 1 "$seeds" ;;
    quorum_world) "$bin/quorum_world" --mutation "$guard" --seeds "$seeds" --quick ;;
    membership_model | log_choice | fetch_session | mirror) "$bin/replication_$program" "$guard" ;;
    node_node) "$bin/node_node_guarded" "$guard" ;;
    node_fetch) "$bin/node_node_fetch_guarded" "$guard" ;;
    node_source) "$bin/node_node_source_guarded" "$guard" ;;
    authorizer | hidden_names) "$bin/node_${program}_guarded" "$guard" ;;
    mirror_selection) "$bin/node_mirror_selection_guarded" "$guard" ;;
    partition_txn) "$bin/node_node_partition_txn_guarded" "$guard" ;;
    node_mirrors) "$bin/node_node_mirrors_guarded" "$guard" ;;
    differences) "$bin/node_node_mirror_differences_guarded" "$guard" ;;
    file_loss) "$bin/file_loss_guarded" "$guard" ;;
    disks) "$bin/disks_guarded" "$guard" ;;
    aborted | set_aside | rot | swap | txn_service | fetch_limits) "$bin/${program}_guarded" "$guard" ;;
    transactor | producer_once | mirror_compare | admin_mirrors) "$bin/client_$program" "$guard" ;;
    salvage) "$bin/storage_salvage" "$guard" ;;
    config) "$bin/host_config" "$guard" ;;
    active_partitions) "$bin/node_active_partitions_guarded" "$guard" ;;
    move_check) "$bin/cli_move_check" "$guard" ;;
    compaction_rules) "$bin/replication_compaction" "$guard" ;;
    compaction) "$bin/compaction_guarded" "$guard" ;;
    compacted_repair) "$bin/compacted_repair_guarded" "$guard" ;;
    quarantine) "$bin/quarantine_guarded" "$guard" ;;
    membership) "$bin/membership_guarded" "$guard" ;;
    esac >"$work/off" 2>&1 || status=$?
    case $program in
    quorum_world) sed -n "s/^M$guard: seed \([0-9]*\),.*/\1/p" "$work/off" ;;
    membership_model) [ $status -eq 0 ] || sed -n 's/^seed \([0-9]*\)$/\1/p' "$work/off" | tail -n 1 ;;
    *-sim | *_sim | group_model) sed -n 's/^seed \([0-9]*\)\(:\| failed\).*/\1/p' "$work/off" | sed -n 1p ;;
    *) [ $status -ne 134 ] || echo 1 ;; # a unit test has aborted
    esac
}

# on PROGRAM SEED: the same seed with all guards on.
on() {
    local program=$1 seed=$2
    [ ! -e "$work/$program.$seed" ] || return 0
    case $program in
    stele-sim) "$bin/stele-sim-mutations" --seed "$seed" ;;
    strict_sim) "$bin/stele-sim-mutations" --strict --seed "$seed" ;;
    group_sim) "$bin/stele-sim-mutations" --config cluster-tests/sim/groups.conf --seed "$seed" ;;
    migration_sim) "$bin/stele-sim-mutations" --config cluster-tests/sim/migration.conf --seed "$seed" ;;
    mirror_sim) "$bin/stele-sim-mutations" --mirror deposed --seed "$seed" ;;
    promotion_sim) "$bin/stele-sim-mutations" --mirror collision --seed "$seed" ;;
    group_model) "$bin/coordinator_model" ;;
    txn_machine) "$bin/coordinator_transactions" ;;
    group_offsets) "$bin/coordinator_offsets" ;;
    group_classic | group_membership | group_migration) "$bin/coordinator_${program#group_}" ;;
    partition_sim) "$bin/partition_sim" --seed "$seed" ;;
    quorum_world) "$bin/quorum_world" --first "$seed" --seeds 1 ;;
    membership_model | log_choice | fetch_session | mirror) "$bin/replication_$program" ;;
    node_node) "$bin/node_node_guarded" ;;
    node_fetch) "$bin/node_node_fetch_guarded" ;;
    node_source) "$bin/node_node_source_guarded" ;;
    authorizer | hidden_names) "$bin/node_${program}_guarded" ;;
    mirror_selection) "$bin/node_mirror_selection_guarded" ;;
    partition_txn) "$bin/node_node_partition_txn_guarded" ;;
    node_mirrors) "$bin/node_node_mirrors_guarded" ;;
    differences) "$bin/node_node_mirror_differences_guarded" ;;
    file_loss) "$bin/file_loss_guarded" ;;
    aborted | set_aside | rot | swap | txn_service | fetch_limits) "$bin/${program}_guarded" ;;
    disks) "$bin/disks_guarded" ;;
    transactor | producer_once | mirror_compare | admin_mirrors) "$bin/client_$program" ;;
    salvage) "$bin/storage_salvage" ;;
    config) "$bin/host_config" ;;
    active_partitions) "$bin/node_active_partitions_guarded" ;;
    move_check) "$bin/cli_move_check" ;;
    compaction_rules) "$bin/replication_compaction" ;;
    compaction) "$bin/compaction_guarded" ;;
    compacted_repair) "$bin/compacted_repair_guarded" ;;
    quarantine) "$bin/quarantine_guarded" ;;
    membership) "$bin/membership_guarded" ;;
    esac >"$work/on" 2>&1 && touch "$work/$program.$seed"
}

failed=0 guards=''
while read -r guard program seeds when; do
    [ -n "$guard" ] || continue
    [ -z "$only" ] || [ "$only" = "$guard" ] || continue
    [ "$when" = quick ] || ! $is_quick || continue
    guards="$guards $guard"
    seed=$(off "$program" "$guard" "$seeds" || true)
    if [ -z "$seed" ] || [ "$seed" -gt "$seeds" ]; then
        echo "M$guard: $program does not notice it in $seeds seeds"
        failed=$((failed + 1))
    elif ! on "$program" "$seed"; then
        echo "M$guard: seed $seed of $program fails with the guard on as well:"
        tail -n 5 "$work/on"
        failed=$((failed + 1))
    else
        echo "M$guard: $program, seed $seed of $seeds"
    fi
done <<<"$table"

if ! $is_quick && [ -z "$only" ]; then
    for guard in $(seq 1 39) $(seq 42 47) $(seq 50 65) $(seq 140 159) $(seq 70 77) $(seq 80 89) $(seq 100 115) $(seq 120 139) $(seq 260 268) $(seq 160 167) $(seq 280 288); do
        [[ "$guards " = *" $guard "* ]] || { echo "M$guard has no row" && failed=$((failed + 1)); }
    done
fi
echo "$(wc -w <<<"$guards") rows, $failed failed"
[ $failed -eq 0 ]
