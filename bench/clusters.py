"""Starts Kafka, Stele and NATS clusters on the loopback interface, and runs bench_load against them."""

import argparse
import json
import os
import random
import signal
import socket
import subprocess
import tempfile
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import link
from harness import BIN, ROOT, TIMEOUT_S, BenchError, Result, log, number, run, wait_for
from workloads import FAILOVER, Workload, jit_share

KAFKA_HOME = Path(os.environ.get("KAFKA_PEER", ROOT / "build/kafka-peer"))
NATS_HOME = Path(os.environ.get("NATS_PEER", ROOT / "build/nats-peer")).resolve()
CLUSTERS_MAX = 5
PORTS_PER_CLUSTER = 100
PEER_PORT_OFFSET = 10000  # as in kafka.sh

BROKER_SESSION = ["broker.session.timeout.ms=9000", "broker.heartbeat.interval.ms=2000"]  # the defaults of both
BROKER = [*BROKER_SESSION, "log.segment.delete.delay.ms=100", "auto.create.topics.enable=false"]
DEFAULT_CLIENT = "default client settings"
POLLING_CLIENT = "client polls every 250 ms"


@dataclass(frozen=True)
class Library:
    name: str
    backend: str  # of bench_load
    settings: dict[str, list[str]]  # by bench_load command
    failover: dict[str, list[str]]  # the settings of each producer that waits for a new leader


LIBRDKAFKA = Library(
    "librdkafka",
    "kafka",
    settings={
        "produce": ["socket.nagle.disable=true"],  # as in the other libraries
        # librdkafka stops fetching for a second whenever its queue is full.
        "consume": ["socket.nagle.disable=true", "queued.min.messages=10000000", "queued.max.messages.kbytes=2097151"],
    },
    failover={
        DEFAULT_CLIENT: [],
        POLLING_CLIENT: ["topic.metadata.refresh.interval.ms=250", "reconnect.backoff.max.ms=1000"],
    },
)
LIBSTELE = Library("libstele", "stele", settings={}, failover={DEFAULT_CLIENT: []})
# The library does not resend a record by itself.
LIBNATS = Library("nats.c", "nats", settings={}, failover={POLLING_CLIENT: ["resend.ms=250"]})


