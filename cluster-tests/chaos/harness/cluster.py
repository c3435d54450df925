"""A cluster of steled processes on this machine."""

import enum
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Self

from . import network, preload, sandbox, shape
from .admin import Admin
from .certificates import Authority
from .common import Unavailable, bound_to_parent, wait_for
from .node import Node
from .volume import Volume


class Feature(enum.Enum):
    NETWORK = "cluster.network: partitions and delay; needs root and nftables"
    VOLUMES = "node.volume: full and crashed file systems; needs root and loop devices"
    PRELOAD = "node.preload: clock errors and slow, hung and failing disks; needs a C compiler"
    TLS = "mutual TLS on the listener SSL; nodes are CN=node, and cluster.stele is CN=admin; needs openssl"
    SASL = "SCRAM on the listener SASL_PLAINTEXT, or with TLS on SASL_SSL; the users are node and admin"


class Cluster(Admin):
    """Nodes 1 to `size`, not yet started. Use it in a `with` block, which kills what is left and removes all files.

    Without features the nodes listen on free loopback ports, and no privilege is needed. NETWORK and VOLUMES need an
    earlier `sandbox.enter()`, which `run_test` does. A feature that the machine lacks raises Unavailable.
    STELE_SHAPE can add settings or dedicated controllers (shape.py).
    """

    def __init__(
        self,
        programs: Path,
        size: int = 3,
        settings: dict[str, object] | None = None,
        features: Iterable[Feature] = (),
        volume_bytes: int = 512 << 20,
        steled: Path | None = None,
    ) -> None:
        self.programs = programs.resolve()
        self.steled = (steled or programs / "steled").resolve()
        self.settings = (settings or {}) | shape.SELECTED.settings  # of nodes that are added later too
        self.features = set(features)
        self.nodes: list[Node] = []  # the current brokers
        self.controllers: list[Node] = []  # the dedicated ones
        self.work = Path(
            tempfile.mkdtemp(prefix="stele-", dir=sandbox.PRIVATE_DIRECTORY if sandbox.is_entered() else None)
        )
        self._volume_bytes = volume_bytes
        self.all_nodes: list[Node] = []  # replaced ones included
        self._spawned: list[subprocess.Popen[Any]] = []
        self._ports: list[socket.socket] = []
        self._network: network.Network | None = None
        self._authority: Authority | None = None
        try:
            if Feature.TLS in self.features:
                self.client_properties = self.tls_properties("admin")
            if Feature.SASL in self.features:
                self.credentials_file.write_text("node=node-secret\nadmin=admin-secret\n")
                self.client_properties = self.sasl_properties("admin", "admin-secret")
            self._network = network.Network() if Feature.NETWORK in self.features else None
            self._library = preload.build_library(self.work) if Feature.PRELOAD in self.features else None
            self.controllers = [self._create_node(node_id, "controller") for node_id in shape.SELECTED.controller_ids]
            for _ in range(size):
                self.add_node()
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        for process in self._spawned:
            process.kill()
            process.wait()
        for node in self.all_nodes:
            node.close()
        for port in self._ports:
            port.close()
        if self._network is not None:
            self._network.close()
        shutil.rmtree(self.work)

    def __getitem__(self, node_id: int) -> Node:
        return {node.id: node for node in self.all_nodes}[node_id]

    @property
    def members(self) -> list[Node]:
        """The brokers, then the dedicated controllers."""
        return self.nodes + self.controllers

    @property
    def bootstrap(self) -> str:
        return ",".join(node.address for node in self.nodes)

    def node_ids(self) -> list[int]:
        return [node.id for node in self.members]

    @property
    def network(self) -> network.Network:
        if self._network is None:
            raise Unavailable("needs Feature.NETWORK")
        return self._network

    @property
    def authority(self) -> Authority:
        """The cluster's CA. It is created at the first use, also without Feature.TLS."""
        if self._authority is None:
            self._authority = Authority(self.work / "ca")
        return self._authority

    def tls_properties(self, name: str | None = None) -> dict[str, object]:
        """Properties for `stele -X` and kcat that trust the cluster's CA, with a new certificate for CN=name."""
        own = self.authority.issue(name).client_properties if name is not None else {}
        return {"security.protocol": "SSL", "ssl.ca.location": self.authority.path} | own

    def tls_settings(self, node: Node) -> dict[str, object]:
        """A node's settings for mutual TLS, with a new certificate for its IP address and localhost."""
        keystore = self.authority.issue("node", [node.address.rpartition(":")[0], "localhost"]).keystore
        return {
            "ssl.keystore.location": keystore,
            "ssl.truststore.location": self.authority.path,
            "ssl.client.auth": "required",
        }

    @property
    def credentials_file(self) -> Path:
        return self.work / "credentials"

    def sasl_properties(self, user: str, password: str) -> dict[str, object]:
        """Properties for `stele -X` and kcat."""
        has_tls = Feature.TLS in self.features
        return (self.tls_properties() if has_tls else {}) | {
            "security.protocol": "SASL_SSL" if has_tls else "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": user,
            "sasl.password": password,
        }

    def free_address(self) -> str:
        # A socket that is bound but does not listen keeps the port from other programs while the node is down.
        holder = socket.socket()
        self._ports.append(holder)
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{holder.getsockname()[1]}"

    def add_node(self) -> Node:
        """Creates a node with the next id, and does not start it. In a formed cluster it joins as an observer."""
        node_id = len(self.all_nodes) - len(self.controllers) + 1
        self.nodes.append(self._create_node(node_id, "broker" if self.controllers else ""))
        return self.nodes[-1]

    def _peers(self) -> str:
        return ",".join(f"{node.id}@{node.address}" for node in self.controllers) or self.bootstrap

    def _create_node(self, node_id: int, role: str) -> Node:
        home = self.work / f"node{node_id}"
        volume = Volume(home, self._volume_bytes) if Feature.VOLUMES in self.features else None
        home.mkdir(exist_ok=True)
        host = network.host(node_id)
        node = Node(
            id=node_id,
            address=f"{host}:7835" if self._network else self.free_address(),
            http_address=f"{host}:7836" if self._network else self.free_address(),
            data=home / "data",
            log=home.with_suffix(".log"),
            program=self.steled,
            settings=dict(self.settings),
            peers=self._peers,
            role=role,
            prefix=self._network.attach(node_id) if self._network else [],
            _volume=volume,
            _preload=preload.Preload(self._library, home.with_suffix(".control")) if self._library else None,
        )
        if role == "controller":
            node.controller_address = node.address
        elif role == "broker":
            node.controller_address = f"{host}:7834" if self._network else self.free_address()
        if Feature.TLS in self.features:
            node.listener = "SSL"
            node.settings = self.tls_settings(node) | node.settings
        if Feature.SASL in self.features:
            node.listener = "SASL_SSL" if Feature.TLS in self.features else "SASL_PLAINTEXT"
            node.settings.setdefault("sasl.credentials.file", self.credentials_file)
        self.all_nodes.append(node)
        return node

    def start(self) -> None:
        """Starts every node that is not running, and waits until the cluster is healthy."""
        stopped = [node for node in self.members if not node.is_running()]
        for node in stopped:
            node.start(wait=False)
        for node in stopped:
            node.wait_ready()
        self.wait_healthy()

    def spawn(self, command: Iterable[object], **options: Any) -> subprocess.Popen[Any]:
        """Starts a process, with the options of subprocess.Popen, that is killed with the cluster at the latest."""
        self._spawned.append(subprocess.Popen(bound_to_parent([str(word) for word in command]), **options))
        return self._spawned[-1]

    def move(self, node: Node) -> None:
        """Gives a stopped node another address. Not with Feature.NETWORK."""
        assert self._network is None and not node.is_running()
        node.address = self.free_address()

    def leader(self, topic: str, partition: int = 0) -> Node:
        return self[self.leader_id(topic, partition)]

    def controller(self) -> Node:
        return self[self.controller_id()]

    def others(self, node: Node) -> list[Node]:
        return [other for other in self.nodes if other is not node]

    # The procedures of docs/operations.md. Each ends with a healthy cluster.

    def replace_disk(self, node: Node) -> None:
        """Kills the node, starts it with an empty data directory, and readmits it unless it is only a broker."""
        node.kill()
        node.wipe()
        node.start()
        if node.role != "broker":
            wait_for(f"`stele quorum readmit {node.id}`", lambda: self.stele("quorum", "readmit", node.id))
        self.wait_healthy()

    def replace_node(self, old: Node) -> Node:
        """Moves the replicas and any vote of a broker, running or not, to a new node. Returns the new node."""
        new = self.add_node()
        new.start()
        if not self.controllers:
            wait_for(f"`stele quorum add {new.id}`", lambda: self.stele("quorum", "add", new.id))
        moves = [
            f"{topic}/{partition}="
            + ",".join(str(new.id if replica == old.id else replica) for replica in row["replicas"])
            for (topic, partition), row in self.partitions().items()
            if old.id in row["replicas"]
        ]
        if moves:
            self.stele("partition", "reassign", "--wait", *moves, timeout=300)
        if not self.controllers:
            self.stele("quorum", "remove", old.id)
        if old.is_running():
            old.stop()
        self.nodes.remove(old)
        wait_for(f"`stele node unregister {old.id}`", lambda: self.stele("node", "unregister", old.id))
        self.wait_healthy()
        return new

    def upgrade(self, settings: dict[str, object] | None = None) -> None:
        """Restarts each node in turn with `self.steled`, and adds `settings`. The feature level stays."""
        settings = (settings or {}) | shape.SELECTED.settings
        self.settings |= settings
        for node in self.members:
            node.stop()
            node.program = self.steled
            node.settings |= settings
            self.start()
