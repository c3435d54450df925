#!/usr/bin/env python3
"""Times one node of Stele, and then one of Kafka, from its start after SIGKILL until every partition takes a write.

Each is measured empty, and with half-full active segments that are not in the page cache. One data set exists at a time.
"""

import argparse
import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

from clusters import Cluster, Kafka, Stele, free_port_base
from harness import ROOT, BenchError, log, number, run, wait_for

PRODUCE, CREATE_TOPICS = 0, 19
TOPIC = b"\0\0\0\1\0\4full"  # an array of one topic, up to its name
PARTITION_BYTES, BATCH_RECORDS = 500 * 10**6, 16


def make_batch() -> bytes:
    """Records of 1,000 bytes, which fill the default batch.size of Kafka's producer."""
    now = int(time.time() * 1000)
    covered = struct.pack(">hiqqqhii", 0, BATCH_RECORDS - 1, now, now, -1, -1, -1, BATCH_RECORDS)
    for delta in range(BATCH_RECORDS):
        covered += b"\xde\x0f\0\0" + bytes([2 * delta]) + b"\x01\xd0\x0f" + os.urandom(1000) + b"\0"
    crc = 0xFFFFFFFF
    for byte in covered:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return struct.pack(">qiibI", 0, len(covered) + 9, -1, 2, crc ^ 0xFFFFFFFF) + covered


def call(cluster: Cluster, api: int, body: bytes, times: int = 1) -> bytes:
    """Sends a request of version 3 so many times, and returns the last response."""
    request, response = struct.pack(">ihhih", len(body) + 10, api, 3, 0, 0) + body, b""
    try:
        with socket.create_connection(("127.0.0.1", cluster.port + 1), 600) as peer, peer.makefile("rb") as reader:
            peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for _ in range(times):
                peer.sendall(request)
                response = reader.read(struct.unpack(">i", reader.read(4))[0])
    except (OSError, struct.error) as error:
        raise BenchError(f"{cluster.name}: {error}") from None
    return response[4:]


def produce(cluster: Cluster, request: bytes, times: int = 1) -> int:
    """Returns the lowest base offset of the last batches."""
    rows = list(struct.iter_unpack(">ihqq", call(cluster, PRODUCE, request, times)[len(TOPIC) + 4 : -4]))
    if errors := {row[1] for row in rows} - {0}:
        raise BenchError(f"{cluster.name} refused a write with {errors}")
    return int(min(row[2] for row in rows))


def time_restart(cluster: Cluster, request: bytes) -> list[float]:
    """Returns the seconds, the MB read from the disk, and the CPU seconds."""
    acknowledged, offset = produce(cluster, request), None
    threads = Path(f"/proc/{cluster.pid(1)}/task")
    cluster.kill(1)
    wait_for("the end of the process", lambda: len(list(threads.glob("*"))) <= 1)
    run("sync", "-f", cluster.dir, timeout=None)
    for path in cluster.dir.glob("node1/data/full-*/*"):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    began = time.monotonic()
    with suppress(subprocess.TimeoutExpired):  # Kafka opens its port only after the recovery
        cluster.restart(1)
    while offset is None and time.monotonic() < began + 1800:
        try:
            offset = produce(cluster, request)
        except BenchError:
            time.sleep(0.01)
    seconds = time.monotonic() - began
    if offset is None or offset <= acknowledged:
        raise BenchError(f"{cluster.name} did not come back with all its records")
    process = Path(f"/proc/{cluster.pid(1)}")
    read_bytes = int((process / "io").read_text().split("read_bytes:")[1].split()[0])
    ticks = sum(map(int, (process / "stat").read_text().split()[13:15]))
    return [seconds, read_bytes / 1e6, ticks / os.sysconf("SC_CLK_TCK")]


def measure(cluster: Cluster, options: argparse.Namespace) -> None:
    batch, partitions = make_batch(), max(1, round(options.gb * 1e9 / PARTITION_BYTES))
    request = struct.pack(">hhi", -1, -1, 60000) + TOPIC + struct.pack(">i", partitions)
    request += b"".join(struct.pack(">ii", partition, len(batch)) + batch for partition in range(partitions))
    cluster.start()
    create = TOPIC + struct.pack(">ihiii?", partitions, 1, 0, 0, 60000, False)
    wait_for("the topic", lambda: call(cluster, CREATE_TOPICS, create) and produce(cluster, request) >= 0)
    for gb in (0, options.gb):
        if times := int(gb * 1e9 / partitions / len(batch)):
            log(f"writing {gb:g} GB to {cluster.name}")
            if produce(cluster, request, times) < times * BATCH_RECORDS:
                raise BenchError(f"{cluster.name} refused some writes")
            run("sync", "-f", cluster.dir, timeout=None)
            time.sleep(options.idle)
        print(f"| {cluster.name} | {gb:g} | {' | '.join(map(number, time_restart(cluster, request)))} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gb", type=float, default=2, help="of active segments, 0.5 in each partition (default: 2)")
    parser.add_argument("--idle", type=float, default=70, help="seconds between the load and the kill (default: 70)")
    parser.add_argument("--dir", type=Path, default=ROOT / "build", help="for the data (default: build)")
    parser.add_argument("--without-kafka", action="store_true")
    options = parser.parse_args(namespace=argparse.Namespace(nodes=1, topic_config=[]))
    if shutil.disk_usage(options.dir).free < (options.gb + 1) * 1e9:
        raise BenchError(f"{options.dir} needs {options.gb + 1:g} GB of free space")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print("| After SIGKILL | Active segments, GB | Restart, s | Read, MB | CPU, s |\n|---|---:|---:|---:|---:|")
    systems: list[type[Cluster]] = [Stele] if options.without_kafka else [Stele, Kafka]
    for system in systems:
        with tempfile.TemporaryDirectory(prefix="kill-restart.", dir=options.dir) as work:
            cluster = system(Path(work).resolve(), free_port_base(), options)
            try:
                measure(cluster, options)
            finally:
                cluster.kill_all()


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"kill_restart.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
