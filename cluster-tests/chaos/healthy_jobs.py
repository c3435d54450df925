"""See healthy_jobs.sh."""

import signal
import subprocess
from typing import Any

from harness import Cluster, run_test, wait_for

ROUNDS = 2
WORKERS = 4
JOBS_PER_STEP = 12
# Every twelfth job is long, so that each restart meets a running one.
JOB = """sh -c 'read -r n; sleep $((n % 12 == 0 ? 4 : 0)).2; echo "$n" >>"$0"' """


def planned_restarts(cluster: Cluster) -> None:
    done = cluster.work / "done"
    done.touch()
    cluster.create_topic("dlq.jobs", 1, {"errors.deadletterqueue.group.enable": "true"})
    configs = ["share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq.jobs"]
    cluster.stele("config", "set", "--group", "workers", "share.delivery.count.limit=2", *configs)
    cluster.create_topic("jobs", 3)
    sent: list[str] = []

    def start_worker() -> subprocess.Popen[Any]:
        return cluster.spawn(cluster.command("consume", "jobs", "--share-group", "workers", "--exec", f"{JOB} {done}"))

    def group() -> Any:
        return cluster.json("group", "describe", "workers")["groups"][0]

    def send_jobs() -> None:
        jobs = [str(len(sent) + i) for i in range(JOBS_PER_STEP)]
        cluster.stele("produce", "jobs", stdin="\n".join(jobs))
        sent.extend(jobs)
        wait_for("a running job", lambda: group()["in_flight"] > 0 or set(done.read_text().split()) == set(sent))

    workers = [start_worker() for _ in range(WORKERS)]
    wait_for("the workers", lambda: len(group()["members"]) == WORKERS)
    for _ in range(ROUNDS):
        for node in cluster.nodes:
            send_jobs()
            node.stop()
            node.start()
            cluster.wait_healthy()
            cluster.stele("partition", "elect", "--all", check=False)
        for number in signal.SIGTERM, signal.SIGINT:
            send_jobs()
            for worker in workers:
                worker.send_signal(number)
            for worker in workers:
                worker.wait(timeout=60)
            workers = [start_worker() for _ in range(WORKERS)]
    wait_for("an empty backlog", lambda: group()["lag_records"] == 0, 120)
    assert group()["failed"] == 0, group()
    assert cluster.stele("consume", "dlq.jobs", "--to", "end").stdout == ""
    assert set(done.read_text().split()) == set(sent)


run_test(planned_restarts, settings={"offsets.topic.num.partitions": 3})
