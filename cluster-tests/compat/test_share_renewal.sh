#!/usr/bin/env bash
# A Java worker renews the lock of a long job as docs/share-groups.md advises, while short jobs arrive. Each runs once.
# shellcheck source=cluster-tests/compat/compat_lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/compat_lib.sh"
# shellcheck source=cluster-tests/kafka/java_lib.sh
. "$root/cluster-tests/kafka/java_lib.sh"

start_cluster offsets.topic.num.partitions=1
"$stele" config set --group workers share.auto.offset.reset=earliest share.record.lock.duration.ms=4000
"$stele" topic create jobs -p 1 -r 3
echo 10000 | "$stele" produce jobs
timeout 180 "$kafka" tool "$here/RenewingWorker.java" "$peers" 4 >"$work/runs" 2>"$work/worker.errors" &
started[0]=$!
eventually test -s "$work/runs"
for _ in 1 2 3; do echo 0 | "$stele" produce jobs; done
wait "${started[0]}" || die "the worker failed"
unset "started[0]"
diff <(printf '%s 1\n' 0 1 2 3) "$work/runs" || die "a job was not run once, in its first delivery"
stop_cluster
