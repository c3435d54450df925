"""Measures the console's API on one node with 10,000 partitions and a group that has an offset in each.

It reports the node's CPU time, which other work on the machine hardly changes.
"""

import re
import statistics
from pathlib import Path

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
    for request in REQUESTS:
        costs = []
        for _ in range(RUNS):
            before = cpu_ms(node)
            status, body = node.get(f"/api/{request}")
            costs.append(cpu_ms(node) - before)
            assert status == 200, body
        print(f"{statistics.median(costs):6.1f} ms {len(body) / 1024:6.1f} KiB  /api/{request}", flush=True)
    print("afterwards:", memory(node))


run_test(measure, size=1)
