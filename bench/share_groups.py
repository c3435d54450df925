#!/usr/bin/env python3
"""Measures a share group on three Stele and three Kafka nodes, and prints a Markdown table. See docs/bench.md."""

import argparse
import json
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

sys.dont_write_bytecode = True
import franz
import security
from clusters import PORTS_PER_CLUSTER, Cluster, Kafka, SteleWithLibrdkafka, free_port_base
from harness import BIN, ROOT, TIMEOUT_S, BenchError, Result, cell, log, number, run, without_pause
from workloads import JIT_SHARE, Rows, jit_share

CLIENT = ROOT / "build/bench-go/bench_share"
BACKLOG_SECONDS = 1.5
LEADER_TRIES = 30
Rounds = tuple[list[Result], list[Result]]  # with a backlog, and paced
BACKLOG: Rows = {
    "accepted records/s": lambda r: r["records"] / r["seconds"],
    "server CPU, µs per record": lambda r: 1e6 * r["server_cpu"] / r["records"],
    "client CPU, µs per record": lambda r: 1e6 * r["client_cpu"] / r["records"],
}
PACED: Rows = {
    "p50 from send to delivery, ms": lambda r: r["p50_ms"],
    "p99 from send to delivery, ms": lambda r: r["p99_ms"],
    "p99 from the scheduled send time, ms": lambda r: r["p99_due_ms"],
    "server CPU at that rate, % of a core": lambda r: 100 * r["server_cpu"] / r["seconds"],
}


class Group:
    """A running bench_share."""

    def __init__(self, cluster: Cluster, client: subprocess.Popen[str]) -> None:
        self.cluster, self.client = cluster, client
        self.nodes = self.read()  # by role

    def read(self) -> Result:
        assert self.client.stdout
        if line := self.client.stdout.readline():
            return dict(json.loads(line))
        raise BenchError(f"the client failed on {self.cluster.name} with status {self.client.wait()}")

    def request(self, command: str) -> Result:
        print(command, file=self.client.stdin, flush=True)
        return self.read()

    def measure(self, command: str, rows: Rows) -> Result:
        result = self.cluster.with_cpu(lambda: self.request(command))
        figures = "; ".join(f"{label} {number(value(result))}" for label, value in rows.items())
        log(f"{self.cluster.name}: {figures}; {result['seconds']:.1f} s; JIT {jit_share([result]):.0%}")
        return result

    def drain(self, records: int) -> Result:
        self.request(f"fill {records}")
        return self.measure("drain", BACKLOG)

    def pace(self, rate: int, seconds: float) -> Result:
        return self.measure(f"pace {rate} {seconds}", PACED)


@contextmanager
def new_topic(cluster: Cluster, leader: float | None) -> Iterator[str]:
    for _ in range(LEADER_TRIES):
        with cluster.temporary_topic("jobs", 1) as topic:
            if cluster.leader_with_full_isr(topic) == leader or leader is None:
                yield topic
                return
    raise BenchError(f"node {leader} of {cluster.name} leads none of {LEADER_TRIES} new topics")


