"""Three nodes of Stele or of Kafka in the harness's network, steered through Kafka's protocol alone."""

import contextlib
import os
import struct
import subprocess
from dataclasses import dataclass
from pathlib import Path

from harness import Cluster, Failure, Node, wait_for, wire
from harness.common import ROOT, bound_to_parent, run

METADATA, ELECT_LEADERS, DESCRIBE_QUORUM = 3, 43, 55
KAFKA_HOME = Path(os.environ.get("KAFKA_PEER", ROOT / "build/kafka-peer")).resolve()
KAFKA_CLUSTER_ID = "c3RlbGUtZmF1bHQtYmVuYw"
KAFKA_CONTROLLER_PORT = 7837
# A leader returns to its node only between two faults, so that no gap comes from that.
SETTINGS: dict[str, object] = {"auto.leader.rebalance.enable": "false", "offsets.topic.num.partitions": 3}


@dataclass(frozen=True)
class PartitionState:
    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]


class Fields:
    """Reads a response from the front."""

    def __init__(self, data: bytes) -> None:
        self._data, self._at = data, 0

    def take(self, layout: str) -> tuple[int, ...]:
        values = struct.unpack_from(f">{layout}", self._data, self._at)
        self._at += struct.calcsize(f">{layout}")
        return values

    def skip_string(self) -> None:
        length = self.take("h")[0]
        self._at += max(length, 0)

    def integers(self) -> tuple[int, ...]:
        return self.take(f"{self.take('i')[0]}i")


def call(node: Node, api: int, version: int, body: bytes) -> Fields:
    with contextlib.closing(wire.Connection(node.address, "bench", {}, timeout=5)) as connection:
        return Fields(connection.call(api, version, body))


def partition_states(node: Node) -> list[PartitionState]:
    """Of all topics, as that node knows them."""
    fields = call(node, METADATA, 7, struct.pack(">i?", -1, False))
    for _ in range(fields.take("ii")[1]):
        fields.take("i")
        fields.skip_string()
        fields.take("i")
        fields.skip_string()
    fields.skip_string()
    states = []
    for _ in range(fields.take("ii")[1]):
        fields.take("h")
        fields.skip_string()
        for _ in range(fields.take("?i")[1]):
            _, _, leader, epoch = fields.take("hiii")
            states.append(PartitionState(leader, epoch, fields.integers(), fields.integers()))
            fields.integers()
    return states


def find_controller(cluster: Cluster) -> Node:
    def attempt() -> int:
        name = b"__cluster_metadata"
        # The first byte ends the header, which has tagged fields in this API, as the response's has.
        body = b"\0\2" + bytes([len(name) + 1]) + name + b"\2" + bytes(4) + b"\0\0\0"
        error, partition_error, leader = call(cluster.nodes[0], DESCRIBE_QUORUM, 0, body).take(f"xh{len(name) + 7}xhi")
        if error or partition_error or leader < 1:
            raise Failure(f"DescribeQuorum has the errors {error} and {partition_error}")
        return leader

    return cluster[wait_for("a controller", attempt)]


def is_whole(cluster: Cluster, is_balanced: bool = False) -> bool:
    """Whether every node sees every replica in its ISR, and perhaps each preferred leader leading."""
    return all(
        len(state.isr) == len(state.replicas) and (state.leader == state.replicas[0] or not is_balanced)
        for node in cluster.nodes
        for state in partition_states(node)
    )


def balance(cluster: Cluster) -> None:
    def attempt() -> bool:
        call(cluster.nodes[0], ELECT_LEADERS, 1, struct.pack(">bii", 0, -1, 4000))
        return is_whole(cluster, is_balanced=True)

    wait_for("the preferred leaders", attempt, interval=0.25)


def create_topic(cluster: Cluster, name: str) -> None:
    """Each node leads one partition."""
    ids = cluster.node_ids()
    replicas = (struct.pack(">ii3i", first, 3, *ids[first:], *ids[:first]) for first in range(3))
    config = wire.array([wire.string("min.insync.replicas") + wire.string("2")])
    body = wire.array([wire.string(name) + struct.pack(">ih", -1, -1) + wire.array(replicas) + config])

    def attempt() -> bool:
        call(cluster.nodes[0], wire.CREATE_TOPICS, 2, body + struct.pack(">i?", 4000, False))
        return all(partition_states(node) for node in cluster.nodes)

    wait_for(f"the topic {name}", attempt, timeout=180, interval=0.5)


def install_kafka() -> None:
    """Call it outside of the sandbox, which has no network."""
    script = ROOT / "cluster-tests/kafka/kafka.sh"
    subprocess.run([script, "install"], env=os.environ | {"KAFKA_PEER": str(KAFKA_HOME)}, check=True)


def java(*arguments: object) -> list[str]:
    options = os.environ.get("KAFKA_JAVA_OPTS", "-XX:+UseG1GC").split()
    logging = f"-Dlog4j2.configurationFile={KAFKA_HOME}/log4j2.properties"
    heap = f"-Xmx{os.environ.get('KAFKA_HEAP', '1g')}"
    return ["java", heap, *options, logging, "-cp", f"{KAFKA_HOME}/libs/*", *map(str, arguments)]


class KafkaNode(Node):
    """Runs Kafka in place of steled, as a broker and a controller."""

    def _format(self, properties: Path) -> None:
        hosts = [address.rpartition(":")[0] for address in self.peers().split(",")]
        voters = (f"{number}@{host}:{KAFKA_CONTROLLER_PORT}" for number, host in enumerate(hosts, 1))
        settings = self.settings | {
            "process.roles": "broker,controller",
            "node.id": self.id,
            "controller.quorum.voters": ",".join(voters),
            "controller.listener.names": "CONTROLLER",
            "listeners": f"PLAINTEXT://{self.address},CONTROLLER://{hosts[self.id - 1]}:{KAFKA_CONTROLLER_PORT}",
            "log.dirs": self.data,
            "min.insync.replicas": 2,  # for the committed offsets too, which is Stele's default
        }
        properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        run(*java("kafka.tools.StorageTool", "format", "-t", KAFKA_CLUSTER_ID, "-c", properties), timeout=180)

    def start(self, wait: bool = True) -> None:
        properties = self.log.with_suffix(".properties")
        if not properties.exists():
            self._format(properties)
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(
                bound_to_parent([*self.prefix, *java("kafka.Kafka", properties)]), stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, env=os.environ | self.preload.environment, start_new_session=True,
            )  # fmt: skip
