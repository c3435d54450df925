#!/usr/bin/env python3
"""Compares Stele with Kafka on this machine and prints a Markdown table. docs/bench.md describes the method."""

import argparse
import json
import os
import platform
import random
import re
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import textwrap
import time
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BIN = Path(os.environ.get("STELE_BIN", ROOT / "build/release/bin"))
KAFKA_HOME = Path(os.environ.get("KAFKA_PEER", ROOT / "build/kafka-peer"))
STARTED = time.monotonic()

# A workload is warm when its last AGREEING_ROUNDS rounds are within TOLERANCE of their median, in throughput and in
# server CPU time per record, and the JIT compiler took at most JIT_SHARE of the server CPU time in these rounds.
AGREEING_ROUNDS = 3
TOLERANCE = 0.10
JIT_SHARE = 0.05
NOISY_ROUNDS = 6

TIMEOUT_S = 90
LATENCY_RATE = 500
BROKER_SESSION = ["broker.session.timeout.ms=9000", "broker.heartbeat.interval.ms=2000"]  # the defaults of both
BROKER = [*BROKER_SESSION, "log.segment.delete.delay.ms=100", "auto.create.topics.enable=false"]
PRODUCER = ["acks=all", "max.in.flight.requests.per.connection=5", "compression.type=none"]
CONSUMER = ["max.partition.fetch.bytes=1048576", "check.crcs=true", "isolation.level=read_uncommitted"]
# An idempotent librdkafka 2.0 producer busy-waits while five records are in flight and more are queued, which takes a
# CPU from the brokers. So single records have a window of five, and batches are sent without idempotence.
UNBATCHED = [*PRODUCER, "enable.idempotence=true", "batch.size=1", "linger.ms=0", "--window=5"]
BATCHED = [*PRODUCER, "enable.idempotence=false", "batch.size=1000000", "linger.ms=100", "--window=24576"]

Result = dict[str, float]


class BenchError(Exception):
    pass


@dataclass(frozen=True)
class Workload:
    topic: str
    title: str
    command: str
    partitions: int
    arguments: list[str]
    rows: dict[str, Callable[[Result], float]]


def log(message: str) -> None:
    print(f"[{time.monotonic() - STARTED:4.0f} s] {message}", file=sys.stderr, flush=True)


