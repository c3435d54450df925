"""Measures the console's API on one node with 10,000 partitions and a group that has an offset in each, and on three
nodes with a backup, 2,000 topics and 2,000 groups.

It reports the node's CPU time, which other work on the machine hardly changes.
"""

import re
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka.admin import AdminClient, NewTopic
from harness import Cluster, Node, run_test

PARTITIONS, RUNS = 10_000, 5
REQUESTS = [
    "cluster", "doctor", "metrics", "topics", "partitions?topic=wide&first=9950", "partitions?filter=wide-99",
    "log?topic=wide&partition=9999", "positions?topic=wide&partition=9999", "records?topic=wide&partition=9999",
    "groups", "group?group=readers", "groups?topic=wide", "topics?sort=-bytes", "disks", "ranges?topic=wide",
]  # fmt: skip


def memory(node: Node) -> str:
    status = Path(f"/proc/{node.pid}/status").read_text()
    return ", ".join(f"{name} {int(kib) / 1024:.1f} MiB" for name, kib in re.findall(r"(VmRSS|VmHWM):\s*(\d+)", status))


def cpu_ms(node: Node) -> float:
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{node.pid}/task").glob("*/schedstat")) / 1e6


def report(cluster: Cluster, requests: list[str]) -> None:
    for request in requests:
        costs, times = [], []
        for _ in range(RUNS):
            before, start = sum(map(cpu_ms, cluster.nodes)), time.monotonic()
            status, body = cluster[1].get(f"/api/{request}")
            times.append(1000 * (time.monotonic() - start))
            costs.append(sum(map(cpu_ms, cluster.nodes)) - before)
            assert status == 200 and not re.search('"unchecked_groups":[1-9]', body), body
        cost, elapsed = statistics.median(costs), statistics.median(times)
        print(f"{cost:6.1f} ms of CPU {elapsed:6.0f} ms {len(body) / 1024:6.1f} KiB  /api/{request}", flush=True)
    print("afterwards:", memory(cluster[1]))


def many(cluster: Cluster) -> None:
    (cluster.work / "bucket").mkdir()
    for node in cluster.nodes:
        node.settings |= {"remote.storage.url": f"file://{cluster.work}/bucket", "remote.backup.enable": "true"}
    cluster.start()
    names = [f"t{n}" for n in range(2000)]
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    for created in admin.create_topics([NewTopic(name, 1, 1) for name in names], request_timeout=300).values():
        created.result()
    cluster.wait_healthy(300)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: cluster.stele("group", "reset-offsets", f"g{name}", name, "--to", 0, "--create"), names))
    for name in names[100::100]:
        cluster.stele("produce", name, stdin="x\n" * int(name[1:]))
    print("with the groups:", memory(cluster[1]))
    report(cluster, ["groups", "groups?sort=-lag_records", "groups?state=lagging", "groups?topic=t0", "backup", "topics?sort=-bytes"])


def measure(cluster: Cluster) -> None:
    node = cluster[1]
    print("idle:", memory(node))
    for request in ["cluster", "doctor", "metrics", "topics"] * RUNS:
        node.get(f"/api/{request}")
    print("idle, after requests:", memory(node))
    cluster.stele("topic", "create", "wide", "-p", PARTITIONS, "-X", "request.timeout.ms=300000", timeout=300)
    cluster.wait_healthy(300)
    cluster.stele("group", "reset-offsets", "readers", "wide", "--to", "beginning", "--create")
    print("with the partitions:", memory(node))
    report(cluster, REQUESTS)


run_test(measure, size=1)
run_test(many, start=False)
