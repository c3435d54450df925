#!/usr/bin/env python3
"""Compares two builds on three nodes: creation and failover with few partitions, and restarts with many."""

import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path

sys.dont_write_bytecode = True
from harness import ROOT, BenchError, Result, cell, log, run
from sizing import TOPIC_PARTITIONS, VOTERS, LargeCluster, create_topics, timed


def create(cluster: LargeCluster, partitions: int) -> tuple[Result, list[int]]:
    """Also returns the nodes that are not the controller."""
    timed(cluster, "Start", cluster.start, cluster.is_healthy)
    result = timed(cluster, "Creation", lambda: create_topics(cluster, partitions), cluster.is_healthy)
    run("sync", "-f", cluster.dir, timeout=None)
    controller = cluster.status()["controller"]
    return result, [node for node in cluster.nodes if node != controller]


def fail_over(cluster: LargeCluster, node: int, partitions: int) -> Result:
    return timed(cluster, "Failover", lambda: cluster.kill(node), lambda: cluster.has_left_isrs(partitions))


def measure_failover(cluster: LargeCluster, partitions: int) -> Result:
    result, others = create(cluster, partitions)
    return result | fail_over(cluster, others[0], partitions)


def measure_restarts(cluster: LargeCluster, partitions: int) -> Result:
    """As in sizing.py, each kind of restart is the first one of its node."""
    _, (killed, stopped) = create(cluster, partitions)
    fail_over(cluster, killed, partitions)
    result = timed(cluster, "Restart after SIGKILL", lambda: cluster.restart(killed), cluster.is_healthy)
    result |= timed(cluster, "Clean stop", lambda: cluster.stop(stopped), lambda: True)
    return result | timed(cluster, "Restart after a clean stop", lambda: cluster.restart(stopped), cluster.is_healthy)


def compare(
    work: Path, options: argparse.Namespace, measure: Callable[[LargeCluster, int], Result], partitions: int, rounds: int
) -> list[str]:
    """Returns rows of the table. The build that goes first alternates."""
    figures: dict[str, list[list[float]]] = defaultdict(lambda: [[] for _ in options.builds])
    for turn in range(rounds):
        for index, build in list(enumerate(options.builds))[:: -1 if turn % 2 else 1]:
            log(f"{build}, {partitions:,} partitions")
            cluster = LargeCluster(Path(tempfile.mkdtemp(dir=work)), options)
            cluster.program = build.resolve() / "steled"
            try:
                for row, value in measure(cluster, partitions).items():
                    figures[row][index].append(value)
            finally:
                cluster.kill_all()
    return [f"| {partitions:,} | {row} | {' | '.join(map(cell, columns))} |" for row, columns in figures.items()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("builds", type=Path, nargs="+", help="directories with steled and stele")
    add("--few", type=int, default=3000, help="partitions for creation and failover")
    add("--few-rounds", type=int, default=4)
    add("--many", type=int, default=30000, help="partitions for restarts")
    add("--many-rounds", type=int, default=1)
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(topic_config=[], nodes=VOTERS)
    options = parser.parse_args()
    if any(count < 1 or count % TOPIC_PARTITIONS for count in (options.few, options.many)):
        parser.error(f"--few and --many must be multiples of {TOPIC_PARTITIONS}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # The files stay until the end, because ext4 creates files slowly for a minute after many were deleted.
    work = Path(tempfile.mkdtemp(prefix="restarts.", dir=options.dir)).resolve()
    try:
        rows = compare(work, options, measure_failover, options.few, options.few_rounds)
        rows += compare(work, options, measure_restarts, options.many, options.many_rounds)
        print(f"| Partitions | Median (range) | {' | '.join(map(str, options.builds))} |")
        print(f"|---:|---|{'---:|' * len(options.builds)}", *rows, sep="\n", flush=True)
    finally:
        shutil.rmtree(work, ignore_errors=True)


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"restarts.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