def run(*command: str | Path, env: dict[str, str] | None = None, timeout: float | None = TIMEOUT_S) -> str:
    done = subprocess.run(command, env=env, timeout=timeout, capture_output=True, text=True)
    if done.returncode != 0:
        raise BenchError(f"{' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def wait_for(what: str, condition: Callable[[], object]) -> None:
    """Repeats the condition until it is true. A BenchError counts as false."""
    deadline = time.monotonic() + TIMEOUT_S
    reason = ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except BenchError as error:
            reason = f": {error}"
        time.sleep(0.1)
    raise BenchError(f"timed out waiting for {what}{reason}")


class Cluster(ABC):
    """Nodes 1 to N of one system. Node i listens on port + i."""

    name: str
    library_settings: dict[str, list[str]] = {}  # by bench_load command
    failover_settings: list[str] = []

    def __init__(self, work: Path, port: int, options: argparse.Namespace) -> None:
        self.dir = work / self.name
        self.dir.mkdir()
        self.port = port
        self.nodes = range(1, options.nodes + 1)
        self.servers = ",".join(f"127.0.0.1:{port + node}" for node in self.nodes)
        self.topic_settings = [f"min.insync.replicas={min(2, options.nodes)}", *options.topic_config]
        self.topic_count = 0

    @abstractmethod
    def start(self) -> None: ...

    @abstractmethod
    def restart(self, node: int) -> None: ...

    @abstractmethod
    def pid(self, node: int) -> int: ...

    @abstractmethod
    def kill(self, node: int) -> None:
        """Sends SIGKILL if the node runs."""

    def kill_all(self) -> None:
        for node in self.nodes:
            self.kill(node)

    def load_command(self, topic: str, command: str, *arguments: str) -> list[str]:
        settings = self.library_settings.get(command, [])
        return [str(BIN / "bench_load"), self.name.lower(), self.servers, topic, command, *settings, *arguments]

    def load(self, topic: str, command: str, *arguments: str) -> str:
        return run(*self.load_command(topic, command, *arguments))

    def create(self, topic: str, partitions: int) -> None:
        shape = [f"--partitions={partitions}", f"--replicas={len(self.nodes)}", *self.topic_settings]
        wait_for(f"{self.name} to create {topic}", lambda: self.load(topic, "create", *shape) == "")
        wait_for(f"the replicas of {topic}", lambda: self.directories(topic) == partitions * len(self.nodes))

    def directories(self, topic: str) -> int:
        return len(list(self.dir.glob(f"node*/data/{topic}-*")))

    @contextmanager
    def temporary_topic(self, prefix: str, partitions: int) -> Iterator[str]:
        """Deleting each round's topic bounds the disk use. The next round starts after the disk is idle again."""
        self.topic_count += 1
        topic = f"{prefix}{self.topic_count}"
        self.create(topic, partitions)
        yield topic
        self.load(topic, "delete")
        wait_for(f"{self.name} to remove the files of {topic}", lambda: self.directories(topic) == 0)
        run("sync", "-f", self.dir)

    def leader_with_full_isr(self, topic: str) -> int:
        state: dict[str, int] = {}

        def is_full() -> bool:
            state.update(json.loads(self.load(topic, "describe")))
            return state["isr"] == len(self.nodes)

        wait_for(f"a full ISR in {self.name}", is_full)
        return state["leader"]

    def thread_cpu(self) -> dict[tuple[Path, str], float]:
        """Returns the CPU seconds of every server thread, by /proc directory and thread name."""
        seconds = {}
        for node in self.nodes:
            for task in Path(f"/proc/{self.pid(node)}/task").iterdir():
                with suppress(OSError):  # the thread has ended
                    name = (task / "comm").read_text()
                    seconds[task, name] = int((task / "schedstat").read_text().split()[0]) / 1e9
        return seconds

    def largest_rss_mib(self) -> float:
        pages = max(int(Path(f"/proc/{self.pid(node)}/statm").read_text().split()[1]) for node in self.nodes)
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20

    @contextmanager
    def connected_load(self, topic: str, command: str, *arguments: str) -> Iterator[Callable[[], Result]]:
        """Starts bench_load and waits until it has connected. Yields a function that runs the measured part."""
        line = ["timeout", str(TIMEOUT_S), *self.load_command(topic, command, *arguments)]
        errors = self.dir / "client.log"
        with (
            errors.open("w") as stderr,
            subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr, text=True) as client,
        ):

            def read_line() -> str:
                assert client.stdout
                if text := client.stdout.readline():
                    return str(text)
                raise BenchError(f"{' '.join(line)} failed with status {client.wait()}:\n{errors.read_text()[-2000:]}")

            def go() -> Result:
                print(file=client.stdin, flush=True)
                return dict(json.loads(read_line()))

            try:
                read_line()
                yield go
            finally:
                client.terminate()

    def measure(self, topic: str, workload: Workload) -> Result:
        partitions = f"--partitions={workload.partitions}"
        with self.connected_load(topic, workload.command, partitions, *workload.arguments) as go:
            before = self.thread_cpu()
            result = go()
            used = {thread: cpu - before.get(thread, 0) for thread, cpu in self.thread_cpu().items()}
        result["server_cpu"] = sum(used.values())
        result["jit_cpu"] = sum(cpu for (_, name), cpu in used.items() if "CompilerThre" in name)
        return result

    def run_round(self, workload: Workload, phase: str) -> Result:
        if workload.command == "consume":
            result = self.measure(workload.topic, workload)
        else:
            with self.temporary_topic(workload.topic, workload.partitions) as topic:
                result = self.measure(topic, workload)
        figures = "; ".join(f"{label} {number(value(result))}" for label, value in workload.rows.items())
        log(f"{phase}, {self.name}, {workload.topic}: {figures}; JIT {jit_share([result]):.0%}")
        return result

    def fail_over(self, topic: str) -> float:
        """Kills the leader under a connected producer. Returns the producer's longest wait in ms."""
        leader = self.leader_with_full_isr(topic)
        arguments = ["--size=100", f"--rate={LATENCY_RATE}", "--records=50", *UNBATCHED, *self.failover_settings]
        with self.connected_load(topic, "produce", *arguments) as go:
            self.kill(leader)
            wait_ms = go()["max_ms"]
        log(f"failover, {self.name}: {wait_ms:.0f} ms")
        self.restart(leader)
        return wait_ms


