#!/usr/bin/env python3
"""Measures the latency of synced, keyed writes on three nodes, with and without the journal. Prints a Markdown table.

Each round has a new cluster, and the columns alternate. It needs an idle machine.
"""

import argparse
import importlib.util
import os
import resource
import signal
import subprocess
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
import franz
from clusters import Cluster, Kafka, Stele, free_port_base
from harness import BIN, ROOT, BenchError, Result, cell, log, run, wait_for
from workloads import KEYED_FLAGS

JIT_SECONDS = 20
WARMUP_SECONDS_PER_PARTITION = 0.003  # a partition's first writes sync more files


class WithoutJournal(Stele):
    settings = ("log.journal.bytes=0",)


# By option: the heading, the system and the topic's settings.
COLUMNS: dict[str, tuple[str, type[Cluster], list[str]]] = {
    "unsynced": ("No sync", Stele, []),
    "direct": ("Synced, no journal", WithoutJournal, ["flush.before.ack=true"]),
    "journal": ("Synced", Stele, ["flush.before.ack=true"]),
    "kafka": ("Kafka, flush.messages=1", Kafka, ["flush.messages=1"]),
}


def preload_into_children(work: Path) -> Any:
    """Returns a Preload of the fault-injection harness, whose package has the same name as a module here."""
    spec = importlib.util.spec_from_file_location("chaos", ROOT / "cluster-tests/chaos/harness/__init__.py")
    assert spec
    sys.modules["chaos"] = importlib.util.module_from_spec(spec)
    module = importlib.import_module("chaos.preload")
    preload = module.Preload(module.build_library(work), work / "control")
    os.environ.update(preload.environment)
    return preload


def measure(column: str, partitions: int, options: argparse.Namespace) -> Result:
    _, system, topic_config = COLUMNS[column]
    flags = dict(flag.split("=") for flag in KEYED_FLAGS)
    warmup = JIT_SECONDS if system.has_jit else 1 + partitions * WARMUP_SECONDS_PER_PARTITION * (1 + options.sync_ms)
    flags |= {"duration": f"{options.seconds}s", "warmup": f"{warmup:.1f}s"}
    with tempfile.TemporaryDirectory(prefix="synced.", dir=options.dir, ignore_cleanup_errors=True) as work:
        cluster = system(Path(work).resolve(), free_port_base(), argparse.Namespace(nodes=3, topic_config=topic_config))
        try:
            cluster.start()
            probe = ["-b", cluster.servers, "topic", "create", "probe", "-p", "1", "-r", "3", "--if-missing"]
            wait_for("three nodes", lambda: system is Kafka or run(BIN / "stele", *probe) is not None)
            with franz.connected_load(cluster, partitions=partitions, **flags) as go:
                result = go()
        finally:
            cluster.kill_all()
    cpu = 1e6 * result["server_cpu"] / result["records"]
    return {"p50, ms": result["p50_ms"], "p99, ms": result["p99_ms"], "CPU, µs per record": cpu}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--partitions", type=int, nargs="+", default=[1, 12, 100, 1000], metavar="N", help="partition counts")
    add("--columns", nargs="+", choices=COLUMNS, default=["unsynced", "direct", "journal"], help="what to measure")
    add("--sync-ms", type=float, default=0, metavar="MS", help="add this time to every sync, as on a cloud disk")
    add("--rounds", type=int, default=2, help="rounds of each cell")
    add("--seconds", type=float, default=5, help="length of a round; it should include a freeing of the journal")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    franz.build(franz.LOAD)

    rows: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    with tempfile.TemporaryDirectory(prefix="synced.", dir=options.dir) as work:
        if options.sync_ms > 0:
            preload_into_children(Path(work).resolve()).slow_syncs(options.sync_ms / 1000)
        for partitions in options.partitions:
            for turn in range(options.rounds):
                for column in options.columns[:: -1 if turn % 2 else 1]:
                    result = measure(column, partitions, options)
                    log(f"{column}, {partitions} partitions: {result}")
                    for label, value in result.items():
                        rows[f"{partitions:,} partitions: {label}"][column].append(value)

    print(f"| Median (range) of {options.rounds} rounds | {' | '.join(COLUMNS[name][0] for name in options.columns)} |")
    print("|---|" + "---:|" * len(options.columns))
    for label, values in rows.items():
        print(f"| {label} | {' | '.join(cell(values[name]) for name in options.columns)} |")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"synced.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
