"""The memory pool of one node under greedy clients of every kind. See test_pool.sh."""

import itertools
import os
import re
import resource
import struct
from pathlib import Path

from harness import Cluster, run_test, wait_for, wire
from harness.greedy import actions, used_bytes
from harness.wire import array, blob, string

LIMIT = int(os.environ.get("LIMIT_MIB", "48")) << 20
PARTITIONS = 100
STORED = ("offsets", "groups", "transactions", "metadata", "producers")
LOADING, NO_COORDINATOR, NOT_COORDINATOR = 14, 15, 16


class Client:
    """Each method adds one portion of its kind, and returns whether the node took it."""

    def __init__(self, cluster, name):
        self.node, self.name, self.held = cluster.nodes[0], name, []
        self.connection = self.connect()

    def connect(self):
        self.held.append(wire.Connection(self.node.address, self.name, {}))
        return self.held[-1]

    def settled(self, api, version, body, at):
        """The error code at that position of the response, once the coordinator has loaded."""

        def attempt():
            error = struct.unpack_from(">h", self.connection.call(api, version, body), at)
            return None if error[0] in (LOADING, NO_COORDINATOR, NOT_COORDINATOR) else error

        return wait_for("a coordinator", attempt)[0]

    def offsets(self, number):
        head = string(f"{self.name}-{number}") + struct.pack(">i", -1) + string("") + struct.pack(">q", -1)
        offsets = array(struct.pack(">iq", partition, 0) + string("") for partition in range(PARTITIONS))
        return self.settled(wire.OFFSET_COMMIT, 2, head + array([string("events") + offsets]), -2) == 0

    def groups(self, number):
        head = string(f"{self.name}-{number}-members") + struct.pack(">ii", 600000, 600000) + string("") + string("x")
        return self.settled(wire.JOIN_GROUP, 2, head + array([string("range") + blob(bytes(20000))]), 4) == 0

    def transactions(self, number):
        """A refusal looks like a coordinator that loads, so only the first id waits for that."""
        names = (f"{self.name}-{number}-{each:0200}" for each in range(100 if number else 1))
        bodies = [string(name) + struct.pack(">i", 600000) for name in names]
        if number == 0:
            return self.settled(wire.INIT_PRODUCER_ID, 0, bodies[0], 4) == 0
        self.connection.socket.sendall(b"".join(self.connection.frame(wire.INIT_PRODUCER_ID, 0, b) for b in bodies))
        return {self.connection.receive()[4:6] for _ in bodies} <= {b"\0\0", struct.pack(">h", LOADING)}

    def metadata(self, number):
        topic = string(f"{self.name}-{number}") + struct.pack(">ihii", 10, -1, 0, 0)
        return self.connection.call(wire.CREATE_TOPICS, 2, array([topic]) + struct.pack(">i?", 20000, False)).endswith(
            b"\0\0\xff\xff"
        )

    def producers(self, _):
        records = wire.batch(self.connection.init_producer_id(), 0)
        return all(error == 0 for error, _ in self.connection.produce("events", range(PARTITIONS), records))


def fill(client, kind):
    """Only the metrics show that producers are evicted, or transactional ids refused."""
    is_silent = kind in ("producers", "transactions")
    for number in itertools.count():
        if not getattr(client, kind)(number) or (is_silent and number % 10 == 0 and actions(client.node, kind)):
            print(f"{kind}: {number} portions, {used_bytes(client.node, kind)} bytes", flush=True)
            return


def crowd(client):
    """Idle connections, fetch sessions, and requests that lack their last byte."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    partitions = array(struct.pack(">iqqi", partition, 0, -1, 1) for partition in range(500))
    fetch = struct.pack(">iiiibii", -1, 0, 0, 1, 0, 0, 0) + array([string("events") + partitions]) + array([])
    while actions(client.node, "sessions") == 0:
        client.connect().call(wire.FETCH, 7, fetch)
    while actions(client.node, "connections") == 0 and len(client.held) < hard * 3 // 4 - 1000:
        for _ in range(200):
            client.connect().call(wire.API_VERSIONS, 0, b"")
    sent = {}
    for size in [LIMIT // 12] * 8 + [900 << 10] * (LIMIT >> 20):
        sent[client.connect()] = memoryview(client.connection.frame(wire.PRODUCE, 3, bytes(size)))[:-1]
    for _ in range(100):  # The kernel takes more as the node reads.
        for connection, rest in sent.items():
            sent[connection] = rest[connection.offer(rest) :]
    wait_for("an action on requests", lambda: actions(client.node, "requests"))


def holds(cluster: Cluster, order):
    cluster.create_topic("events", PARTITIONS)
    greedy = Client(cluster, "greedy")
    for key_type in 0, 1:  # creates the internal topics
        wait_for(
            "a coordinator",
            lambda key_type=key_type: (
                greedy.connection.call(wire.FIND_COORDINATOR, 1, string("x") + bytes([key_type]))[4:6] == b"\0\0"
            ),
        )
    first = wire.batch(greedy.connection.init_producer_id(), 0)
    assert greedy.connection.produce("events", [0], first) == [(0, 0)]
    for kind in order:
        fill(greedy, kind)
    for number in range(LIMIT >> 20):
        assert greedy.producers(number)
    stored = sum(used_bytes(greedy.node, kind) for kind in STORED)
    assert LIMIT * 0.4 < stored < LIMIT * 0.65, stored
    crowd(greedy)

    other = Client(cluster, "billing")
    assert other.offsets(0) and other.groups(0) and other.transactions(0) and other.producers(0)
    assert other.connection.produce("events", [0], first) == [(0, 0)]
    status = Path(f"/proc/{greedy.node.metric('stele_process_id'):.0f}/status").read_text()
    peak = int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) << 10
    print(f"stored {stored >> 20} MiB, peak resident size {peak / (1 << 20):.1f} of {LIMIT >> 20} MiB")
    for connection in greedy.held + other.held:
        connection.close()
    assert peak <= LIMIT


def offsets_come_first(cluster: Cluster):
    holds(cluster, STORED)


def producers_and_topics_come_first(cluster: Cluster):
    holds(cluster, reversed(STORED))


run_test(
    offsets_come_first,
    producers_and_topics_come_first,
    size=1,
    settings={
        "memory.limit": LIMIT,
        "num.network.threads": 2,
        "group.initial.rebalance.delay.ms": 0,
        "offsets.topic.num.partitions": 4,
        "transaction.state.log.num.partitions": 4,
    },
)
