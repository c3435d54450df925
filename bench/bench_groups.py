#!/usr/bin/env python3
"""Measures consumer groups on three nodes, beside Kafka where it applies. docs/dev/benchmarks.md has the method."""

import argparse
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

sys.dont_write_bytecode = True
import clusters as systems
from harness import BIN, ROOT, BenchError, Result, cell, log, number, wait_for
from workloads import is_warm, jit_share

COMMANDS = ("commit", "resume", "coordinator", "members", "groups")
# Title: groups (each with its own client and thread), and commits in flight per group.
WORKLOADS = {
    "1 group, 1 in flight": (1, 1),
    "16 groups, 1 in flight each": (16, 1),
    "4 groups, 64 in flight each": (4, 64),
}

Rows = dict[str, dict[str, list[float]]]  # by label and system


class GroupCluster(systems.Cluster):
    def load_command(self, topic: str, command: str, *arguments: str) -> list[str]:
        if command not in COMMANDS:
            return super().load_command(topic, command, *arguments)
        return [str(BIN / "bench_groups"), self.name.lower(), self.servers, topic, command, *arguments]

    def cpu_since(self, before: dict[tuple[Path, str], float]) -> Result:
        used = {thread: cpu - before.get(thread, 0) for thread, cpu in self.thread_cpu().items()}
        jit = sum(cpu for (_, name), cpu in used.items() if "CompilerThre" in name)
        return {"server_cpu": sum(used.values()), "jit_cpu": jit}

    def total_rss_mib(self) -> float:
        pages = sum(int(Path(f"/proc/{self.pid(node)}/statm").read_text().split()[1]) for node in self.nodes)
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20

    def commit_round(self, title: str, seconds: int, phase: str) -> Result:
        with self.connected_load("t", "commit", *map(str, WORKLOADS[title]), str(seconds * 1000)) as go:
            before = self.thread_cpu()
            result = go()
            result |= self.cpu_since(before)
        rate = number(result["records"] / result["seconds"])
        log(f"{phase}, {self.name}, {title}: {rate} commits/s; JIT {jit_share([result]):.0%}")
        return result

    def coordinator(self) -> int:
        found: list[int] = []

        def find() -> bool:
            found.append(int(self.load("t", "coordinator")))
            return True

        wait_for(f"a coordinator in {self.name}", find)
        return found[0]

    def kill_coordinator(self, restarts: bool) -> float:
        """Returns the ms from the kill until a connected client's next commit has succeeded."""
        node = self.coordinator()
        with self.connected_load("t", "resume") as go:
            killed = time.monotonic()
            self.kill(node)
            go()
            wait_ms = (time.monotonic() - killed) * 1000
        log(f"failover, {self.name}: {wait_ms:.0f} ms")
        if restarts:
            self.restart(node)
        return wait_ms


class Kafka(GroupCluster, systems.Kafka):
    pass


class Stele(GroupCluster, systems.Stele):
    pass


