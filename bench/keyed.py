#!/usr/bin/env python3
"""Measures keyed traffic on three nodes, beside an older build and a bare program, and prints a Markdown table.

Each round has a new cluster, and the builds alternate. It needs an idle machine, and perf for the system calls.
"""

import argparse
import resource
import signal
import subprocess
import sys
import time
from collections import defaultdict
from pathlib import Path

sys.dont_write_bytecode = True
import franz
from clusters import Cluster
from harness import BIN, ROOT, BenchError, Result, cell, log, run
from security import Before, Plain
from tailing import count_calls, new_cluster
from workloads import KEYED_FLAGS, KEYED_RATE

BARE = "Bare program"
CPU = "CPU, µs per record"
RECORDS_PER_REQUEST = 3  # with it, the bare program sends about as many messages as the nodes do


def measure(system: type[Cluster], partitions: int, counts_calls: bool, options: argparse.Namespace) -> Result:
    flags = dict(flag.split("=") for flag in KEYED_FLAGS)
    with (
        new_cluster(system, options) as cluster,
        franz.connected_load(cluster, partitions=partitions, duration=f"{options.seconds}s", **flags) as go,
    ):
        time.sleep(options.settle)
        if counts_calls:
            return {"system calls per record": count_calls(cluster, go)["all"]}
        result = go()
    return {CPU: 1e6 * result["server_cpu"] / result["records"], "p50, ms": result["p50_ms"], "p99, ms": result["p99_ms"]}


def measure_bare(partitions: int, options: argparse.Namespace) -> Result:
    numbers = partitions, KEYED_RATE, RECORDS_PER_REQUEST, options.seconds
    return {CPU: float(run(BIN / "bench_floor_keyed", options.dir, *map(str, numbers)))}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--before", type=Path, metavar="STELED", help="also measure this older program")
    add("--partitions", type=int, nargs="+", default=[100, 1000], metavar="N", help="partition counts")
    add("--rounds", type=int, default=5, help="rounds for CPU time and latency; one more counts the system calls")
    add("--seconds", type=int, default=5, help="length of a round")
    add("--settle", type=float, default=2, metavar="SECONDS", help="pause before a round")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(nodes=3, topic_config=[])
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    franz.build(franz.LOAD)
    Plain.name, Before.program = "Stele", options.before
    systems: list[type[Cluster]] = [Before, Plain] if options.before else [Plain]

    rows: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))

    def keep(partitions: int, column: str, result: Result) -> None:
        log(f"{column}, {partitions} partitions: {result}")
        for label, value in result.items():
            rows[f"{partitions:,} partitions: {label}"][column].append(value)

    for partitions in options.partitions:
        for turn in range(options.rounds):
            for system in systems[:: -1 if turn % 2 else 1]:
                keep(partitions, system.name, measure(system, partitions, False, options))
            keep(partitions, BARE, measure_bare(partitions, options))
        for system in systems:
            keep(partitions, system.name, measure(system, partitions, True, options))

    columns = [*(system.name for system in systems), BARE]
    print(f"| Median (range) of {options.rounds} rounds | {' | '.join(columns)} |")
    print("|---|" + "---:|" * len(columns))
    for label, values in rows.items():
        print(f"| {label} | {' | '.join(cell(values[name]) if name in values else '' for name in columns)} |")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"keyed.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