class Kafka(Cluster):
    name = "Kafka"
    library_settings = {
        "produce": ["socket.nagle.disable=true"],  # as in libstele
        # librdkafka stops fetching for a second whenever its queue is full.
        "consume": ["socket.nagle.disable=true", "queued.min.messages=10000000", "queued.max.messages.kbytes=2097151"],
    }
    # Frequent metadata requests keep librdkafka's backoff out of Kafka's failover time.
    failover_settings = ["topic.metadata.refresh.interval.ms=250", "reconnect.backoff.max.ms=1000"]
    # The heap and collector options of Kafka's start scripts.
    JVM = "-Xms1g -Xmx1g -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35"
    SETTINGS = [
        # The kernel sizes the socket buffers, as it does for Stele. Kafka's fixed defaults are 100 KiB or less.
        "socket.send.buffer.bytes=-1",
        "socket.receive.buffer.bytes=-1",
        "replica.socket.receive.buffer.bytes=-1",
        "log.initial.task.delay.ms=100",  # or deleted topics stay on disk for the first 30 s
    ]

    def script(self, *arguments: str, timeout: float | None = TIMEOUT_S) -> None:
        env = os.environ | {
            "KAFKA_PEER": str(KAFKA_HOME),
            "KAFKA_NODES": str(self.dir),
            "KAFKA_PORT": str(self.port),
            "KAFKA_PEER_CONF": str(self.dir / "settings"),
            "KAFKA_JAVA_OPTS": self.JVM,
        }
        run(ROOT / "cluster-tests/kafka/kafka.sh", *arguments, env=env, timeout=timeout)

    def start(self) -> None:
        (self.dir / "settings").write_text("\n".join(BROKER + self.SETTINGS) + "\n")
        self.script("install", timeout=None)
        self.script("start", str(len(self.nodes)), timeout=2 * TIMEOUT_S)

    def restart(self, node: int) -> None:
        self.script("restart", str(node))

    def pid(self, node: int) -> int:
        return int((self.dir / f"node{node}/pid").read_text())

    def kill(self, node: int) -> None:
        with suppress(FileNotFoundError, ProcessLookupError):
            os.kill(self.pid(node), signal.SIGKILL)
            (self.dir / f"node{node}/pid").unlink()


class Stele(Cluster):
    name = "Stele"

    def __init__(self, work: Path, port: int, options: argparse.Namespace) -> None:
        super().__init__(work, port, options)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def start(self) -> None:
        for node in self.nodes:
            (self.dir / f"node{node}").mkdir()
            self.restart(node)

    def restart(self, node: int) -> None:
        home = self.dir / f"node{node}"
        command = [str(BIN / "steled"), "--data", str(home / "data"), "--listen", f"127.0.0.1:{self.port + node}"]
        if len(self.nodes) > 1:
            command += ["--peers", self.servers, "--node", str(node)]
        for setting in BROKER:
            command += ["--set", setting]
        with (home / "out.log").open("a") as output:
            self.processes[node] = subprocess.Popen(command, stdout=output, stderr=output)

    def pid(self, node: int) -> int:
        return self.processes[node].pid

    def kill(self, node: int) -> None:
        if process := self.processes.pop(node, None):
            process.kill()
            process.wait()