class Cluster(ABC):
    """Nodes 1 to N of one system, and the client library that drives them. Node i listens on port + i."""

    name: str
    library: Library
    has_jit = False
    is_distant = False  # the nodes reach each other over the link of link.py
    volume_share = 1.0  # of --mb
    replica_directories = "node*/data"

    def __init__(self, work: Path, port: int, options: argparse.Namespace) -> None:
        self.title = f"{self.name}, {self.library.name}"
        self.dir = work / f"{self.name}-{self.library.name}"
        self.dir.mkdir()
        self.port = port
        self.nodes = range(1, options.nodes + 1)
        self.servers = ",".join(f"127.0.0.1:{port + node}" for node in self.nodes)
        self.topic_settings = [f"min.insync.replicas={min(2, options.nodes)}", *options.topic_config]
        self.topic_count = 0

    @abstractmethod
    def version(self) -> str: ...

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
        settings = self.library.settings.get(command, [])
        return [str(BIN / "bench_load"), self.library.backend, self.servers, topic, command, *settings, *arguments]

    def load(self, topic: str, command: str, *arguments: str) -> str:
        return run(*self.load_command(topic, command, *arguments))

    def create(self, topic: str, partitions: int) -> None:
        shape = [f"--partitions={partitions}", f"--replicas={len(self.nodes)}", *self.topic_settings]
        wait_for(f"{self.name} to create {topic}", lambda: self.load(topic, "create", *shape) == "")
        wait_for(f"the replicas of {topic}", lambda: self.directories(topic) == partitions * len(self.nodes))

    def directories(self, topic: str) -> int:
        return len(list(self.dir.glob(f"{self.replica_directories}/{topic}-*")))

    @contextmanager
    def temporary_topic(self, prefix: str, partitions: int) -> Iterator[str]:
        """Deleting each round's topic bounds the disk use. The next round starts after the disk is idle again."""
        self.topic_count += 1
        topic = f"{prefix}{self.topic_count}"
        self.create(topic, partitions)
        yield topic
        self.delete(topic, partitions)

    def delete(self, topic: str, partitions: int) -> None:
        self.load(topic, "delete", f"--partitions={partitions}")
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
        with (
            tempfile.NamedTemporaryFile(dir=self.dir) as stderr,
            subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr, text=True) as client,
        ):

            def read_line() -> str:
                assert client.stdout
                if text := client.stdout.readline():
                    return str(text)
                status, errors = client.wait(), Path(stderr.name).read_text()[-2000:]
                raise BenchError(f"{' '.join(line)} failed with status {status}:\n{errors}")

            def go() -> Result:
                print(file=client.stdin, flush=True)
                return dict(json.loads(read_line()))

            try:
                read_line()
                yield go
            finally:
                client.terminate()

    def with_cpu(self, action: Callable[[], Result]) -> Result:
        """Adds the CPU seconds that the servers, and their JIT compilers, used during the action to its result."""
        before = self.thread_cpu()
        result = action()
        used = {thread: cpu - before.get(thread, 0) for thread, cpu in self.thread_cpu().items()}
        result["server_cpu"] = sum(used.values())
        result["jit_cpu"] = sum(cpu for (_, name), cpu in used.items() if "CompilerThre" in name)
        return result

    def measure(self, topic: str, workload: Workload) -> Result:
        partitions = f"--partitions={workload.partitions}"
        with self.connected_load(topic, workload.command, partitions, *workload.arguments) as go:
            return self.with_cpu(go)

    def run_round(self, workload: Workload, phase: str) -> Result:
        if workload.command == "consume":
            result = self.measure(workload.topic, workload)
        else:
            with self.temporary_topic(workload.topic, workload.partitions) as topic:
                result = self.measure(topic, workload)
        return self.logged(workload, phase, result)

    def logged(self, workload: Workload, phase: str, result: Result) -> Result:
        figures = "; ".join(f"{label} {number(value(result))}" for label, value in workload.rows.items())
        log(f"{phase}, {self.title}, {workload.topic}: {figures}; JIT {jit_share([result]):.0%}")
        return result

    def fail_over(self, topic: str) -> dict[str, float]:
        """Kills the leader under one producer per set of client settings. Returns their longest waits in ms."""
        leader = self.leader_with_full_isr(topic)
        with ExitStack() as stack:
            producers = {
                label: stack.enter_context(self.connected_load(topic, "produce", *FAILOVER, *settings))
                for label, settings in self.library.failover.items()
            }
            # librdkafka opens no connection within 50 ms of its last one, and checks its leaders once a second.
            time.sleep(0.1 + random.random())
            self.kill(leader)
            with ThreadPoolExecutor(len(producers)) as threads:
                results = {label: threads.submit(go) for label, go in producers.items()}
        waits = {label: result.result()["max_ms"] for label, result in results.items()}
        log(f"failover, {self.title}: {'; '.join(f'{label} {wait:.0f} ms' for label, wait in waits.items())}")
        self.restart(leader)
        return waits


class Kafka(Cluster):
    name = "Kafka"
    library = LIBRDKAFKA
    has_jit = True
    # The heap and collector options of Kafka's start scripts.
    JVM = "-Xms1g -Xmx1g -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35"
    SETTINGS: Sequence[str] = (
        # The kernel sizes the socket buffers, as it does for Stele. Kafka's fixed defaults are 100 KiB or less.
        "socket.send.buffer.bytes=-1",
        "socket.receive.buffer.bytes=-1",
        "replica.socket.receive.buffer.bytes=-1",
        "log.initial.task.delay.ms=100",  # or deleted topics stay on disk for the first 30 s
    )

    def script(self, *arguments: str, timeout: float | None = TIMEOUT_S) -> None:
        env = os.environ | {
            "KAFKA_PEER": str(KAFKA_HOME),
            "KAFKA_NODES": str(self.dir),
            "KAFKA_PORT": str(self.port),
            "KAFKA_PEER_CONF": str(self.dir / "settings"),
            "KAFKA_JAVA_OPTS": self.JVM,
        }
        run(ROOT / "cluster-tests/kafka/kafka.sh", *arguments, env=env, timeout=timeout)

    def version(self) -> str:
        kafka = next(KAFKA_HOME.glob("libs/kafka-clients-*.jar")).stem.removeprefix("kafka-clients-")
        return f"Kafka {kafka} on {' '.join(run('java', '--version').split()[:2])} (1 GiB heap, G1)"

    def start(self) -> None:
        distant = link.listener_settings("{port}", "{peer.port}")
        distant[0] += ",CONTROLLER://127.0.0.1:{controller.port}"
        (self.dir / "settings").write_text("\n".join([*BROKER, *self.SETTINGS, *distant * self.is_distant]) + "\n")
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