@contextmanager
def started(system: type[Kafka | Stele], options: argparse.Namespace) -> Iterator[GroupCluster]:
    """A new cluster with the topic t and __consumer_offsets."""
    with ExitStack() as cleanup:
        work = Path(tempfile.mkdtemp(prefix="bench-groups.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, work, ignore_errors=True)
        cluster = system(work, systems.free_port_base(), options)
        cleanup.callback(cluster.kill_all)
        log(f"starting {cluster.name}")
        cluster.start()
        cluster.create("t", 4)
        cluster.coordinator()
        yield cluster


def warm_up(kafka: GroupCluster, options: argparse.Namespace) -> list[str]:
    """Returns the workloads that did not converge."""
    deadline = time.monotonic() + options.warm_up
    results: dict[str, list[Result]] = defaultdict(list)
    cold = list(WORKLOADS)
    while cold and time.monotonic() < deadline:
        title = cold.pop(0)
        results[title].append(kafka.commit_round(title, 2 * options.seconds, "warm-up"))
        if not is_warm(results[title]):
            cold.append(title)
    return cold


def compare_commits(rows: Rows, notes: list[str], options: argparse.Namespace) -> None:
    with ExitStack() as stack:
        stele = stack.enter_context(started(Stele, options))
        clusters = [stele]
        if not options.without_kafka:
            clusters.append(stack.enter_context(started(Kafka, options)))
            if cold := warm_up(clusters[1], options):
                notes.append(f"Kafka's warm-up did not converge in {options.warm_up} s for: {'; '.join(cold)}.")
        kafka_results = []
        for index in range(options.rounds):
            for title in WORKLOADS:
                for cluster in clusters[:: -1 if index % 2 else 1]:
                    result = cluster.commit_round(title, options.seconds, f"round {index + 1}")
                    rows[f"{title}: commits/s"][cluster.name].append(result["records"] / result["seconds"])
                    cost = result["server_cpu"] / result["records"] * 1e6
                    rows[f"{title}: server CPU, µs per commit"][cluster.name].append(cost)
                    kafka_results += [result] if cluster is not stele else []
        waits = rows["Commits resume after SIGKILL of the coordinator, ms"]
        for kafka in clusters[1:]:
            notes.append(f"The JIT compiler used {jit_share(kafka_results):.1%} of Kafka's CPU time while measured.")
            waits[kafka.name].append(kafka.kill_coordinator(restarts=False))
            kafka.kill_all()
        for _ in range(options.rounds):
            waits[stele.name].append(stele.kill_coordinator(restarts=True))


def settle_members(rows: Rows, options: argparse.Namespace) -> None:
    with started(Stele, options) as stele:
        stele.create("wide", options.members)
        for _ in range(options.rounds):
            with stele.connected_load("wide", "members", str(options.members)) as go:
                seconds = go()["seconds"]
            log(f"{options.members} members settled in {seconds:.2f} s")
            rows[f"{options.members:,} members join and own one partition each, s"][stele.name].append(seconds)


def hold_groups(rows: Rows, count: int, options: argparse.Namespace) -> None:
    with started(Stele, options) as stele, stele.connected_load("t", "groups", str(count)) as go:
        empty_mib, before = stele.total_rss_mib(), stele.thread_cpu()
        go()
        rows[f"{count:,} groups: CPU of all nodes to create them, s"][stele.name] = [
            stele.cpu_since(before)["server_cpu"]
        ]
        before, seconds = stele.thread_cpu(), 2.5 * options.seconds  # whole heartbeat intervals
        time.sleep(seconds)
        share = stele.cpu_since(before)["server_cpu"] / seconds
        rows[f"{count:,} groups: CPU of all nodes while idle, % of a core"][stele.name] = [100 * share]
        rows[f"{count:,} groups: added memory of all nodes, MiB"][stele.name] = [stele.total_rss_mib() - empty_mib]


def report(rows: Rows, notes: list[str]) -> None:
    print("| Median (range) | Kafka | Stele | Stele / Kafka |\n|---|---:|---:|---:|")
    for label, values in rows.items():
        kafka, stele = values["Kafka"], values["Stele"]
        ratio = number(statistics.median(stele) / statistics.median(kafka)) if kafka and stele else ""
        print(f"| {label} | {cell(kafka)} | {cell(stele)} | {ratio} |")
    print("", *(f"- {note}" for note in notes), sep="\n")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--rounds", type=int, default=3, help="measured rounds of each workload")
    add("--seconds", type=int, default=2, help="length of a commit round")
    add("--warm-up", type=int, default=330, metavar="SECONDS", help="limit for Kafka's warm-up")
    add("--members", type=int, default=1000, help="size of the group that settles")
    add("--groups", type=int, default=10000, help="the cost is measured at this many groups, and at a tenth")
    add("--without-kafka", action="store_true", help="measure Stele only")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    add("--smoke", action="store_true", help="only check that everything runs")
    parser.set_defaults(nodes=3, topic_config=[])
    if parser.parse_args().smoke:
        parser.set_defaults(rounds=1, seconds=1, warm_up=1, members=30, groups=100)
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.members, options.groups // 10) < 1:
        parser.error("--rounds, --seconds and --members must be positive, and --groups at least 10")
    return options


def main() -> None:
    options = parse_options()
    for program in ("steled", "bench_load", "bench_groups"):
        if not (BIN / program).exists():
            raise BenchError(f"{BIN / program} is missing; `make bench-programs` builds it after `tools/deps.sh test`")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    rows: Rows = defaultdict(lambda: defaultdict(list))
    notes = [f"{len(os.sched_getaffinity(0))} CPUs; load average before the run {os.getloadavg()[0]:.1f}."]
    if options.smoke:
        notes.append("**Smoke run: these figures are not valid.**")
    try:
        compare_commits(rows, notes, options)
        settle_members(rows, options)
        for count in (options.groups // 10, options.groups):
            hold_groups(rows, count, options)
    finally:
        report(rows, notes)
    log("done")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"bench_groups.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
