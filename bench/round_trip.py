#!/usr/bin/env python3
"""Measures write latency and one partition's throughput on three nodes that are a round trip apart.

The clients have no delay. The script needs root: it runs in a network namespace of its own, in which every packet
between nodes passes a TUN device. So the nodes' TCP connections see the delay, as on a real link.
"""

import argparse
import fcntl
import multiprocessing
import os
import select
import signal
import struct
import subprocess
import sys
import tempfile
import time
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from multiprocessing.sharedctypes import Synchronized
from pathlib import Path

from clusters import BROKER, SteleWithLibrdkafka
from harness import BIN, BenchError, Result, cell, log, run
from workloads import BATCHED, IN_FLIGHT, LATENCY_RATE, PIPELINED, Workload

INSIDE = "STELE_ROUND_TRIP_INSIDE"
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
NEAR, FAR = "10.88.0.1", "10.88.0.2"  # nodes listen on NEAR, and reach each other at FAR
PORT = 15000
PEER_PORTS = 50  # above a node's client port
LONE_RATE = 10


def reflect(device: int, one_way_s: "Synchronized[float]") -> None:
    """Returns each packet after the delay, with its addresses swapped. That leaves its checksums valid."""
    held: deque[tuple[float, bytes]] = deque()
    while True:
        wait_s = max(0.0, held[0][0] - time.monotonic()) if held else None
        if select.select([device], [], [], wait_s)[0]:
            packet = os.read(device, 65536)
            if packet[0] >> 4 == 4:
                swapped = b"".join((packet[:12], packet[16:20], packet[12:16], memoryview(packet)[20:]))
                held.append((time.monotonic() + one_way_s.value, swapped))
        while held and held[0][0] <= time.monotonic():
            os.write(device, held.popleft()[1])


def start_link(cleanup: ExitStack) -> "Synchronized[float]":
    """Returns the one-way delay in seconds, which the caller may change."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"far", IFF_TUN | IFF_NO_PI))
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", NEAR, "peer", FAR, "dev", "far")
    run("ip", "link", "set", "far", "up", "mtu", "65535", "txqueuelen", "10000")
    context = multiprocessing.get_context("fork")
    one_way_s: Synchronized[float] = context.Value("d", 0.0)
    process = context.Process(target=reflect, args=(device, one_way_s), daemon=True)
    process.start()
    cleanup.callback(process.kill)
    return one_way_s


class DistantStele(SteleWithLibrdkafka):
    def __init__(self, work: Path, port: int, options: argparse.Namespace, programs: Path) -> None:
        super().__init__(work, port, options)
        self.steled = programs / "steled"
        self.settings: list[str] = options.set

    def command(self, node: int, home: Path) -> list[str]:
        port = self.port + node
        settings = [
            *BROKER,
            f"listeners=CLIENT://127.0.0.1:{port},PEER://{NEAR}:{port + PEER_PORTS}",
            f"advertised.listeners=CLIENT://127.0.0.1:{port},PEER://{FAR}:{port + PEER_PORTS}",
            "listener.security.protocol.map=CLIENT:PLAINTEXT,PEER:PLAINTEXT",
            "inter.broker.listener.name=PEER",
            *self.settings,
        ]
        peers = ",".join(f"{FAR}:{self.port + peer + PEER_PORTS}" for peer in self.nodes)
        command = [str(self.steled), "--data", str(home / "data"), "--peers", peers, "--node", str(node)]
        return command + [word for setting in settings for word in ("--set", setting)]


@contextmanager
def running_cluster(programs: Path, options: argparse.Namespace) -> Iterator[DistantStele]:
    with tempfile.TemporaryDirectory(prefix="round-trip.", dir=options.dir) as work:
        cluster = DistantStele(Path(work), PORT, options, programs)
        try:
            cluster.start()
            yield cluster
        finally:
            cluster.kill_all()


def measure(programs: Path, one_way_s: "Synchronized[float]", options: argparse.Namespace) -> dict[str, float]:
    """Each delay gets a new cluster, because TCP's congestion control remembers a connection's shortest round trip."""

    def produce(cluster: DistantStele, arguments: list[str]) -> Result:
        with cluster.temporary_topic("distant", 1) as topic:
            cluster.leader_with_full_isr(topic)
            timed = [*arguments, "--size=1024", f"--ms={options.seconds * 1000}"]
            return cluster.measure(topic, Workload(topic, "", "produce", 1, timed, {}))

    def round_trips(cluster: DistantStele, rate: int) -> float:
        paced = [*PIPELINED, f"--rate={rate}", f"--records={rate * options.seconds}"]
        return float(produce(cluster, paced)["p50_ms"] / options.ms)

    def megabytes_per_second(cluster: DistantStele) -> float:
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
    if INSIDE not in os.environ:
        os.execvpe("unshare", ["unshare", "--net", sys.executable, *sys.argv], os.environ | {INSIDE: "1"})
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as cleanup:
        one_way_s = start_link(cleanup)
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