class ChildCluster(Cluster):
    """A cluster whose nodes are child processes."""

    def __init__(self, work: Path, port: int, options: argparse.Namespace) -> None:
        super().__init__(work, port, options)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    @abstractmethod
    def command(self, node: int, home: Path) -> list[str]: ...

    def start(self) -> None:
        for node in self.nodes:
            (self.dir / f"node{node}").mkdir()
            self.restart(node)

    def restart(self, node: int) -> None:
        home = self.dir / f"node{node}"
        with (home / "out.log").open("a") as output:
            self.processes[node] = subprocess.Popen(self.command(node, home), stdout=output, stderr=output)

    def pid(self, node: int) -> int:
        return self.processes[node].pid

    def kill(self, node: int) -> None:
        if process := self.processes.pop(node, None):
            process.kill()
            process.wait()


class Stele(ChildCluster):
    name = "Stele"
    library = LIBSTELE
    program = BIN / "steled"
    settings: Sequence[str] = ()

    def version(self) -> str:
        megabytes = self.program.stat().st_size / 1e6
        return f"{self.name} {run(self.program, '--version').split()[1]} (`steled` is {megabytes:.1f} MB)"

    def command(self, node: int, home: Path) -> list[str]:
        port, peers, settings = self.port + node, self.servers, [*BROKER, *self.settings]
        command = [str(self.program), "--data", str(home / "data")]
        if self.is_distant:
            settings += link.listener_settings(port, port + link.PEER_PORTS)
            peers = ",".join(f"{link.FAR}:{self.port + peer + link.PEER_PORTS}" for peer in self.nodes)
        else:
            command += ["--listen", f"127.0.0.1:{port}"]
        if len(self.nodes) > 1:
            command += ["--peers", peers, "--node", str(node)]
        return command + [word for setting in settings for word in ("--set", setting)]


class SteleWithLibrdkafka(Stele):
    library = LIBRDKAFKA


class Nats(ChildCluster):
    """JetStream with file storage. A partition is a stream."""

    name = "NATS"
    library = LIBNATS
    volume_share = 0.1  # it has no record batches, and a whole round would take about ten times as long
    replica_directories = "node*/data/jetstream/*/streams"
    SERVER = NATS_HOME / "nats-server"
    SYNC_EVERY_WRITE = frozenset({"flush.messages=1", "flush.before.ack=true"})

    def version(self) -> str:
        return f"nats-server {run(self.SERVER, '--version').split()[-1].removeprefix('v')}"

    def sync_interval(self) -> str:
        return "always" if self.SYNC_EVERY_WRITE.intersection(self.topic_settings) else "2m"  # the default

    def start(self) -> None:
        run(ROOT / "bench/install_nats.sh", NATS_HOME, timeout=None)
        super().start()

    def command(self, node: int, home: Path) -> list[str]:
        config: dict[str, object] = {
            "server_name": f"node{node}",
            "listen": f"127.0.0.1:{self.port + node}",
            "jetstream": {"store_dir": str(home / "data"), "sync_interval": self.sync_interval()},
        }
        if len(self.nodes) > 1:
            addresses = {peer: f"127.0.0.1:{self.port + PEER_PORT_OFFSET + peer}" for peer in self.nodes}
            routes = [f"nats://{address}" for address in addresses.values()]
            config["cluster"] = {"name": "bench", "listen": addresses[node], "routes": routes}
        (home / "nats.conf").write_text(json.dumps(config, indent=2))
        return [str(self.SERVER), "--config", str(home / "nats.conf")]


def free_port_base(nodes: int = 3) -> int:
    """Node i of cluster c listens on base + c * PORTS_PER_CLUSTER + i, and for its peers PEER_PORT_OFFSET above that.

    All are below the ephemeral ports.
    """
    offsets = [c * PORTS_PER_CLUSTER + peer for c in range(CLUSTERS_MAX) for peer in (0, PEER_PORT_OFFSET)]
    while True:
        base = random.randrange(15000, 21000)
        with suppress(OSError), ExitStack() as sockets:
            for port in (base + offset + node for offset in offsets for node in range(1, nodes + 1)):
                sockets.enter_context(socket.socket()).bind(("127.0.0.1", port))
            return base
