"""Starts the clients, follows their histories, and reads the logs at the end."""

import contextlib
import hashlib
import json
import os
import random
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import workers
from copiers import Copiers
from harness import Failure, wait_for
from harness.admin import Admin
from harness.common import bound_to_parent
from history import (
    Ack,
    Commit,
    CommitAck,
    Copied,
    Event,
    Job,
    JobAck,
    Reader,
    ReadToEnd,
    Replica,
    Send,
    ShareEnd,
    Stored,
    Topic,
    crc,
)

LIBRARIES = ("native", "kafka")  # Each has a group of its own name.
MEMBERS = 2
SLOW_READ_SHARE = 1 / 3  # of a wait; a longer read of the histories may be why the wait failed


@dataclass(frozen=True)
class TopicPlan:
    name: str
    partitions: int
    settings: dict[str, object]

    @property
    def is_compacted(self) -> bool:
        return self.settings.get("cleanup.policy") == "compact"


EVENTS = TopicPlan("events", 3, {"segment.bytes": 32768})
STATE = TopicPlan(
    "state",
    2,
    {"cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0.1, "delete.retention.ms": 10000},
)
TIERED = TopicPlan("tiered", 1, {"segment.bytes": 16384, "remote.storage.enable": "true", "local.retention.bytes": 16384})


def find_library(programs: Path) -> Path:
    for directory in (programs.parent / "lib", programs.parent / "release/lib"):
        if (directory / "libstele.so").exists():
            return directory / "libstele.so"
    raise Failure(f"there is no libstele.so for the programs in {programs}; run make build")


class Workload:
    def __init__(self, cluster: Admin, directory: Path, seed: int, rate: float, copiers: Sequence[str]) -> None:
        self.copiers = Copiers(cluster, directory, seed, copiers, EVENTS.name, EVENTS.partitions)
        self.topics = [EVENTS, STATE]  # the runner adds TIERED if the cluster has a bucket
        self.events: list[Event] = []
        self.groups: list[str] = []
        self.client_properties: dict[str, object] = {}  # for both libraries
        self._cluster, self._directory, self._seed, self._rate = cluster, directory, seed, rate
        self._producers: dict[str, subprocess.Popen[bytes]] = {}
        self._consumers: dict[str, subprocess.Popen[bytes]] = {}
        self._readers: list[Reader] = []
        # A stream is a producer's or a group's use of one partition. It has worked for requests since this time.
        self._worked_since: dict[str, float] = {}
        self._pending: dict[str, list[tuple[str, float]]] = {}  # streams and start times, by record, commit or job
        self._are_workers_done = False

    def _start_client(self, action: str, library: str, name: str, **arguments: object) -> subprocess.Popen[bytes]:
        path = self._directory / f"{name}.jsonl"
        path.touch()
        self._readers.append(Reader(path))
        command = [sys.executable, str(Path(__file__).with_name("client.py")), action, library, name]
        command += [self._cluster.bootstrap, str(path), json.dumps(arguments)]
        environment = os.environ | {"STELE_LIBRARY": str(find_library(self._cluster.programs))}
        environment["CLIENT_PROPERTIES"] = json.dumps(self.client_properties, default=str)
        with path.with_suffix(".log").open("wb") as log:
            return subprocess.Popen(
                bound_to_parent(command), stdout=log, stderr=log, env=environment, start_new_session=True
            )

    def create_topic(self, topic: TopicPlan) -> None:
        self._cluster.create_topic(topic.name, topic.partitions, topic.settings)
        self.events.append(Topic(topic.name, topic.is_compacted))

    def start_producer(self, library: str, topic: TopicPlan) -> None:
        """Does nothing if that producer is running."""
        name = f"{library}-{topic.name}"
        if name not in self._producers:
            self._producers[name] = self._start_client(
                "produce",
                library,
                name,
                topic=topic.name,
                partitions=topic.partitions,
                is_compacted=topic.is_compacted,
                rate=self._rate,
                seed=self._seed,
            )
            self._worked_since |= {f"{name} to {topic.name}-{number}": 0 for number in range(topic.partitions)}

    def start_consumer(self, library: str) -> None:
        name = f"{library}-consumer{len(self._readers)}"
        self._consumers[name] = self._start_client(
            "consume", library, name, group=library, topics=[t.name for t in self.topics]
        )
        if library not in self.groups:
            self.groups.append(library)
            self._worked_since |= {f"group {library} in {t.name}-{n}": 0 for t in self.topics for n in range(t.partitions)}

    def start_worker(self) -> None:
        name = f"{workers.GROUP}-member{len(self._readers)}"
        self._consumers[name] = self._start_client(
            "work", "native", name, group=workers.GROUP, topics=[t.name for t in self.topics], seed=self._seed
        )
        # In TIERED, the next record to deliver may be only in the bucket, and so wait for the end of an outage.
        for topic in EVENTS, STATE:
            self._worked_since |= {f"group {workers.GROUP} in {topic.name}-{n}": 0 for n in range(topic.partitions)}

    def start_greeter(self) -> None:
        self._consumers["greeter"] = self._start_client("greet", "native", "greeter")

    @contextlib.contextmanager
    def without_one_consumer_per_group(self, rng: random.Random) -> Iterator[None]:
        for group in *self.groups, workers.GROUP:
            victim = self._consumers.pop(rng.choice([name for name in self._consumers if name.startswith(group)]))
            victim.kill()
            victim.wait()
        self.copiers.kill()
        yield
        for group in self.groups:
            self.start_consumer(group)
        self.start_worker()
        self.copiers.start(self.client_properties)

    def collect(self) -> None:
        """Adds what the clients have written since the last call to `events`."""
        for event in (event for reader in self._readers for event in reader.read()):
            self.events.append(event)
            if isinstance(event, Send):
                stream = f"{event.record.partition(':')[0]} to {event.topic}-{event.partition}"
                self._pending[event.record] = [(stream, event.time)]
            elif isinstance(event, Commit):
                stream = f"group {event.group} in {event.topic}-{event.partition}"
                self._pending.setdefault(event.id, []).append((stream, event.time))
            elif isinstance(event, Job) and event.topic != TIERED.name:
                self._pending[event.id] = [(f"group {workers.GROUP} in {event.topic}-{event.partition}", event.start)]
            elif isinstance(event, Ack | CommitAck | JobAck):
                for stream, start in self._pending.pop(event.record if isinstance(event, Ack) else event.id, []):
                    self._worked_since[stream] = max(start, self._worked_since[stream])

    def exited_clients(self) -> list[str]:
        clients = self._producers | self._consumers | self.copiers.running
        return [
            f"{name} exited with {client.returncode}" for name, client in clients.items() if client.poll() is not None
        ]

    def wait_for_progress(self, timeout: float) -> None:
        """Waits until every producer and group has had a new write to each of its partitions acknowledged."""
        since = time.monotonic()

        def has_progress() -> bool:
            began = time.monotonic()
            self.collect()
            reading = time.monotonic() - began
            stalled = [stream for stream, start in self._worked_since.items() if start < since]
            if stalled and not self.exited_clients():
                text = f"no acknowledgement for {', '.join(stalled)}"
                if reading > timeout * SLOW_READ_SHARE:
                    text += f"; one read of their histories took {reading:.0f} s, so lower --rate for this machine"
                raise Failure(text)
            return True

        wait_for("the clients", has_progress, timeout)
        self.copiers.wait_for_progress(timeout)

    def stop_producers(self, timeout: float) -> None:
        stop(self._producers, timeout)

    def drain_groups(self, timeout: float) -> None:
        """Waits until the groups have committed the end of every partition, and stops their members."""

        def is_drained() -> bool:
            for group in self._cluster.json("group", "describe", *self.groups)["groups"]:
                lags = [row["lag_records"] for row in group["partitions"]]
                if lags != [0] * sum(topic.partitions for topic in self.topics):
                    raise Failure(f"group {group['name']} has the lags {lags}")
            return True

        wait_for("the groups to reach the end", is_drained, timeout, 0.25)
        workers.drain(self._cluster, sum(topic.partitions for topic in self.topics), timeout)
        self._are_workers_done = True
        self.copiers.drain(timeout)
        stop(self._consumers, timeout)
        stop(self.copiers.running, timeout)

    def close(self) -> None:
        self.copiers.kill()
        for client in (self._producers | self._consumers).values():
            client.kill()
            client.wait()
        self.collect()

    def read_logs(self) -> None:
        for topic in [event.name for event in self.events if isinstance(event, Topic)]:
            self._read_log(topic, Stored)
            self.events.append(ReadToEnd(topic))
        for copy in self.copiers.describe_copies():
            self._read_log(copy.topic, Copied, "--isolation-level", "read_committed")
            self.events.append(copy)
        if self._are_workers_done:
            self.events += [*workers.read_letters(self._cluster), ShareEnd()]

    def _read_log(self, topic: str, kind: type[Stored | Copied], *options: str) -> None:
        for line in self._cluster.stele("consume", topic, "--to", "end", "-o", "json", *options).stdout.splitlines():
            row = json.loads(line)
            record = next((header.get("value") for header in row["headers"]), None) or ""
            value = None if row.get("value") is None else row["value"].encode()
            self.events.append(kind(record, topic, row["partition"], row["offset"], row.get("key"), crc(value)))

    def wait_for_local_deletion(self) -> None:
        """Waits until only the bucket has the first records of TIERED."""
        wait_for("local retention", lambda: self._cluster.partitions()[TIERED.name, 0]["local_start_offset"])

    def wait_for_uploads(self) -> None:
        def is_uploaded() -> bool:
            row = self._cluster.partitions()[TIERED.name, 0]
            return bool(row["log_end_offset"] and row["bucket_end_offset"] == row["log_end_offset"])

        wait_for(f"the upload of {TIERED.name}", is_uploaded)

    def read_replicas(self, node_id: int, data: Path, tiered_start: int) -> None:
        """Reads the data directory of a stopped node. Every replica of TIERED has the records from `tiered_start` on."""
        for topic in (*self.topics, *(TopicPlan(name, EVENTS.partitions, {}) for name in self.copiers.names)):
            for partition in range(topic.partitions):
                segments = sorted(data.glob(f"{topic.name}-{partition}/*.log"))
                dump = (
                    self._cluster.stele("dump", "--print-records", "-o", "json", *segments).stdout if segments else ""
                )
                rows = [row for row in map(json.loads, dump.splitlines()) if row["kind"] == "record"]
                if topic is TIERED:
                    rows = [row for row in rows if row["offset"] >= tiered_start]
                if topic.is_compacted:
                    rows = [row for row in {row["key"]: row for row in rows}.values() if row["valueSize"] >= 0]
                records = sorted((row["offset"], row.get("key"), row.get("payload")) for row in rows)
                digest = hashlib.sha256(repr(records).encode()).hexdigest()
                self.events.append(Replica(node_id, topic.name, partition, len(records), digest))


def stop(clients: dict[str, subprocess.Popen[bytes]], timeout: float) -> None:
    for client in clients.values():
        client.terminate()
    for name, client in list(clients.items()):
        wait_for(f"the exit of {name}", lambda client=client: client.poll() is not None, timeout)
        if clients.pop(name).returncode != 0:
            raise Failure(f"{name} exited with {client.returncode}")
