"""The figures of one run of vs_kafka.py, and their Markdown tables."""

import argparse
import os
import platform
import re
import statistics
import textwrap
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import workloads as wl
from clusters import BROKER_SESSION, DEFAULT_CLIENT, Cluster, Kafka, Nats, Stele, SteleWithLibrdkafka
from harness import Result, cell, number, run


def failover_row(settings: str) -> str:
    return f"Write gap after SIGKILL of the leader, {settings}, ms"


def ratio(values: list[float], base: list[float]) -> float | None:
    return statistics.median(values) / statistics.median(base) if values and base else None


def target_row(label: str, value: float | None, low: float = 0, high: float | None = None) -> str:
    goal = f"at least {low:.2g}" if high is None else f"at most {high:.2g}"
    if value is None:
        return f"| {label} | {goal} | not measured | |"
    is_met = value >= low if high is None else value <= high
    return f"| {label} | {goal} | {number(value)} | {'met' if is_met else 'missed'} |"


class Report:
    def __init__(self, clusters: list[Cluster], options: argparse.Namespace) -> None:
        self.clusters = clusters
        self.systems = {type(cluster): cluster for cluster in clusters}
        self.options = options
        self.workloads = wl.define_workloads(options.nodes, options.mb, options.seconds)
        self.load_average = os.getloadavg()[0]
        self.warm_up_rounds: dict[tuple[str, Cluster], list[Result]] = defaultdict(list)
        self.rounds: dict[tuple[str, Cluster], list[Result]] = defaultdict(list)
        self.other_rows: dict[str, dict[Cluster, list[float]]] = defaultdict(lambda: defaultdict(list))
        self.bare_program: list[float] = []

    def values(self, system: type[Cluster], topic: str, label: str) -> list[float]:
        results = self.rounds[topic, self.systems[system]] if system in self.systems else []
        return [self.workloads[topic].rows[label](result) for result in results]

    def is_cold(self, topic: str, cluster: Cluster) -> bool:
        return cluster.has_jit and not wl.is_warm(self.warm_up_rounds[topic, cluster])

    def table(self) -> Iterator[str]:
        yield f"| Median (range) | {' | '.join(cluster.title for cluster in self.clusters)} |"
        yield "|---|" + "---:|" * len(self.clusters)
        for topic, workload in self.workloads.items():
            for label in workload.rows:
                cells = [
                    cell(self.values(type(cluster), topic, label)) + (" †" if self.is_cold(topic, cluster) else "")
                    for cluster in self.clusters
                ]
                yield f"| {workload.title}: {label} | {' | '.join(cells)} |"
        for label, values in self.other_rows.items():
            yield f"| {label} | {' | '.join(cell(values[cluster]) for cluster in self.clusters)} |"

    def targets(self) -> Iterator[str]:
        def against(system: type[Cluster], topic: str, label: str) -> float | None:
            return ratio(self.values(SteleWithLibrdkafka, topic, label), self.values(system, topic, label))

        cpu = self.values(SteleWithLibrdkafka, "produce", wl.BULK_CPU)
        gaps = self.other_rows.get(failover_row(DEFAULT_CLIENT), {}).get(self.systems[SteleWithLibrdkafka], [])
        yield "| Stele with librdkafka | Target | Measured | Result |"
        yield "|---|---:|---:|---|"
        yield target_row("Produce: server CPU / Kafka's", against(Kafka, "produce", wl.BULK_CPU), high=1 / 3)
        yield target_row("Produce: server CPU / the bare program's", ratio(cpu, self.bare_program), high=1.2)
        yield target_row("Produce: throughput / Kafka's", against(Kafka, "produce", wl.BULK_RATE), low=3)
        for topic in ("single", "pipelined"):
            label = f"{self.workloads[topic].title}: rate / Kafka's"
            yield target_row(label, against(Kafka, topic, wl.REQUEST_RATE), low=20)
        yield target_row("Latency: p99 / Kafka's", against(Kafka, "latency", wl.P99), high=1 / 5)
        yield target_row(f"Longest write gap, {DEFAULT_CLIENT}, s", max(gaps) / 1000 if gaps else None, high=1)
        # Not "pipelined": libstele keeps one request in flight there, which would flatter Kafka's protocol.
        for topic in ("produce", "consume", "single", "many"):
            workload = self.workloads[topic]
            cost = against(Stele, topic, wl.BULK_CPU if wl.BULK_CPU in workload.rows else wl.REQUEST_CPU)
            yield target_row(f"{workload.title}: server CPU / with libstele", cost, high=1.1)

    def machine(self) -> str:
        cpu = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
        memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
        file_system = run("df", "--output=fstype", self.clusters[0].dir).split()[-1]
        return (
            f"Machine: {len(os.sched_getaffinity(0))} CPUs ({cpu[1] if cpu else platform.machine()}), "
            f"{memory_gib:.0f} GiB, Linux {platform.release().split('-')[0]}, {file_system}. "
            f"Measured on {time.strftime('%F', time.gmtime())}; load average before the run {self.load_average:.1f}."
        )

    def warm_up_facts(self, kafka: Cluster) -> Iterator[str]:
        counts = ", ".join(str(len(self.warm_up_rounds[topic, kafka])) for topic in self.workloads)
        measured = [result for topic in self.workloads for result in self.rounds[topic, kafka]]
        yield f"Kafka's warm-up rounds, in the order of the table: {counts}."
        if measured:
            yield f"The JIT compiler used {wl.jit_share(measured):.1%} of Kafka's CPU time in the measured rounds."
        if any(self.is_cold(topic, kafka) for topic in self.workloads):
            yield (
                f"† The warm-up did not converge within {self.options.warm_up} s for all workloads, or within "
                f"{wl.NOISY_ROUNDS} rounds with an idle JIT compiler. The steady state may be faster than this figure."
            )

    def facts(self) -> Iterator[str]:
        options = self.options
        if options.smoke:
            yield "**Smoke run: these figures are not valid.**"
        yield f"A bare program that replicates the bytes of a produce round: {cell(self.bare_program)} s of CPU per GB."
        yield self.machine()
        servers = dict.fromkeys(cluster.version() for cluster in self.clusters)
        libraries = dict.fromkeys(f"{c.library.name} {c.load('-', 'version')}" for c in self.clusters)
        yield f"Versions: {'; '.join([*servers, *libraries])}."
        yield (
            f"Each cluster: nodes {options.nodes}, replication factor {options.nodes}. Kafka and Stele: `acks=all`, "
            f"{', '.join(f'`{setting}`' for setting in self.clusters[0].topic_settings)}."
        )
        yield (
            f"Measured rounds per workload: {options.rounds}. A round produces {options.mb:,} MB, consumes "
            f"{2 * options.mb:,} MB, or sends single records for {options.seconds} s."
        )
        if isinstance(nats := self.systems.get(Nats), Nats):
            yield f"NATS moves {nats.volume_share:.0%} of these bytes, with `sync_interval: {nats.sync_interval()}`."
        if kafka := self.systems.get(Kafka):
            yield from self.warm_up_facts(kafka)
        if options.kills:
            yield (
                f"Leader kills per cluster: {options.kills}. Kafka and Stele use `{'` and `'.join(BROKER_SESSION)}`. "
                "Kafka waits for the session to expire; Stele also reacts to the closed connection."
            )

    def print(self) -> None:
        print(*self.table(), "", sep="\n")
        for fact in self.facts():
            print(textwrap.fill(fact, 120, initial_indent="- ", subsequent_indent="  ", break_on_hyphens=False))
        print("", *self.targets(), sep="\n")