def define_workloads(options: argparse.Namespace) -> dict[str, Workload]:
    records = options.mb * 10**6 // 1024
    bulk: dict[str, Callable[[Result], float]] = {
        "MB/s": lambda r: r["records"] * 1024 / 1e6 / r["seconds"],
        "server CPU, s per GB": lambda r: r["server_cpu"] / (r["records"] * 1024 / 1e9),
        "client CPU, s per GB": lambda r: r["client_cpu"] / (r["records"] * 1024 / 1e9),
    }
    requests: dict[str, Callable[[Result], float]] = {
        "requests/s": lambda r: r["records"] / r["seconds"],
        "server CPU, µs per request": lambda r: r["server_cpu"] / r["records"] * 1e6,
        "client CPU, µs per request": lambda r: r["client_cpu"] / r["records"] * 1e6,
    }
    latency: dict[str, Callable[[Result], float]] = {
        "p50, ms": lambda r: r["p50_ms"],
        "p99, ms": lambda r: r["p99_ms"],
        "achieved records/s": lambda r: r["records"] / r["seconds"],
    }
    timed = [*UNBATCHED, f"--ms={options.seconds * 1000}"]
    small = [*timed, "--size=100"]
    paced = [*timed, "--size=1024", f"--rate={LATENCY_RATE}", f"--records={options.seconds * LATENCY_RATE}"]
    large = [*BATCHED, "--size=1024", f"--records={records}"]
    workloads = [
        Workload("produce", "Produce", "produce", options.nodes, large, bulk),
        Workload("consume", "Consume", "consume", options.nodes, [*CONSUMER, f"--records={2 * records}"], bulk),
        Workload("latency", f"Latency at {LATENCY_RATE} records/s", "produce", 1, paced, latency),
        Workload("single", "Single records, 1 producer", "produce", 1, small, requests),
        Workload("many", "Single records, 16 producers", "produce", 1, [*small, "--producers=16"], requests),
    ]
    return {workload.topic: workload for workload in workloads}


def jit_share(results: list[Result]) -> float:
    return sum(r["jit_cpu"] for r in results) / sum(r["server_cpu"] for r in results)


def is_warm(results: list[Result]) -> bool:
    last = results[-AGREEING_ROUNDS:]
    if len(last) < AGREEING_ROUNDS or jit_share(last) > JIT_SHARE:
        return False
    series = [r["records"] / r["seconds"] for r in last], [r["server_cpu"] / r["records"] for r in last]
    return all(abs(value / statistics.median(values) - 1) <= TOLERANCE for values in series for value in values)


def is_noisy(results: list[Result]) -> bool:
    """Rounds that keep differing while the JIT compiler is idle will not converge, and would use up the time limit."""
    return len(results) >= NOISY_ROUNDS and jit_share(results[-NOISY_ROUNDS:]) <= JIT_SHARE


