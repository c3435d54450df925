"""Clients that ask a cluster for ten times one of its memory budgets.

    with Greedy(cluster, node) as greedy:
        had_effect = greedy.exceed("producers")
        greedy.check_nodes()

The clients hold what they got until the block ends. Then their topics and groups are deleted and the settings unset.
"""

import contextlib
import os
import re
import resource
import struct
from collections.abc import Callable
from typing import Self

from . import wire
from .cluster import Cluster
from .common import Failure, wait_for
from .node import Node
from .wire import Connection, array, blob, string

FACTOR = 10
KIB, MIB = 1 << 10, 1 << 20
# What each budget gets beyond its present use. The connections come last, because they displace the others.
ROOM = {
    "metadata": 512 * KIB,
    "producers": 64 * KIB,
    "offsets": 256 * KIB,
    "groups": 256 * KIB,
    "sessions": 128 * KIB,
    "requests": 4 * MIB,
    "connections": 128 * KIB,
}
KINDS = tuple(ROOM)
LIMIT_ROOM = 32 * MIB  # memory.limit, beyond what is resident; less than the clients ask for together
PARTITIONS = 48
PRODUCER_BYTES, REPLICA_BYTES, SESSION_ENTRY_BYTES = 250, 12000, 128  # a node needs at least so much for each
GROUP_NOT_FOUND, UNKNOWN_TOPIC = 69, 3


def total(node: Node, name: str, kind: str) -> int:
    """The sum of a metric's series of one kind."""
    return sum(map(int, re.findall(rf'^{name}{{[^}}]*kind="{kind}"[^}}]*}} (\d+)$', node.get("/metrics")[1], re.MULTILINE)))


def used_bytes(node: Node, kind: str) -> int:
    return total(node, "stele_memory_budget_used_bytes", kind)


def actions(node: Node, kind: str) -> int:
    """How often the node has evicted, refused or paused."""
    return total(node, "stele_memory_budget_actions_total", kind)


