#!/usr/bin/env python3
"""Measures transactions on three Stele and three Kafka nodes, and prints a Markdown table. See docs/bench.md."""

import argparse
import json
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

sys.dont_write_bytecode = True
import franz
import security
from clusters import PORTS_PER_CLUSTER, Cluster, Kafka, SteleWithLibrdkafka, free_port_base
from harness import BIN, ROOT, TIMEOUT_S, BenchError, Result, cell, log
from workloads import jit_share

CLIENT = ROOT / "build/bench-go/bench_txn"
SHAPES = [(1, 1), (1, 16), (16, 1), (16, 16)]  # producers, partitions
ROWS: dict[str, Callable[[Result], float]] = {
    "transactions/s": lambda result: result["transactions"] / result["seconds"],
    "p99 from commit call to visible, ms": lambda result: result["p99_ms"],
    "server CPU, µs per transaction": lambda result: 1e6 * result["server_cpu"] / result["transactions"],
}
WARM_JIT_SHARE = 0.05


def run_round(cluster: Cluster, shape: tuple[int, int], seconds: float, kills: bool = False) -> Result:
    """With `kills`, the coordinator of the first producer is killed right before the round."""
    producers, partitions = shape
    with cluster.temporary_topic("transactions", partitions) as topic:
        cluster.leader_with_full_isr(topic)
        command = ["timeout", str(TIMEOUT_S), str(CLIENT), f"-servers={cluster.servers}", f"-topic={topic}"]
        command += [f"-producers={producers}", f"-partitions={partitions}", f"-duration={seconds}s"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            assert client.stdout
            if not (ready := client.stdout.readline()):
                raise BenchError(f"the client could not use {cluster.name}")
            coordinator = json.loads(ready)["coordinator"]
            if kills:
                cluster.kill(coordinator)
            before = {} if kills else cluster.thread_cpu()
            output, _ = client.communicate("\n")
        if client.returncode != 0:
            raise BenchError(f"the client failed on {cluster.name}")
        if kills:
            cluster.restart(coordinator)
            cluster.leader_with_full_isr(topic)
        used = {thread: cpu - before.get(thread, 0) for thread, cpu in cluster.thread_cpu().items()}
    result: Result = json.loads(output)
    result["server_cpu"] = sum(used.values())
    result["jit_cpu"] = sum(cpu for (_, name), cpu in used.items() if "CompilerThre" in name)
    figures = "; ".join(f"{label} {value(result):.1f}" for label, value in ROWS.items())
    log(f"{cluster.name}, {shape}: {figures}; JIT {jit_share([result]):.0%}")
    return result


def warm_up(cluster: Cluster, options: argparse.Namespace) -> None:
    deadline = time.monotonic() + options.warm_up
    run_round(cluster, SHAPES[-1], options.seconds)
    while cluster.has_jit and time.monotonic() < deadline:
        if jit_share([run_round(cluster, shape, 3 * options.seconds) for shape in SHAPES[2:]]) < WARM_JIT_SHARE:
            return


def print_row(title: str, columns: list[list[float]]) -> None:
    ratio = statistics.median(columns[-1]) / statistics.median(columns[0])
    print(f"| {title} | {' | '.join(cell(values) for values in columns)} | {ratio:.2f} |")


def compare(options: argparse.Namespace) -> None:
    franz.build(CLIENT)
    with ExitStack() as cleanup:
        work = Path(tempfile.mkdtemp(prefix="transactions.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, work, ignore_errors=True)
        port = free_port_base()
        systems: list[type[Cluster]] = [*([] if options.without_kafka else [Kafka]), SteleWithLibrdkafka]
        if options.beside:
            security.Before.program = options.beside
            systems = [security.Before, SteleWithLibrdkafka]
        clusters = [system(work, port + index * PORTS_PER_CLUSTER, options) for index, system in enumerate(systems)]
        for cluster in clusters:
            cleanup.callback(cluster.kill_all)
            cluster.start()
            warm_up(cluster, options)
        results: dict[tuple[tuple[int, int], Cluster], list[Result]] = {(s, c): [] for s in SHAPES for c in clusters}
        for index in range(options.rounds):
            for shape in SHAPES:
                for cluster in clusters[:: -1 if index % 2 else 1]:
                    results[shape, cluster].append(run_round(cluster, shape, options.seconds))
        gaps = [
            [run_round(cluster, SHAPES[0], 0, kills=True)["first_ms"] for _ in range(1 if cluster.has_jit else 5)]
            for cluster in clusters
        ]
    print(f"\n| Median (range) | {' | '.join(cluster.name for cluster in clusters)} | Ratio |")
    print("|---|" + "---:|" * (len(clusters) + 1))
    for label, value in ROWS.items():
        for shape in SHAPES:
            print_row(f"{shape[0]} × {shape[1]}: {label}", [[value(r) for r in results[shape, c]] for c in clusters])
    print_row("Commits resume after SIGKILL of the coordinator, ms", gaps)
    if clusters[0].has_jit:
        share = jit_share([result for shape in SHAPES for result in results[shape, clusters[0]]])
        print(f"\nThe JIT compiler used {share:.1%} of Kafka's CPU time in the measured rounds.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--before", type=Path, metavar="STELED", help="instead, compare plain producers with this older program")
    add("--beside", type=Path, metavar="STELED", help="compare transactions with this older program, not with Kafka")
    add("--without-kafka", action="store_true", help="measure Stele alone")
    add("--rounds", type=int, default=3, help="measured rounds of each workload")
    add("--seconds", type=float, default=3, help="length of a round")
    add("--warm-up", type=int, default=300, metavar="SECONDS", help="limit for Kafka's warm-up")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    parser.set_defaults(nodes=3, topic_config=[], mb=400)
    options = parser.parse_args()
    if not (BIN / "bench_load").exists():
        raise BenchError(f"{BIN}/bench_load is missing; `make bench-programs` builds it")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if options.before:
        security.Before.program = options.before
        security.compare([security.Before, security.Plain], ["produce", "pipelined"], options)
    else:
        compare(options)


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"transactions.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
