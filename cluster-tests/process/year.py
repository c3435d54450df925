"""Three nodes with TLS and a backup have the same churn every day, and then all clocks step to the next day.

Retention and expiry times are the defaults; only the checks for them come sooner. Node 1 never restarts.
"""

import argparse
import struct
import time
from pathlib import Path

from harness import Cluster, Failure, Feature, run_test, wait_for, wire
from harness.stepped_clock import SteppedClock

CHECKS = "log.retention.check", "offsets.retention.check", "producer.id.expiration.check", "group.lag", "remote.upload"
SETTINGS = {f"{name}.interval.ms": 300 for name in CHECKS} | {
    "log.cleaner.backoff.ms": 300,
    "log.cleaner.max.compaction.lag.ms": "7d",  # the dirty ratio alone promises no day
    "remote.backup.enable": "true",
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "num.network.threads": 2,
}
GROUPS, PRODUCERS, TRANSACTIONAL_IDS = 20, 10, 5  # new ones each day
WEEK = 7
SETTLED_DAY = 3 * WEEK  # a segment rolls after a week and is deleted after another

# By how much a week's lowest figure may exceed the highest one up to SETTLED_DAY: at once, and for each later day.
# The topic "keep" and the metadata log each gain a segment a week: four files. Three of "keep" may stay open, up to
# open.files.max. The metadata log keeps 16 files open in all, and its segments until a snapshot is due by size.
# "keep" also gains an object in the bucket each day.
GROWTH = {
    "allocated KiB": (128, 4),
    "resident KiB": (8192, 8),  # so much freed memory may stay
    "descriptors": (30, 3 / WEEK),
    "mappings": (30, 0.5),
    "files": (50, 8 / WEEK),
    "disk KiB": (256, 16),
    "objects": (60, 3),
}


