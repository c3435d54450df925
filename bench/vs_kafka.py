#!/usr/bin/env python3
"""Compares Stele with Kafka and NATS JetStream, and prints a Markdown table. docs/dev/benchmarks.md has the method."""

import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

sys.dont_write_bytecode = True
import franz
import link
from clusters import LIBRDKAFKA, PORTS_PER_CLUSTER, Cluster, Kafka, Nats, Stele, SteleWithLibrdkafka, free_port_base
from harness import BIN, ROOT, BenchError, Result, log, number, run
from vs_kafka_report import Report, failover_row
from workloads import FRANZ, IN_README, Workload, bare_program, define_workloads, is_noisy, is_warm, select_workloads


class Before(SteleWithLibrdkafka):
    name = "Before"


def run_round(cluster: Cluster, workload: Workload, phase: str) -> Result:
    return franz.run_round(cluster, workload, phase) if workload.command == FRANZ else cluster.run_round(workload, phase)


class Comparison:
    def __init__(self, clusters: list[Cluster], options: argparse.Namespace) -> None:
        self.clusters = clusters
        self.options = options
        self.workloads = {cluster: self.workloads_of(cluster, options.seconds) for cluster in clusters}
        self.report = Report(clusters, options)

    def workloads_of(self, cluster: Cluster, seconds: int) -> dict[str, Workload]:
        """franz-go runs against the clusters that librdkafka drives."""
        workloads = select_workloads(self.options, self.options.mb * cluster.volume_share, seconds)
        return {t: w for t, w in workloads.items() if w.command != FRANZ or cluster.library is LIBRDKAFKA}

    def start(self) -> None:
        for cluster in self.clusters:
            log(f"starting {cluster.title}")
            cluster.start()
            cluster.create("consume", self.options.nodes)
        self.sample_memory("after the start")
        for cluster in self.clusters:
            fill = define_workloads(self.options.nodes, self.options.mb * cluster.volume_share, 1)["produce"]
            for _ in range(2 * ("consume" in self.workloads[cluster])):  # it reads twice what a produce round writes
                cluster.measure("consume", fill)
        run("sync", "-f", self.clusters[0].dir)

    def sample_memory(self, when: str) -> None:
        row = self.report.other_rows[f"Resident memory of the largest node {when}, MiB"]
        for cluster in self.clusters:
            row[cluster].append(cluster.largest_rss_mib())

    def warm_up(self, cluster: Cluster) -> None:
        """All workloads warm up before any is measured, because a new workload makes the JVM recompile shared code."""
        deadline = time.monotonic() + self.options.warm_up
        workloads = self.workloads[cluster]
        if cluster.has_jit:  # longer rounds spend less of the time limit on creating and deleting topics
            workloads = self.workloads_of(cluster, 2 * self.options.seconds)
        cold = list(workloads)
        while cold and time.monotonic() < deadline:
            topic = cold.pop(0)
            results = self.report.warm_up_rounds[topic, cluster]
            results.append(run_round(cluster, workloads[topic], "warm-up"))
            if cluster.has_jit and not is_warm(results) and not is_noisy(results):
                cold.append(topic)

    def unconverged(self, cluster: Cluster) -> list[str]:
        return [topic for topic in IN_README if topic in self.workloads[cluster] and self.report.is_cold(topic, cluster)]

    def converge(self, cluster: Cluster) -> None:
        """Continues the warm-up of the README's workloads, however noisy their rounds are."""
        deadline = time.monotonic() + self.options.converge
        workloads = self.workloads_of(cluster, 2 * self.options.seconds)
        while (cold := self.unconverged(cluster)) and time.monotonic() < deadline:
            for topic in cold:
                self.report.warm_up_rounds[topic, cluster].append(run_round(cluster, workloads[topic], "warm-up"))

    def recycle_pages(self) -> None:
        """Pages that a virtual machine has returned to its host cost several times more than just freed ones."""
        bare_program(self.clusters[0].dir, self.options)

    def measure(self) -> None:
        for index in range(self.options.rounds):
            phase, first = f"round {index + 1}", index % len(self.clusters)
            if "produce" in self.report.workloads:
                self.recycle_pages()
                self.report.bare_program.append(bare_program(self.clusters[0].dir, self.options))
                log(f"{phase}, bare program: CPU, s per GB {number(self.report.bare_program[-1])}")
            for topic in self.report.workloads:
                for cluster in self.clusters[first:] + self.clusters[:first]:
                    if topic == "produce":
                        self.recycle_pages()
                    if workload := self.workloads[cluster].get(topic):
                        self.report.rounds[topic, cluster].append(run_round(cluster, workload, phase))
        self.sample_memory("after the last round")

    def fail_over(self) -> None:
        """Runs last, because a restarted JVM is cold. It then stops each cluster, to leave the next alone."""
        for cluster in self.clusters:
            cluster.create("failover", 1)
            for _ in range(self.options.kills):
                for settings, wait_ms in cluster.fail_over("failover").items():
                    self.report.other_rows[failover_row(settings)][cluster].append(wait_ms)
            cluster.kill_all()


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--nodes", type=int, choices=(1, 3), default=3, help="nodes and replicas of each cluster")
    add("--rounds", type=int, default=5, help="measured rounds of each workload")
    add("--warm-up", type=int, default=900, metavar="SECONDS", help="limit for Kafka's warm-up of all workloads")
    add("--converge", type=int, default=3600, metavar="SECONDS", help="further limit for the README's workloads; 0: skip")
    add("--mb", type=int, default=400, help="size of a produce round")
    add("--seconds", type=int, default=2, help="length of a latency or single-record round")
    add("--kills", type=int, default=3, help="leader failovers of each three-node cluster")
    add("--topic-config", action="append", default=[], metavar="NAME=VALUE", help="for example flush.messages=1")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    add("--only", nargs="+", metavar="WORKLOAD", help="only these workloads, by their names in the progress lines")
    add("--before", type=Path, metavar="STELED", help="add a column for this older program")
    add("--delay-ms", type=float, default=0, help="the round trip between nodes; needs root, and leaves out NATS")
    add("--without-kafka", action="store_true", help="leave out Kafka")
    add("--without-nats", action="store_true", help="leave out NATS JetStream")
    add("--smoke", action="store_true", help="only check that everything runs")
    if parser.parse_args().smoke:
        parser.set_defaults(rounds=1, warm_up=1, converge=0, mb=50, seconds=1, kills=1)
    options = parser.parse_args()
    if min(options.rounds, options.mb, options.seconds) < 1 or options.kills < 0:
        parser.error("--rounds, --mb and --seconds must be positive, and --kills must not be negative")
    if unknown := set(options.only or ()) - set(select_workloads(options, options.mb, options.seconds)):
        parser.error(f"--only: no workload is named {', '.join(sorted(unknown))}")
    if options.nodes == 1:
        options.kills = 0
    return options