class Greedy:
    """Requests that any node can serve go to `node`; the others go to the leaders and coordinators."""

    def __init__(self, cluster: Cluster, node: Node) -> None:
        self._cluster, self._node = cluster, node
        self.topic = f"greedy-{os.urandom(4).hex()}"  # also the prefix of its other topics and its groups
        self.budgets: dict[str, int] = {}
        self.limit = 0
        self._held: list[Connection] = []
        self._shared: dict[str, Connection] = {}  # by address
        self._topics: list[str] = []
        self._groups: list[str] = []

    def __enter__(self) -> Self:
        self._cluster.create_topic(self.topic, PARTITIONS)
        self._topics.append(self.topic)
        resident = max(int(node.metric("stele_process_resident_bytes")) for node in self._cluster.members)
        self.limit = resident + LIMIT_ROOM
        return self

    def __exit__(self, *_: object) -> None:
        self._close_all()
        if self.budgets:
            names = ["memory.limit", *(f"memory.budget.{kind}" for kind in self.budgets)]
            wait_for("the budgets to be unset", lambda: self._cluster.stele("config", "unset", "--cluster", *names))
        wait_for("the deletion of the greedy topics and groups", self._delete_all)

    def _set_budget(self, kind: str) -> None:
        nodes = self._cluster.members
        budget = self.budgets[kind] = max(used_bytes(node, kind) for node in nodes) + ROOM[kind]
        settings = [f"memory.limit={self.limit}", f"memory.budget.{kind}={budget}"]
        self._cluster.stele("config", "set", "--cluster", *settings)
        wait_for(
            "the budget to reach every node",
            lambda: all(total(node, "stele_memory_budget_bytes", kind) == budget for node in nodes),
        )

    def exceed(self, kind: str) -> bool:
        """Sets memory.limit and the budget a little above what the nodes use, and asks for ten times that budget.

        Returns whether a node has evicted, refused or paused because of it.
        """

        def count() -> int:
            return sum(actions(node, kind) for node in self._cluster.members)

        self._set_budget(kind)
        before = count()
        demand: Callable[[int], None] = getattr(self, f"_demand_{kind}")
        demand(FACTOR * self.budgets[kind])
        try:
            return wait_for(f"an action on {kind}", lambda: count() > before, timeout=20)
        except Failure:
            return False

    def check_nodes(self) -> None:
        """Raises Failure unless every node is ready, within memory.limit, and below twice each budget."""
        for node in self._cluster.members:
            if (status := node.get("/readyz"))[0] != 200:
                raise Failure(f"{node} is not ready beside greedy clients: {status[1]}")
            if (resident := node.metric("stele_process_resident_bytes")) > self.limit:
                raise Failure(f"{node} has {resident:.0f} bytes resident with memory.limit={self.limit}")
            for kind, budget in self.budgets.items():
                if (used := used_bytes(node, kind)) > 2 * budget:
                    raise Failure(f"{node} holds {used} bytes for {kind} with a budget of {budget}")

    def _connect(self, address: str, timeout: float = 30) -> Connection:
        self._held.append(Connection(address, "greedy", self._cluster.client_properties, timeout))
        return self._held[-1]

    def _to(self, address: str) -> Connection:
        if address not in self._shared:
            self._shared[address] = self._connect(address)
        return self._shared[address]

    def _close_all(self) -> None:
        while self._held:
            self._held.pop().close()
        self._shared.clear()

    def _coordinator(self, group: str) -> str:
        def find() -> str | None:
            response = self._to(self._node.address).call(wire.FIND_COORDINATOR, 0, string(group))
            port = int.from_bytes(response[-4:], "big")
            return f"{response[8:-4].decode()}:{port}" if response[:2] == b"\0\0" else None

        return wait_for(f"the coordinator of {group}", find)

    def _new_groups(self, count: int) -> tuple[str, list[str]]:
        """The address of a coordinator, and so many unused names of groups that it coordinates."""
        address, names = self._coordinator(self.topic), list[str]()
        while len(names) < count:
            if self._coordinator(name := f"{self.topic}-{os.urandom(4).hex()}") == address:
                names.append(name)
        self._groups += names
        return address, names

    def _delete_all(self) -> bool:
        def is_gone(response: bytes, not_found: int) -> bool:
            return int.from_bytes(response[-2:], "big") in (0, not_found)

        def delete_topic(name: str) -> bytes:
            body = array([string(name)]) + struct.pack(">i", 10000)
            return self._to(self._node.address).call(wire.DELETE_TOPICS, 1, body)

        def delete_group(name: str) -> bytes:
            return self._to(self._coordinator(name)).call(wire.DELETE_GROUPS, 0, array([string(name)]))

        try:
            self._groups = [name for name in self._groups if not is_gone(delete_group(name), GROUP_NOT_FOUND)]
            self._topics = [name for name in self._topics if not is_gone(delete_topic(name), UNKNOWN_TOPIC)]
        finally:
            self._close_all()
        return not self._groups and not self._topics

    def _demand_metadata(self, wanted: int) -> None:
        """Topics of ten partitions, all in one request."""
        names = [f"{self.topic}-{number}" for number in range(wanted // (10 * REPLICA_BYTES) + 1)]
        self._topics += names
        topics = array(string(name) + struct.pack(">ihii", 10, -1, 0, 0) for name in names)
        self._to(self._node.address).call(wire.CREATE_TOPICS, 2, topics + struct.pack(">i?", 20000, False))

    def _demand_producers(self, wanted: int) -> None:
        """Producers that each write once to every partition."""
        led: dict[str, list[int]] = {}
        rows = self._cluster.partitions()
        for partition in range(PARTITIONS):
            led.setdefault(self._cluster[rows[self.topic, partition]["leader"]].address, []).append(partition)
        for _ in range(wanted // (PARTITIONS * PRODUCER_BYTES) + 1):
            records = wire.batch(self._to(self._node.address).init_producer_id(), 0)
            for address, partitions in led.items():
                self._to(address).produce(self.topic, partitions, records)

    def _demand_offsets(self, wanted: int) -> None:
        """Groups without members that commit offsets with long metadata."""
        metadata = string("m" * 1000)
        offsets = array(struct.pack(">iq", partition, 0) + metadata for partition in range(PARTITIONS))
        address, names = self._new_groups(wanted // len(offsets) + 1)
        for name in names:
            head = string(name) + struct.pack(">i", -1) + string("") + struct.pack(">q", -1)
            self._to(address).call(wire.OFFSET_COMMIT, 2, head + array([string(self.topic) + offsets]))

    def _demand_groups(self, wanted: int) -> None:
        """Groups whose only member has a large subscription and never syncs."""
        protocols = array([string("range") + blob(bytes(64 * KIB))])
        address, names = self._new_groups(wanted // len(protocols) + 1)
        for name in names:
            connection = self._connect(address)
            body = string(name) + struct.pack(">ii", 6000, 6000) + string("") + string("greedy") + protocols
            with contextlib.suppress(OSError):
                connection.socket.sendall(connection.frame(wire.JOIN_GROUP, 2, body))

    def _demand_sessions(self, wanted: int) -> None:
        """Fetch sessions over many partitions, most of which do not exist."""
        sessions = 2 * FACTOR
        count = wanted // (sessions * SESSION_ENTRY_BYTES) + 1
        partitions = array(struct.pack(">iqqi", partition, 0, -1, 1) for partition in range(count))
        body = struct.pack(">iiiibii", -1, 0, 0, 1, 0, 0, 0) + array([string(self.topic) + partitions]) + array([])
        for _ in range(sessions):
            self._connect(self._node.address).call(wire.FETCH, 7, body)

    def _demand_requests(self, wanted: int) -> None:
        """Large requests that lack their last byte, and requests whose responses are never read."""
        slow = [self._connect(self._node.address) for _ in range(wanted // (900 * KIB) + 1)]
        deaf = [self._connect(self._node.address) for _ in range(FACTOR)]
        node_configs = array([struct.pack(">b", 4) + string(str(self._node.id)) + struct.pack(">i", -1)])
        for connection in deaf:  # Each response has several KiB.
            connection.offer(connection.frame(wire.DESCRIBE_CONFIGS, 1, node_configs + b"\1") * 1000)
        data = array([string(self.topic) + array([struct.pack(">i", 0) + blob(bytes(900 * KIB))])])
        frame = slow[0].frame(wire.PRODUCE, 3, struct.pack(">hhi", -1, 1, 30000) + data)[:-1]
        sent = dict.fromkeys(slow, 0)
        for _ in range(100):  # The kernel takes more as the node reads.
            for connection in slow:
                sent[connection] += connection.offer(frame[sent[connection] :])

    def _demand_connections(self, wanted: int) -> None:
        """Connections that send one request and stay idle. Those that the node closes count too."""
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        each = used_bytes(self._node, "connections") / self._node.metric("stele_connections")
        for _ in range(int(wanted / each) + 1):
            with contextlib.suppress(Failure):
                self._connect(self._node.address, timeout=1).call(wire.API_VERSIONS, 0, b"")