@contextmanager
def new_group(cluster: Cluster, workers: int, nodes: Result) -> Iterator[Group]:
    """`nodes` has the node for each role, or is empty."""
    with new_topic(cluster, nodes.get("leader")) as topic:
        command = ["timeout", str(20 * TIMEOUT_S), str(CLIENT), f"-servers={cluster.servers}", f"-topic={topic}"]
        command += [f"-workers={workers}", f"-coordinator={nodes.get('coordinator', -1)}"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            try:
                yield Group(cluster, client)
            finally:
                client.terminate()


def warm_up(group: Group, limit_s: float, options: argparse.Namespace) -> Result:
    """Returns the last round with a backlog. Ten times the measured rate gives the JIT compiler its calls sooner."""
    deadline = time.monotonic() + limit_s
    while True:
        drained = group.drain(options.records)
        paced = group.pace(10 * options.rate, options.seconds if group.cluster.has_jit else 1)
        if max(jit_share([drained]), jit_share([paced])) < JIT_SHARE or time.monotonic() > deadline:
            run("sync", "-f", group.cluster.dir)
            return drained


def measure_groups(groups: list[Group], warm_up_s: float, options: argparse.Namespace) -> list[Rounds]:
    """The groups take turns, and the one that goes first changes every round."""
    drained = {group: [warm_up(group, warm_up_s, options)] for group in groups}
    paced: dict[Group, list[Result]] = {group: [] for group in groups}
    turns = [group for index in range(options.rounds) for group in groups[:: -1 if index % 2 else 1]]
    log("measured rounds")
    for group in turns:
        paced[group].append(without_pause(partial(group.pace, options.rate, options.seconds)))
    for group in turns:
        rate = drained[group][-1]["records"] / drained[group][-1]["seconds"]
        drained[group].append(group.drain(max(options.records, int(rate * BACKLOG_SECONDS))))
    return [(drained[group][1:], paced[group]) for group in groups]


def gap_after_kill(cluster: Cluster, role: str, rate: int) -> float:
    with new_group(cluster, 16, {}) as group:
        node = int(group.nodes[role])
        cluster.kill(node)
        gap = group.request(f"pace {rate} 1")["gap_ms"]
        log(f"{cluster.name}: {gap:.0f} ms without its {role}")
        cluster.restart(node)
    return gap


def print_row(title: str, columns: list[list[float]], marks: list[str]) -> None:
    ratio = statistics.median(columns[-1]) / statistics.median(columns[0])
    cells = [cell(column) + mark for column, mark in zip(columns, marks, strict=True)]
    print(f"| {title} | {' | '.join(cells)} | {ratio:.2f} |", flush=True)


def compare_workers(clusters: list[Cluster], options: argparse.Namespace) -> None:
    results: dict[int, list[Rounds]] = {}
    nodes: dict[Cluster, Result] = {}  # a JVM is warm only in the role that it has had
    for index, workers in enumerate(options.workers):
        with ExitStack() as stack:
            groups = [stack.enter_context(new_group(one, workers, nodes.get(one, {}))) for one in clusters]
            nodes = {group.cluster: group.nodes for group in groups if group.cluster.has_jit}
            log(f"{workers} workers: warm-up")
            results[workers] = measure_groups(groups, options.warm_up / (5 if index else 1), options)
    for at, rows in enumerate((BACKLOG, PACED)):
        for label, value in rows.items():
            for workers in sorted(options.workers):
                rounds = [of_cluster[at] for of_cluster in results[workers]]
                columns = [[value(result) for result in one] for one in rounds]
                marks = [f" † {share:.0%}" if share > JIT_SHARE else "" for share in map(jit_share, rounds)]
                print_row(f"{workers} worker{'s' * (workers > 1)}: {label}", columns, marks)


def compare_failovers(clusters: list[Cluster], options: argparse.Namespace) -> None:
    """Comes last, because a restarted JVM is cold."""
    roles = "leader", "coordinator"
    gaps = {}
    for cluster in clusters:
        for role in roles:
            kills = 1 if cluster.has_jit else 5
            gaps[role, cluster] = [gap_after_kill(cluster, role, options.rate) for _ in range(kills)]
        cluster.kill_all()
    for role in roles:
        columns = [gaps[role, cluster] for cluster in clusters]
        print_row(f"Accepts resume after SIGKILL of the {role}, ms", columns, [""] * len(clusters))


def compare_plain_consumers(clusters: list[Cluster], options: argparse.Namespace) -> None:
    """The clusters work at the same time, since the machine's speed changes by more than the difference."""
    for rate in (5 * options.rate, 200 * options.rate):
        rounds: list[list[float]] = []
        for index in range(options.rounds):
            order = -1 if index % 2 else 1
            with ExitStack() as stack, ThreadPoolExecutor() as threads:
                loads = [franz.connected_load(c, rate=rate, duration=f"{options.seconds}s") for c in clusters[::order]]
                starts: list[Callable[[], Result]] = [stack.enter_context(load) for load in loads]
                results = list(threads.map(lambda go: go(), starts))[::order]
            rounds.append([1e6 * result["server_cpu"] / result["records"] for result in results])
        columns = [a for a, _ in rounds], [b for _, b in rounds], [b / a for a, b in rounds]
        print(f"| {rate:,} records/s: server CPU, µs per record | {' | '.join(map(cell, columns))} |", flush=True)


def compare(options: argparse.Namespace) -> None:
    franz.build(franz.LOAD if options.before else CLIENT)
    systems: list[type[Cluster]] = [*([] if options.without_kafka else [Kafka]), SteleWithLibrdkafka]
    if options.before:
        security.Before.program = options.before
        systems = [security.Before, SteleWithLibrdkafka]
    with ExitStack() as cleanup:
        work = Path(tempfile.mkdtemp(prefix="share_groups.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, work, ignore_errors=True)
        port = free_port_base()
        clusters = [system(work, port + index * PORTS_PER_CLUSTER, options) for index, system in enumerate(systems)]
        for cluster in clusters:
            cleanup.callback(cluster.kill_all)
            cluster.start()
            cluster.create("started", 1)
        print(f"| Median (range) | {' | '.join(cluster.name for cluster in clusters)} | Ratio |")
        print("|---|" + "---:|" * (len(clusters) + 1))
        if options.before:
            compare_plain_consumers(clusters, options)
            return
        compare_workers(clusters, options)
        compare_failovers(clusters, options)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--before", type=Path, metavar="STELED", help="instead, compare plain consumers with this older program")
    add("--without-kafka", action="store_true", help="measure Stele alone")
    add("--workers", type=int, nargs="+", default=[16, 1, 200], help="sizes of the group, in the order of the runs")
    add("--rounds", type=int, default=3, help="measured rounds of each workload")
    add("--records", type=int, default=200_000, help="the smallest backlog")
    add("--rate", type=int, default=100, help="records per second while the latency is measured")
    add("--seconds", type=float, default=4, help="length of a round at that rate")
    add("--warm-up", type=int, default=150, metavar="SECONDS", help="limit for Kafka's first warm-up")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(nodes=3, topic_config=[])
    options = parser.parse_args()
    if not (BIN / "bench_load").exists():
        raise BenchError(f"{BIN}/bench_load is missing; `make bench-programs` builds it")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    compare(options)


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"share_groups.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