class Year:
    def __init__(self, cluster: Cluster, days: int) -> None:
        self.cluster, self.days = cluster, days
        self.clock = SteppedClock(cluster.work)
        self.connections: dict[int, wire.Connection] = {}
        self.consumed: list[str] = []
        self.samples: list[dict[str, int]] = []
        cluster.client_properties |= cluster.authority.issue("admin", days=days + 100).client_properties
        self.renew_certificates()
        self.bucket = cluster.work / "bucket"
        self.bucket.mkdir()
        for node in cluster.nodes:
            node.settings["remote.storage.url"] = self.bucket.as_uri()
        cluster.start()
        cluster.create_topic("events")
        cluster.create_topic("keep", 1, {"retention.ms": -1})
        cluster.create_topic("table", 1, {"cleanup.policy": "compact"})
        for kind in 0, 1:
            self.call(wire.FIND_COORDINATOR, 1, wire.string("x") + bytes([kind]), 4)

    def renew_certificates(self) -> None:
        """The one before expires ten days later."""
        for node in self.cluster.nodes:
            issued = self.cluster.authority.issue("node", ["127.0.0.1"], days=self.clock.day + 30)
            issued.keystore.replace(node.settings["ssl.keystore.location"])

    def call(self, api: int, version: int, body: bytes, error_at: int) -> bytes:
        """Sends the request to each node in turn, until one responds without an error."""

        def attempt() -> bytes:
            errors = []
            for node in self.cluster.nodes:
                connection = self.connections.pop(node.id, None) or wire.Connection(
                    node.address, f"app-{self.clock.day}", self.cluster.client_properties
                )
                response = connection.call(api, version, body)
                self.connections[node.id] = connection
                errors += struct.unpack_from(">h", response, error_at)
                if errors[-1] == 0:
                    return response
            raise Failure(f"errors {errors}")

        return wait_for(f"request {api} on day {self.clock.day}", attempt, interval=0.05)

    def add_clients(self) -> None:
        events = wire.string("events")
        for _ in range(PRODUCERS):
            (producer,) = struct.unpack_from(">q", self.call(wire.INIT_PRODUCER_ID, 0, struct.pack(">hi", -1, 0), 4), 6)
            data = wire.array([events + wire.array([bytes(4) + wire.blob(wire.batch(producer, 0, self.clock.now_ms()))])])
            self.call(wire.PRODUCE, 3, struct.pack(">hhi", -1, -1, 10000) + data, 12 + len(events))
        offsets = wire.array([events + wire.array([struct.pack(">iqh", 0, self.clock.day * PRODUCERS, 0)])])
        for number in range(GROUPS):
            group = wire.string(f"group-{self.clock.day}-{number}")
            self.call(wire.OFFSET_COMMIT, 2, group + struct.pack(">ihq", -1, 0, -1) + offsets, -2)
        for number in range(TRANSACTIONAL_IDS - 1):
            self.call(wire.INIT_PRODUCER_ID, 0, wire.string(f"id-{self.clock.day}-{number}") + struct.pack(">i", 60000), 4)
        while self.connections:
            self.connections.popitem()[1].close()

    def churn(self) -> None:
        day, stele = self.clock.day, self.cluster.stele
        self.add_clients()
        stele("topic", "create", f"day-{day}", "--if-missing")
        stele("produce", f"day-{day}", stdin="a\nb\n")
        stele("produce", "keep", stdin=f"{day}\n")
        rows = f"today:{day}\nday-{day}:x\nday-{day - 1}:\n"
        stele("produce", "table", "-K", ":", "-Z", "--transactional-id", f"id-{day}", stdin=rows)
        self.consumed += stele("consume", "keep", "--group", "daily", "--to", "end").stdout.split()
        stele("config", "set", "--topic", "events", f"max.message.bytes={1000000 + day}")
        if day > 0:
            stele("topic", "delete", f"day-{day - 1}")

    def has_expired_all(self) -> bool:
        """A day ends only when the periodic tasks have done its work."""
        for name, daily in ("stele_groups", GROUPS), ("stele_transactional_ids", TRANSACTIONAL_IDS):
            if (count := sum(node.metric(name) for node in self.cluster.nodes)) > (WEEK + 1) * daily + 1:
                raise Failure(f"{name} is {count:g}")
        if (count := len(self.read("events"))) > (2 * WEEK + 2) * PRODUCERS:
            raise Failure(f"retention has left {count} records")
        if (count := len(self.read("table"))) > 3 * (3 * WEEK + 3):
            raise Failure(f"compaction has left {count} records")
        return True

    def read(self, topic: str) -> list[str]:
        options = "--from", "beginning", "--to", "end", "-f", "%k:%s\n"
        return self.cluster.stele("consume", topic, *options).stdout.splitlines()

    def sample(self) -> dict[str, int]:
        node = self.cluster[1]
        try:
            sizes = [path.stat().st_size for path in node.data.rglob("*") if path.is_file()]
            objects = sum(path.is_file() for path in self.bucket.rglob("*"))
        except FileNotFoundError as error:
            raise Failure(str(error)) from None
        return {
            "allocated KiB": int(node.metric("stele_memory_bytes")) >> 10,
            "resident KiB": int(node.metric("stele_process_anonymous_bytes")) >> 10,
            "descriptors": int(node.metric("stele_process_descriptors")),
            "mappings": Path(f"/proc/{node.pid}/maps").read_text().count("\n"),
            "files": len(sizes),
            "disk KiB": sum(sizes) >> 10,
            "objects": objects,
        }

    def check_growth(self) -> None:
        excess = []
        for name, (at_once, daily) in GROWTH.items():
            figures = [sample[name] for sample in self.samples]
            allowed = max(figures[:SETTLED_DAY]) + at_once + daily * (self.days - SETTLED_DAY)
            if min(figures[-WEEK:]) > allowed:
                excess.append(f"{name} may be {allowed:g}; by week: {figures[::WEEK]}")
        assert not excess, "\n".join(excess)

    def live(self) -> None:
        began = time.monotonic()
        for day in range(self.days):
            if day > 0:
                self.clock.step()
                self.cluster.wait_healthy()
            if day % 20 == 19:
                self.renew_certificates()
            if day % 25 == 24:
                (self.cluster[3].stop if day % 2 else self.cluster[3].kill)()
                self.cluster.start()
            self.churn()
            wait_for(f"expiry on day {day}", self.has_expired_all)
            self.samples.append(wait_for("the figures of node 1", self.sample))
            if day % WEEK == 0 or day == self.days - 1:
                print(f"day {day}, after {time.monotonic() - began:.0f} s: {self.samples[-1]}", flush=True)

    def check_records(self) -> None:
        last = self.days - 1
        assert self.consumed == [str(day) for day in range(self.days)], self.consumed
        assert self.read("keep") == [f":{day}" for day in range(self.days)]
        table = {key: value for key, value in dict(row.split(":") for row in self.read("table")).items() if value}
        assert table == {"today": str(last), f"day-{last}": "x"}, table
        assert len(self.read("events")) >= WEEK * PRODUCERS
        assert self.read(f"day-{last}") == [":a", ":b"]
        assert self.cluster.stele("consume", "keep", "--group", "daily", "--to", "end").stdout == ""

    def restore(self) -> None:
        def is_current() -> bool:
            return all(row["state"] == "current" for row in self.cluster.json("backup", "status")["topics"])

        wait_for("a backup that would lose nothing", is_current)
        for node in self.cluster.nodes:
            node.stop()
        for node in self.cluster.nodes:
            self.cluster.stele("dump", "--verify", node.data)
            node.wipe()
        self.cluster.stele("backup", "restore", self.bucket.as_uri(), "--to", self.cluster[1].data, "--yes")
        self.cluster.start()


def a_year_of_churn(cluster: Cluster) -> None:
    year = Year(cluster, options.days)
    year.live()
    year.check_records()
    year.restore()
    year.check_records()
    year.check_growth()


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("programs", help="the directory of steled and stele; it comes first")
parser.add_argument("--days", type=int, default=365, help=f"at least {SETTLED_DAY + WEEK}")
options = parser.parse_args()
if not SETTLED_DAY + WEEK <= options.days <= 3000:
    parser.error(f"--days must be from {SETTLED_DAY + WEEK} to 3000")
run_test(a_year_of_churn, settings=SETTINGS, features=[Feature.TLS], start=False)
