#!/usr/bin/env python3
"""Measures tiered storage and restores on one node, each beside its baseline, and prints a Markdown table."""

import argparse
import base64
import hashlib
import json
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
import franz
from clusters import Stele, free_port_base
from harness import BIN, ROOT, BenchError, Result, cell, log, run, wait_for, without_pause
from slow_store import SlowStore
from workloads import CONSUMER, LATENCY_RATE, define_workloads

OBJECT_BYTES, RANGE_BYTES, PARALLEL_GETS = 64 << 20, 4 << 20, 8  # as a node uses them
BUCKET = "logs"  # of seaweedfs.sh
TIERED = ["remote.storage.enable=true", "local.retention.ms=1"]
CPUS = sorted(os.sched_getaffinity(0))

# A label, and what Stele and the baseline have measured.
Rows = dict[str, tuple[float, float]]


def set_cpus(pids: Iterable[int], cpus: Iterable[int]) -> None:
    for pid in pids:
        for task in Path(f"/proc/{pid}/task").iterdir():
            os.sched_setaffinity(int(task.name), cpus)


class Bench:
    def __init__(self, cleanup: ExitStack, options: argparse.Namespace) -> None:
        self.options, self.cleanup = options, cleanup
        self.work = Path(tempfile.mkdtemp(prefix="tiering.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, self.work, ignore_errors=True)
        port = int(os.environ["AWS_ENDPOINT_URL"].rpartition(":")[2])
        self.store = SlowStore(cleanup, port, options.delay_ms / 1000, self.work / "requests")
        os.environ["AWS_ENDPOINT_URL"] = self.store.url
        self.records = options.mb * 10**6 // 1024
        self.node_count = 0

    def new_node(self, *settings: str, url: str | None = None) -> Node:
        """With an empty `url` the node has no bucket. By default it has a prefix of its own."""
        self.node_count += 1
        home = self.work / str(self.node_count)
        home.mkdir()
        node = Node(home, free_port_base(), self.options)
        node.url = f"s3://{BUCKET}/{self.node_count}" if url is None else url
        if node.url:
            node.settings = [f"remote.storage.url={node.url}", "log.retention.check.interval.ms=200", *settings]
        self.cleanup.callback(node.kill_all)
        return node

    @contextmanager
    def node(self, *settings: str, url: str | None = None, program: Path = Stele.program) -> Iterator[Node]:
        node = self.new_node("remote.upload.interval.ms=1000", *settings, url=url)
        node.program = program
        node.start()
        wait_for("the node", lambda: node.stele("topic", "list"))
        yield node
        node.kill_all()
        shutil.rmtree(node.dir)

    @contextmanager
    def store_apart(self, node: Node) -> Iterator[None]:
        """Gives the store the last CPU, and the node and new clients the others, as if they were two machines."""
        script = os.getppid()  # seaweedfs.sh, whose other child is the store
        children = map(int, Path(f"/proc/{script}/task/{script}/children").read_text().split())
        far, near = {self.store.pid, *children} - {os.getpid()}, {os.getpid(), node.pid(1)}
        set_cpus(far, CPUS[-1:])
        set_cpus(near, CPUS[:-1] or CPUS)
        yield
        set_cpus(far | near, CPUS)

    def curl(self, transfers: list[list[str]], parallel: int) -> Result:
        keys = f"{os.environ['AWS_ACCESS_KEY_ID']}:{os.environ['AWS_SECRET_ACCESS_KEY']}"
        common = ["--fail", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", keys, "--output", os.devnull]
        common += ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        words = [word for transfer in transfers for word in ("--next", *common, *transfer)][1:]
        began, cpu = time.monotonic(), children_cpu()
        run("curl", "--no-progress-meter", "--parallel", "--parallel-immediate", "--parallel-max", str(parallel), *words)
        return {"seconds": time.monotonic() - began, "cpu": children_cpu() - cpu}


class Node(Stele):
    url = ""

    def stele(self, *arguments: str) -> Any:
        return json.loads(run(BIN / "stele", "-b", self.servers, "-o", "json", *arguments))

    def fill(self, topic: str, records: int, partitions: int = 1) -> None:
        self.create(topic, partitions)
        workload = define_workloads(partitions, records * 1024 / 10**6, 1)["produce"]
        with self.connected_load(
            topic, "produce", f"--partitions={partitions}", *workload.arguments, f"--records={records}"
        ) as go:
            go()

    def tier(self, topic: str) -> None:
        self.stele("config", "set", "--topic", topic, *TIERED)

    def await_bucket(self, topic: str, field: str = "local_start_offset") -> None:
        """Waits until that field of the bucket's description has reached the end of each log."""

        def has_reached() -> bool:
            logs = self.stele("log", "explain", topic)["logs"]
            return all(each.get("bucket", {}).get(field) == each["log_end_offset"] for each in logs)

        wait_for(f"the {field} of {topic}", has_reached)

    def fill_bucket(self, topic: str, records: int, partitions: int = 1) -> None:
        self.fill(topic, records, partitions)
        self.tier(topic)
        self.await_bucket(topic)

    def cpu(self) -> float:
        """Includes the threads that have ended."""
        ticks = Path(f"/proc/{self.pid(1)}/stat").read_text().rpartition(")")[2].split()[11:13]
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")

    def peak_mib(self) -> float:
        return int(Path(f"/proc/{self.pid(1)}/status").read_text().partition("VmHWM:")[2].split()[0]) / 1024

    def consume(self, topic: str, records: int) -> Result:
        """Adds the seconds from the assignment to the last record."""
        with self.connected_load(topic, "consume", "--partitions=1", *CONSUMER, f"--records={records}") as go:
            began = time.monotonic()
            return go() | {"whole_seconds": time.monotonic() - began}

    def forget_cache(self) -> None:
        self.kill(1)
        self.restart(1)
        wait_for("the restart", lambda: self.stele("topic", "list"))


def children_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def upload_with_curl(bench: Bench, segment: Path) -> tuple[float, list[tuple[str, int]]]:
    """Returns the CPU seconds of curl and of its Content-MD5 headers, and the URL and size of each object."""
    objects: list[tuple[str, int]] = []
    transfers, md5_cpu = [], 0.0
    with segment.open("rb") as source:
        while data := source.read(OBJECT_BYTES):
            part = bench.work / f"part{len(objects)}"
            part.write_bytes(data)
            began = time.process_time()
            digest = base64.b64encode(hashlib.md5(part.read_bytes()).digest()).decode()
            md5_cpu += time.process_time() - began
            objects.append((f"{bench.store.url}/{BUCKET}/curl/{part.name}", len(data)))
            transfers.append(["--header", f"Content-MD5: {digest}", "--upload-file", str(part), objects[-1][0]])
    return md5_cpu + bench.curl(transfers, 1)["cpu"], objects


def upload_and_read(bench: Bench, node: Node, topic: str) -> Rows:
    node.fill(topic, bench.records)
    segment = next(node.dir.glob(f"node1/data/{topic}-0/*.log"))
    gigabytes = segment.stat().st_size / 1e9
    curl_cpu, objects = upload_with_curl(bench, segment)
    before = node.cpu()
    node.tier(topic)
    node.await_bucket(topic, "end_offset")
    node_cpu = node.cpu() - before
    node.await_bucket(topic)
    ranges = [
        ["--range", f"{pos}-{pos + RANGE_BYTES - 1}", url] for url, size in objects for pos in range(0, size, RANGE_BYTES)
    ]
    bench.curl(ranges, PARALLEL_GETS)  # both sides find the store warm
    node.consume(topic, bench.records)
    node.forget_cache()
    node.consume("other", 1)  # loads libcurl and connects
    first_s = node.consume(topic, 1)["whole_seconds"]
    node.forget_cache()
    node.consume("other", 1)
    run("sync", "-f", bench.work)
    read_s = node.consume(topic, bench.records)["whole_seconds"]
    curl_s = bench.curl(ranges, PARALLEL_GETS)["seconds"]
    return {
        "Upload: CPU, s per GB; curl": (node_cpu / gigabytes, curl_cpu / gigabytes),
        "One consumer of the bucket, MB/s; parallel GETs by curl": (gigabytes * 1e3 / read_s, gigabytes * 1e3 / curl_s),
        "Its first record, ms; the store's delay": (first_s * 1000, bench.options.delay_ms),
    }


def bulk(bench: Bench) -> Iterator[Rows]:
    with bench.node() as node:
        node.fill_bucket("other", 1)
        for index in range(bench.options.rounds):
            yield upload_and_read(bench, node, f"bulk{index}")


@contextmanager
def cold_consumer(node: Node, records: int) -> Iterator[None]:
    """Reads the topic `bulk` again and again, on the store's CPU."""
    command = node.load_command("bulk", "consume", "--partitions=1", *CONSUMER, f"--records={records}")
    loop = ["sh", "-c", 'while :; do echo | "$@" >/dev/null 2>&1; done', "sh", *command]
    with subprocess.Popen(["taskset", "--cpu-list", str(CPUS[-1]), *loop], process_group=0) as process:
        try:
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def tail_latency(bench: Bench) -> Iterator[Rows]:
    """The measured topics are tiered too, so they have uploads that wait during the outage."""
    workload = define_workloads(1, 1, bench.options.seconds)["latency"]

    def tail(node: Node) -> Result:
        with franz.connected_load(node, partitions=1, rate=LATENCY_RATE, duration=f"{bench.options.seconds}s") as go:
            return go()

    def measure(node: Node) -> tuple[float, float]:
        producer = without_pause(lambda: node.measure("latency", workload))
        return producer["p99_ms"], without_pause(lambda: tail(node))["p99_ms"]

    with bench.node() as node, bench.store_apart(node):
        node.fill_bucket("bulk", bench.records)
        node.topic_settings.append(TIERED[0])
        node.create("latency", 1)
        run("sync", "-f", bench.work)
        for _ in range(bench.options.rounds):
            calm = measure(node)
            with cold_consumer(node, bench.records):
                results = {"during cold reads": measure(node)}
                with bench.store.outage():
                    results["with the store down"] = measure(node)
            yield {
                f"p99 of {who} {when}, ms; without": (figures[at], calm[at])
                for when, figures in results.items()
                for at, who in enumerate(("a producer", "a tailing consumer"))
            }


def seconds_until_served(node: Node, start: Callable[[], object]) -> float:
    """Until every partition has taken a write, and a consumer has the topic's oldest record."""
    began = time.monotonic()
    start()
    wait_for("the node", lambda: node.stele("topic", "list"))
    with node.connected_load("wide", "produce", f"--partitions={node.directories('wide')}", "acks=all"):
        node.consume("wide", 1)
    return time.monotonic() - began


def restore_once(bench: Bench, megabytes: int) -> Rows:
    partitions = bench.options.partitions
    with bench.node("remote.backup.enable=true") as node:
        node.fill_bucket("wide", megabytes * 10**6 // 1024, partitions)
        wait_for("the backup", lambda: node.stele("backup", "status")["lost_offsets"] == 0)
        node.kill(1)
        restored = bench.new_node(url=node.url)

        def restore_and_start() -> None:
            (restored.dir / "node1").mkdir()
            run(BIN / "stele", "backup", "restore", node.url, "--to", restored.dir / "node1/data", "--yes")
            restored.restart(1)

        run("sync", "-f", bench.work)
        restore_s = seconds_until_served(restored, restore_and_start)
        restored.kill_all()
        restart_s = seconds_until_served(node, lambda: node.restart(1))
    return {f"Restore of {partitions:,} partitions with {megabytes:,} MB, s; a restart": (restore_s, restart_s)}


def restore(bench: Bench) -> Iterator[Rows]:
    for megabytes in (bench.options.mb // 50 + 1, 2 * bench.options.mb):
        yield restore_once(bench, megabytes)


def memory(bench: Bench) -> Iterator[Rows]:
    count = bench.options.consumers
    records = 2 * bench.records // count
    topics = [f"cold{i}" for i in range(count)]
    with bench.node("memory.limit=128MiB") as node:
        for topic in topics:
            node.fill(topic, records)
            node.tier(topic)
        for topic in topics:
            node.await_bucket(topic)
        for _ in range(bench.options.rounds):
            node.forget_cache()
            with ExitStack() as stack, ThreadPoolExecutor(count) as threads:
                arguments = ["--partitions=1", *CONSUMER, f"--records={records}"]
                consumers = [stack.enter_context(node.connected_load(t, "consume", *arguments)) for t in topics]
                list(threads.map(lambda go: go(), consumers))
            yield {f"Peak memory with {count} cold consumers, MiB; memory.limit": (node.peak_mib(), 128)}
    for _ in range(bench.options.rounds if bench.options.before else 0):
        with bench.node(url="") as now, bench.node(url="", program=bench.options.before) as before:
            yield {"Memory of a new node without a bucket, MiB; the older program": (now.peak_mib(), before.peak_mib())}


def count_requests(lines: list[str], topic_ids: dict[str, str]) -> Counter[tuple[str, str]]:
    """By whose work they are, and by their kind."""
    counts: Counter[tuple[str, str]] = Counter()
    for line in lines:
        kind = "LIST" if "list-type" in line else line.partition(" ")[0]
        owner = next((name for name, topic_id in topic_ids.items() if topic_id in line), "controller")
        counts["marker" if "/bucket-" in line else owner, kind] += 1
    return counts


def requests(bench: Bench) -> Iterator[Rows]:
    """A day passes in 288 s, with all times divided by 300. Ten partitions are always written, and the others never."""
    day_s, written = 288, 10
    times = ["remote.delete.delay.ms=12000", f"remote.backup.history.ms={day_s * 1000}"]
    with bench.node("remote.backup.enable=true", *times) as node:
        node.fill("idle", 20 * bench.options.partitions, bench.options.partitions - written)
        node.stele("topic", "create", "written", "-p", str(written), "-c", "retention.ms=12s", "-c", "segment.ms=1s")
        topics = node.stele("topic", "describe", "idle", "written")["topics"]
        topic_ids = {topic["name"]: topic["id"] for topic in topics}
        producer = [str(BIN / "stele"), "-b", node.servers, "produce", "written", "--key-separator", ":"]
        with subprocess.Popen(producer, stdin=subprocess.PIPE) as process, ThreadPoolExecutor(1) as thread:
            days = thread.submit(lambda: [bench.store.requests_during(day_s) for _ in range(3)])
            assert process.stdin is not None
            while not wait([days], timeout=0.1).done:
                process.stdin.write(b"".join(b"%d:value\n" % key for key in range(10 * written)))
                process.stdin.flush()
    first, second, third = (count_requests(lines, topic_ids) for lines in days.result())
    yield {
        f"{kind}s, {owner}: on the third day; on all three": (third[owner, kind], count)
        for (owner, kind), count in sorted((first + second + third).items())
    }


MEASURES = {"bulk": bulk, "latency": tail_latency, "restore": restore, "memory": memory, "requests": requests}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--only", nargs="+", choices=MEASURES, default=list(MEASURES)[:-1], help="what to measure")
    add("--before", type=Path, metavar="STELED", help="compare the memory without a bucket with this older program")
    add("--rounds", type=int, default=3, help="measured rounds")
    add("--mb", type=int, default=500, help="size of the tiered topic, at most 1000")
    add("--seconds", type=int, default=3, help="of each latency measurement")
    add("--partitions", type=int, default=1000, help="of the restored topic")
    add("--consumers", type=int, default=100, help="that read from the bucket under the memory limit")
    add("--delay-ms", type=float, default=30, help="of each response of the store")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    add("--beside-store", action="store_true", help=argparse.SUPPRESS)
    parser.set_defaults(nodes=1, topic_config=[])
    options = parser.parse_args()
    if not (BIN / "bench_load").exists():
        raise BenchError(f"{BIN}/bench_load is missing; `make bench-programs` builds it")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if "latency" in options.only:
        franz.build(franz.LOAD)
    if not options.beside_store:
        with tempfile.TemporaryDirectory(prefix="store.", dir=options.dir) as directory:
            script = ROOT / "cluster-tests/compat/seaweedfs.sh"
            sys.exit(subprocess.call([script, directory, sys.executable, *sys.argv, "--beside-store"]))
    rows: dict[str, list[tuple[float, float]]] = defaultdict(list)
    with ExitStack() as cleanup:
        bench = Bench(cleanup, options)
        for name in options.only:
            for measured in MEASURES[name](bench):
                for label, pair in measured.items():
                    log(f"{label}: {pair[0]:.2f}; {pair[1]:.2f}")
                    rows[label].append(pair)
    print("| Median (range); baseline | Stele | Baseline | Ratio |\n|---|---:|---:|---:|")
    for label, pairs in rows.items():
        columns = [a for a, _ in pairs], [b for _, b in pairs], [a / b for a, b in pairs]
        print(f"| {label} | {' | '.join(map(cell, columns))} |")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"tiering.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