def number(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def cell(values: list[float]) -> str:
    if len(values) < 2:
        return number(values[0]) if values else "not measured"
    return f"{number(statistics.median(values))} ({number(min(values))}–{number(max(values))})"


class Comparison:
    def __init__(self, clusters: list[Cluster], options: argparse.Namespace) -> None:
        self.clusters = clusters
        self.options = options
        self.workloads = define_workloads(options)
        self.load_average = os.getloadavg()[0]
        self.warm_up_rounds: dict[tuple[str, Cluster], list[Result]] = defaultdict(list)
        self.rounds: dict[tuple[str, Cluster], list[Result]] = defaultdict(list)
        self.other_rows: dict[str, dict[Cluster, list[float]]] = defaultdict(lambda: defaultdict(list))

    def start(self) -> None:
        for cluster in self.clusters:
            log(f"starting {cluster.name}")
            cluster.start()
            cluster.create("consume", self.options.nodes)
        self.sample_memory("after the start")
        for cluster in self.clusters:
            for _ in range(2):  # the consumer reads twice as much as one produce round writes
                cluster.measure("consume", self.workloads["produce"])
        run("sync", "-f", self.clusters[0].dir)

    def sample_memory(self, when: str) -> None:
        for cluster in self.clusters:
            self.other_rows[f"Resident memory of the largest node {when}, MiB"][cluster] = [cluster.largest_rss_mib()]

    def warm_up(self) -> None:
        """All workloads warm up before any is measured, because a new workload makes the JVM recompile shared code."""
        deadline = time.monotonic() + self.options.warm_up
        cold = [(topic, cluster) for topic in self.workloads for cluster in self.clusters]
        while cold and time.monotonic() < deadline:
            topic, cluster = key = cold.pop(0)
            results = self.warm_up_rounds[key]
            results.append(cluster.run_round(self.workloads[topic], "warm-up"))
            if not is_warm(results) and not is_noisy(results):
                cold.append(key)

    def measure(self) -> None:
        for index in range(self.options.rounds):
            for topic, workload in self.workloads.items():
                for cluster in self.clusters[:: -1 if index % 2 else 1]:
                    self.rounds[topic, cluster].append(cluster.run_round(workload, f"round {index + 1}"))
        self.sample_memory("after the last round")

    def fail_over(self) -> None:
        """Runs last, because a restarted JVM is cold."""
        waits = self.other_rows["Failover after SIGKILL of the leader, ms"]
        for cluster in self.clusters:
            cluster.create("failover", 1)
            for _ in range(self.options.kills):
                waits[cluster].append(cluster.fail_over("failover"))

    def table(self) -> Iterator[str]:
        yield "| Median (range) | " + " | ".join(cluster.name for cluster in self.clusters) + " |"
        yield "|---|---:|---:|"
        for topic, workload in self.workloads.items():
            for label, value in workload.rows.items():
                cells = [
                    cell([value(result) for result in self.rounds[topic, cluster]])
                    + ("" if is_warm(self.warm_up_rounds[topic, cluster]) else " †")
                    for cluster in self.clusters
                ]
                yield f"| {workload.title}: {label} | {' | '.join(cells)} |"
        for label, values in self.other_rows.items():
            yield f"| {label} | {' | '.join(cell(values[cluster]) for cluster in self.clusters)} |"

    def facts(self) -> Iterator[str]:
        options = self.options
        kafka, stele = self.clusters
        cpu = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
        memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
        file_system = run("df", "--output=fstype", kafka.dir).split()[-1]
        if options.smoke:
            yield "**Smoke run: these figures are not valid.**"
        yield (
            f"Machine: {len(os.sched_getaffinity(0))} CPUs ({cpu[1] if cpu else platform.machine()}), "
            f"{memory_gib:.0f} GiB, Linux {platform.release().split('-')[0]}, {file_system}. "
            f"Measured on {time.strftime('%F', time.gmtime())}; load average before the run {self.load_average:.1f}."
        )
        kafka_version = next(KAFKA_HOME.glob("libs/kafka-clients-*.jar")).stem.removeprefix("kafka-clients-")
        java = " ".join(run("java", "--version").split()[:2])
        yield (
            f"Versions: Kafka {kafka_version} on {java} (1 GiB heap, G1) with librdkafka {kafka.load('-', 'version')}; "
            f"Stele {stele.load('-', 'version')} (`steled` is {(BIN / 'steled').stat().st_size / 1e6:.1f} MB)."
        )
        yield (
            f"Each cluster: nodes {options.nodes}, replication factor {options.nodes}, `acks=all`, "
            f"{', '.join(f'`{setting}`' for setting in stele.topic_settings)}."
        )
        yield (
            f"Measured rounds per workload: {options.rounds}. A round produces {options.mb:,} MB, consumes "
            f"{2 * options.mb:,} MB, or sends single records for {options.seconds} s."
        )
        counts = {c: ", ".join(str(len(self.warm_up_rounds[t, c])) for t in self.workloads) for c in self.clusters}
        measured = [result for topic in self.workloads for result in self.rounds[topic, kafka]]
        yield (
            f"Warm-up rounds, in the order of the table: Kafka {counts[kafka]}; Stele {counts[stele]}. A workload is "
            f"warm when {AGREEING_ROUNDS} consecutive rounds are within {TOLERANCE:.0%} of their median and the JIT "
            f"compiler uses at most {JIT_SHARE:.0%} of the server CPU time. It used {jit_share(measured):.1%} in "
            "Kafka's measured rounds."
        )
        if not all(is_warm(self.warm_up_rounds[key]) for key in self.rounds):
            yield (
                f"† The warm-up did not converge within {options.warm_up} s for all workloads, or within "
                f"{NOISY_ROUNDS} rounds with an idle JIT compiler. The steady state may be faster than this figure."
            )
        if options.kills:
            yield (
                f"Leader kills per cluster: {options.kills}. Both use `{'` and `'.join(BROKER_SESSION)}`. Kafka waits "
                "for the session to expire; Stele also reacts to the closed connection."
            )

    def report(self) -> None:
        print(*self.table(), "", sep="\n")
        for fact in self.facts():
            print(textwrap.fill(fact, 120, initial_indent="- ", subsequent_indent="  ", break_on_hyphens=False))


def free_port_base() -> int:
    """Kafka uses base + node and base + 10000 + node, Stele base + 100 + node. All are below the ephemeral ports."""
    while True:
        base = random.randrange(15000, 21000)
        with suppress(OSError), ExitStack() as sockets:
            for port in (base + offset + node for offset in (0, 100, 10000) for node in (1, 2, 3)):
                sockets.enter_context(socket.socket()).bind(("127.0.0.1", port))
            return base


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("--nodes", type=int, choices=(1, 3), default=3, help="nodes and replicas of each cluster")
    add("--rounds", type=int, default=5, help="measured rounds of each workload")
    add("--warm-up", type=int, default=360, metavar="SECONDS", help="limit for the warm-up of all workloads together")
    add("--mb", type=int, default=400, help="size of a produce round")
    add("--seconds", type=int, default=3, help="length of a latency or single-record round")
    add("--kills", type=int, default=3, help="leader failovers of each three-node cluster")
    add("--topic-config", action="append", default=[], metavar="NAME=VALUE", help="for example flush.messages=1")
    add("--dir", type=Path, default=ROOT / "build", help="a directory on the file system to measure")
    add("--smoke", action="store_true", help="only check that everything runs")
    if parser.parse_args().smoke:
        parser.set_defaults(rounds=1, warm_up=1, mb=50, seconds=1, kills=1)
    options = parser.parse_args()
    if min(options.rounds, options.mb, options.seconds) < 1 or options.kills < 0:
        parser.error("--rounds, --mb and --seconds must be positive, and --kills must not be negative")
    if options.nodes == 1:
        options.kills = 0
    return options


def main() -> None:
    options = parse_options()
    if not (BIN / "bench_load").exists():
        raise BenchError(f"{BIN}/bench_load is missing; `make bench-vs-kafka` builds it")
    needed_mb = 5 * options.mb * options.nodes + 1000  # two consume topics, one produce round, metadata
    if shutil.disk_usage(options.dir).free < needed_mb * 10**6:
        raise BenchError(f"{options.dir} needs {needed_mb} MB of free space")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as cleanup:
        work = Path(tempfile.mkdtemp(prefix="vs-kafka.", dir=options.dir)).resolve()
        cleanup.callback(shutil.rmtree, work, ignore_errors=True)
        port = free_port_base()
        clusters: list[Cluster] = [Kafka(work, port, options), Stele(work, port + 100, options)]
        for cluster in clusters:
            cleanup.callback(cluster.kill_all)
        comparison = Comparison(clusters, options)
        try:
            comparison.start()
            comparison.warm_up()
            comparison.measure()
            try:
                if options.kills:
                    comparison.fail_over()
            finally:
                comparison.report()
        except BenchError:
            for path in sorted(work.glob("*/node*/*.log")):
                log("\n".join([f"end of {path.relative_to(work)}:", *path.read_text().splitlines()[-5:]]))
            raise
    log("done")


if __name__ == "__main__":
    try:
        main()
    except (BenchError, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"vs_kafka.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