def main() -> None:
    options = parse_options()
    if not (BIN / "bench_load").exists():
        raise BenchError(f"{BIN}/bench_load is missing; `make bench-vs-kafka` builds it")
    systems: list[type[Cluster]] = [SteleWithLibrdkafka, Stele]
    if options.before:
        Before.program = options.before
        systems.insert(0, Before)
    if not options.without_kafka:
        systems.insert(0, Kafka)
    if not options.without_nats and not options.delay_ms:
        systems.append(Nats)
    if not link.is_inside():
        franz.build(franz.LOAD)
    if options.delay_ms:
        link.enter_namespace()
    # The consume topics, one produce round, and metadata.
    needed_mb = int((2 * sum(system.volume_share for system in systems) + 1) * options.mb * options.nodes) + 1000
    if shutil.disk_usage(options.dir).free < needed_mb * 10**6:
        raise BenchError(f"{options.dir} needs {needed_mb} MB of free space")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as cleanup:
        work = Path(tempfile.mkdtemp(prefix="vs-kafka.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, work, ignore_errors=True)
        if options.delay_ms:
            link.start_link(cleanup).value = options.delay_ms / 2000
        port = free_port_base()
        clusters = [system(work, port + index * PORTS_PER_CLUSTER, options) for index, system in enumerate(systems)]
        for cluster in clusters:
            cleanup.callback(cluster.kill_all)
            cluster.is_distant = options.delay_ms > 0
        comparison = Comparison(clusters, options)
        try:
            comparison.start()
            for cluster in reversed(clusters):
                comparison.warm_up(cluster)
                comparison.converge(cluster)
            try:
                comparison.measure()
                if options.kills:
                    comparison.fail_over()
            finally:
                comparison.report.print()
        except BenchError:
            for path in sorted(work.glob("*/node*/*.log")):
                log("\n".join([f"end of {path.relative_to(work)}:", *path.read_text().splitlines()[-5:]]))
            raise
    if options.converge and (cold := [topic for cluster in clusters for topic in comparison.unconverged(cluster)]):
        raise BenchError(f"Kafka's warm-up did not converge for {', '.join(cold)}; raise --converge, or use an idle machine")
    log("done")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"vs_kafka.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
