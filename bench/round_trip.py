#!/usr/bin/env python3
"""Measures write latency and one partition's throughput on three nodes that are a round trip apart.

The clients have no delay. The script needs root.
"""

import argparse
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from multiprocessing.sharedctypes import Synchronized
from pathlib import Path

import link
from clusters import SteleWithLibrdkafka
from harness import BIN, BenchError, Result, cell, log
from workloads import BATCHED, IN_FLIGHT, LATENCY_RATE, PIPELINED, Workload

PORT = 15000
LONE_RATE = 10


@contextmanager
def running_cluster(programs: Path, options: argparse.Namespace) -> Iterator[SteleWithLibrdkafka]:
    with tempfile.TemporaryDirectory(prefix="round-trip.", dir=options.dir) as work:
        cluster = SteleWithLibrdkafka(Path(work), PORT, options)
        cluster.program, cluster.settings, cluster.is_distant = programs / "steled", options.set, True
        try:
            cluster.start()
            yield cluster
        finally:
            cluster.kill_all()


def measure(programs: Path, one_way_s: Synchronized[float], options: argparse.Namespace) -> dict[str, float]:
    """Each delay gets a new cluster, because TCP's congestion control remembers a connection's shortest round trip."""

    def produce(cluster: SteleWithLibrdkafka, arguments: list[str]) -> Result:
        with cluster.temporary_topic("distant", 1) as topic:
            cluster.leader_with_full_isr(topic)
            timed = [*arguments, "--size=1024", f"--ms={options.seconds * 1000}"]
            return cluster.measure(topic, Workload(topic, "", "produce", 1, timed, {}))

    def round_trips(cluster: SteleWithLibrdkafka, rate: int) -> float:
        paced = [*PIPELINED, f"--rate={rate}", f"--records={rate * options.seconds}"]
        return float(produce(cluster, paced)["p50_ms"] / options.ms)

    def megabytes_per_second(cluster: SteleWithLibrdkafka) -> float:
        result = produce(cluster, [*BATCHED, f"{IN_FLIGHT}=16", "--window=24576"])
        return result["records"] * 1024 / 1e6 / result["seconds"]

    one_way_s.value = 0
    with running_cluster(programs, options) as cluster:
        near = megabytes_per_second(cluster)
    one_way_s.value = options.ms / 2000
    with running_cluster(programs, options) as cluster:
        far = megabytes_per_second(cluster)
        return {
            "median latency of a lone write, round trips": round_trips(cluster, LONE_RATE),
            f"median latency at {LATENCY_RATE} writes/s, round trips": round_trips(cluster, LATENCY_RATE),
            "one partition without delay, MB/s": near,
            "one partition with delay, MB/s": far,
            "with delay against without, %": 100 * far / near,
        }


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="*", type=Path, default=[BIN], help="directories that hold a steled")
    parser.add_argument("--ms", type=float, default=20, help="the round trip (default: 20)")
    parser.add_argument("--seconds", type=int, default=4, help="of each measurement (default: 4)")
    parser.add_argument("--rounds", type=int, default=3, help="in which the programs take turns (default: 3)")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a setting of every node")
    parser.add_argument("--tcp-wmem", type=int, metavar="BYTES", help="the largest send buffer (usually 4 MiB)")
    parser.add_argument("--dir", default=tempfile.gettempdir(), help="where the nodes keep their data")
    parser.set_defaults(nodes=3, topic_config=[])
    options = parser.parse_args()
    if options.ms <= 0 or options.seconds < 1 or options.rounds < 1:
        parser.error("--ms, --seconds and --rounds must be positive")
    return options


def main() -> None:
    options = parse_options()
    if not (BIN / "bench_load").exists():
        raise BenchError(f"{BIN}/bench_load is missing; `make bench-vs-kafka` builds it")
    link.enter_namespace()
    if options.tcp_wmem:  # the setting belongs to the namespace
        Path("/proc/sys/net/ipv4/tcp_wmem").write_text(f"4096 16384 {options.tcp_wmem}")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as cleanup:
        one_way_s = link.start_link(cleanup)
        results: list[list[dict[str, float]]] = [[] for _ in options.programs]
        for _ in range(options.rounds):
            for programs, rounds in zip(options.programs, results):
                rounds.append(measure(programs, one_way_s, options))
                log(f"{programs}: {', '.join(f'{value:.2f}' for value in rounds[-1].values())}")
    print(f"| {options.ms:g} ms round trip | {' | '.join(map(str, options.programs))} |")
    print("|---" * (len(results) + 1) + "|")
    for row in results[0][0]:
        print(f"| {row} | {' | '.join(cell([one[row] for one in rounds]) for rounds in results)} |")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"round_trip.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
