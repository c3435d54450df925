#!/usr/bin/env python3
"""Measures how a cluster's costs grow with its partitions, and prints the table of docs/sizing.md."""

import argparse
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
from clusters import Stele, free_port_base
from harness import ROOT, BenchError, Result, log, number, run

REPLICAS = 3
VOTERS = 3
TOPIC_PARTITIONS = 100
IDLE_S = 10
STEP_LIMIT_S = 600
CONNECTIONS = 1000
API_VERSIONS = bytes.fromhex("0000000a 0012 0000 00000001 0000")  # a request of Kafka's protocol


class LargeCluster(Stele):
    """The first three nodes are the voters."""

    def __init__(self, work: Path, options: argparse.Namespace) -> None:
        super().__init__(work, free_port_base(options.nodes), options)
        self.servers = ",".join(self.servers.split(",")[:VOTERS])

    def admin(self, *arguments: str) -> str:
        return run(self.program.with_name("stele"), "-b", self.servers, *arguments)

    def status(self) -> dict[str, Any]:
        return dict(json.loads(self.admin("cluster", "status", "-o", "json")))

    def cpu_s(self) -> dict[int, float]:
        """By process id, so that a node that restarts counts from zero."""
        return {child.pid: time.clock_gettime(~child.pid << 3 | 2) for child in self.processes.values()}

    def rss_mib(self) -> float:
        pages = sum(int(Path(f"/proc/{self.pid(node)}/statm").read_text().split()[1]) for node in self.processes)
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20

    def is_healthy(self) -> bool:
        """Every partition has a leader, and every node is in all of its ISRs."""
        status = self.status()
        nodes = [node for node in status["nodes"] if node["state"] == "well"]
        return len(nodes) == len(self.nodes) and status["leaderless_partitions"] == status["lagging_partitions"] == 0

    def replicas_on(self, node: int) -> int:
        topics = json.loads(self.admin("topic", "describe", "-o", "json"))["topics"]
        return sum(node in partition["replicas"] for topic in topics for partition in topic["partitions"])

    def has_left_isrs(self, count: int) -> bool:
        """A dead node leaves a partition's ISR in the change that replaces it as the leader."""
        status = self.status()
        return bool(status["leaderless_partitions"] == 0 and status["lagging_partitions"] >= count)

    def stop(self, node: int) -> None:
        process = self.processes.pop(node)
        process.terminate()
        if process.wait(STEP_LIMIT_S) != 0:
            raise BenchError(f"node {node} did not stop cleanly")


def timed(cluster: LargeCluster, row: str, action: Callable[[], object], is_done: Callable[[], bool]) -> Result:
    """A status request costs time in proportion to the partitions, so the polls take at most half of the time."""
    before, began = cluster.cpu_s(), time.monotonic()
    action()
    while True:
        asked = time.monotonic()
        try:
            if is_done():
                break
        except BenchError as error:
            log(f"{row}: {error}")
        if asked - began > STEP_LIMIT_S:
            raise BenchError(f"{row} did not end within {STEP_LIMIT_S} s")
        time.sleep(max(0.05, time.monotonic() - asked))
    seconds = time.monotonic() - began
    cpu_s = sum(now - before.get(pid, 0) for pid, now in cluster.cpu_s().items())
    log(f"{row}: {seconds:.2f} s, CPU {cpu_s:.2f} s")
    return {f"{row}: s": seconds, f"{row}: CPU of the running nodes, s": cpu_s}


def create_topics(cluster: LargeCluster, partitions: int) -> None:
    for index in range(partitions // TOPIC_PARTITIONS):
        cluster.admin("topic", "create", f"topic{index}", f"--partitions={TOPIC_PARTITIONS}", f"--replicas={REPLICAS}")


def connection_kib(cluster: LargeCluster) -> float:
    """The resident memory of an idle connection that has sent one request."""
    before = cluster.rss_mib()
    with ExitStack() as stack:
        for _ in range(CONNECTIONS):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", cluster.port + 1)))
            connection.sendall(API_VERSIONS)
            if not connection.recv(4096):
                raise BenchError("a node closed a connection")
        return (cluster.rss_mib() - before) * 1024 / CONNECTIONS


def measure(cluster: LargeCluster, partitions: int) -> Result:
    timed(cluster, "Start", cluster.start, cluster.is_healthy)
    result = {"Memory of an idle connection, KiB": connection_kib(cluster)}
    empty_mib = cluster.rss_mib()
    result |= timed(cluster, "Creation", lambda: create_topics(cluster, partitions), cluster.is_healthy)
    run("sync", "-f", cluster.dir, timeout=None)
    time.sleep(IDLE_S)  # the first checkpoints
    before = sum(cluster.cpu_s().values())
    time.sleep(IDLE_S)
    result["Idle: CPU of all nodes, % of a core"] = 100 * (sum(cluster.cpu_s().values()) - before) / IDLE_S
    result["Idle: memory of the largest node, MiB"] = cluster.largest_rss_mib()
    result["Idle: memory per replica, KiB"] = (cluster.rss_mib() - empty_mib) * 1024 / (partitions * REPLICAS)
    controller = cluster.status()["controller"]
    first, second = [node for node in cluster.nodes if node != controller][-2:]
    affected = cluster.replicas_on(first)
    result |= timed(cluster, "Failover", lambda: cluster.kill(first), lambda: cluster.has_left_isrs(affected))
    result |= timed(cluster, "Restart after SIGKILL", lambda: cluster.restart(first), cluster.is_healthy)
    result |= timed(cluster, "Clean stop", lambda: cluster.stop(second), lambda: True)
    result |= timed(cluster, "Restart after a clean stop", lambda: cluster.restart(second), cluster.is_healthy)
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--nodes", type=int, nargs="+", default=[3, 9], dest="node_counts", help="the sizes of the clusters")
    add("--partitions", type=int, nargs="+", default=[3000, 30000], help="each has three replicas")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(topic_config=[])
    options = parser.parse_args()
    if min(options.node_counts) < VOTERS or any(count < 1 or count % TOPIC_PARTITIONS for count in options.partitions):
        parser.error(f"a cluster needs {VOTERS} nodes, and --partitions must be multiples of {TOPIC_PARTITIONS}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    columns: dict[str, Result] = {}
    # The files stay until the end, because ext4 creates files slowly for a minute after many were deleted.
    work = Path(tempfile.mkdtemp(prefix="sizing.", dir=options.dir)).resolve()
    try:
        for nodes in options.node_counts:
            options.nodes = nodes
            for partitions in options.partitions:
                title = f"{options.nodes} nodes, {partitions:,}"
                log(title)
                cluster = LargeCluster(Path(tempfile.mkdtemp(dir=work)), options)
                try:
                    columns[title] = measure(cluster, partitions)
                finally:
                    cluster.kill_all()
    finally:
        shutil.rmtree(work, ignore_errors=True)
    print(f"| Partitions | {' | '.join(columns)} |\n|---|{'---:|' * len(columns)}")
    for row in next(iter(columns.values())):
        print(f"| {row} | {' | '.join(number(result[row]) for result in columns.values())} |")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"sizing.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
