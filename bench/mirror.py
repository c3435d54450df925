#!/usr/bin/env python3
"""Measures a mirror between two Stele clusters of three nodes, and prints a Markdown table. See docs/bench.md."""

import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path

sys.dont_write_bytecode = True
import franz
from clusters import PORTS_PER_CLUSTER, Cluster, SteleWithLibrdkafka, free_port_base
from harness import BIN, ROOT, BenchError, Result, cell, log, run, wait_for
from workloads import BULK_CPU, TAILED_RATE, bare_program, define_workloads


class Copy(SteleWithLibrdkafka):
    name = "Copy"

    def mirror(self, *arguments: str) -> str:
        return run(BIN / "stele", "-b", self.servers, "mirror", *arguments)


def stored_bytes(cluster: Cluster, topic: str) -> int:
    return sum(path.stat().st_size for path in cluster.dir.glob(f"{cluster.replica_directories}/{topic}-*/*.log"))


def copy_bulk(source: Cluster, copy: Copy, options: argparse.Namespace) -> Result:
    """The mirror starts after the producer has ended, so that the two clusters do not share the CPUs."""
    workload = define_workloads(options.nodes, options.mb, 1)["produce"]
    with source.temporary_topic("bulk", workload.partitions) as topic:
        bare_program(source.dir, options)
        produced = source.measure(topic, workload)
        bare_program(source.dir, options)
        before, total = sum(copy.thread_cpu().values()), stored_bytes(source, topic)
        copy.mirror("create", topic, "--from", source.servers, "--topics", topic)
        wait_for("the copy", lambda: stored_bytes(copy, topic) == total)
        copied = produced | {"server_cpu": sum(copy.thread_cpu().values()) - before}
        copy.mirror("promote", topic, "--yes")
        copy.mirror("delete", topic)
        copy.delete(topic, workload.partitions)
    cost = workload.rows[BULK_CPU]
    return {"Producing: node CPU, s per GB": cost(produced), "Mirroring: node CPU, s per GB": cost(copied)}


def tail_and_promote(source: Cluster, copy: Copy, options: argparse.Namespace) -> Result:
    """The topics stay, because ext4 creates files slowly for a minute after many were deleted."""
    topic = f"franz{source.topic_count + 1}"
    copy.mirror("create", topic, "--from", source.servers, "--topics", topic, "--allow-missing")
    with franz.connected_load(source, partitions=options.partitions, rate=TAILED_RATE, copies=copy.servers) as go:
        run("sync", "-f", copy.dir)
        lag = go()
    began = time.monotonic()
    copy.mirror("promote", topic, "--yes")
    promotion_s = time.monotonic() - began
    copy.mirror("delete", topic)
    shape = f"{options.partitions:,} partitions"
    return {
        f"{shape}: from the send to a consumer of the copy, p50, ms": lag["p50_ms"],
        f"{shape}: from the send to a consumer of the copy, p99, ms": lag["p99_ms"],
        f"{shape}: promotion, s": promotion_s,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--rounds", type=int, default=3, help="measured rounds")
    add("--mb", type=int, default=400, help="size of a bulk round")
    add("--partitions", type=int, default=1000, help="of the topic that is tailed and promoted")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(nodes=3, topic_config=[])
    options = parser.parse_args()
    if not (BIN / "bench_load").exists():
        raise BenchError(f"{BIN}/bench_load is missing; `make bench-programs` builds it")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    franz.build(franz.LOAD)
    rows: dict[str, list[float]] = defaultdict(list)
    with ExitStack() as cleanup:
        work = Path(tempfile.mkdtemp(prefix="mirror.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, work, ignore_errors=True)
        port = free_port_base()
        source, copy = SteleWithLibrdkafka(work, port, options), Copy(work, port + PORTS_PER_CLUSTER, options)
        for cluster in (source, copy):
            cleanup.callback(cluster.kill_all)
            cluster.start()
            cluster.create("ready", 1)
        for measure in (copy_bulk, tail_and_promote):
            for _ in range(options.rounds):
                for label, value in measure(source, copy, options).items():
                    log(f"{label}: {value:.2f}")
                    rows[label].append(value)
    print("| Median (range) | Stele |\n|---|---:|")
    for label, values in rows.items():
        print(f"| {label} | {cell(values)} |")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"mirror.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
