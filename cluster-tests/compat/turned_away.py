"""Runs the producers of test_turned_away.sh.

A producer program prints "ready". For each line "LABEL SERVERS TOKEN" it then writes to the topic orders,
and prints "ok" or the error that its application got. The first line with a label creates that client, with default
settings. The token may be empty.
"""

import os
import subprocess
import time
from collections.abc import Callable, Iterable
from typing import Any

from harness import Cluster, Feature, run_test, wait_for
from harness.common import ROOT
from harness.provider import Provider

HERE, INSTALLED = ROOT / "cluster-tests/compat", ROOT / "build/compat"
COMMANDS: dict[str, list[object]] = {
    "java": [ROOT / "cluster-tests/kafka/kafka.sh", "tool", HERE / "DefaultProducer.java"],
    "kafkajs": ["node", HERE / "kafkajs_producer.js"],
    **{
        name: [INSTALLED / "python/bin/python", HERE / "python_producers.py", name]
        for name in ("librdkafka", "kafka-python")
    },
    **{name: [INSTALLED / "go-producers/go_producers", name] for name in ("franz-go", "sarama", "kafka-go")},
}
PIPES: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
# The others give up after a few attempts, whatever the broker does.
PATIENT = ("java", "librdkafka", "franz-go", "kafka-python")
FAULT_S = 11  # two of franz-go's intervals between requests for metadata


class Producers:
    def __init__(self, cluster: Cluster, token: str = "") -> None:
        environment = os.environ | {"NODE_PATH": str(INSTALLED / "kafkajs/node_modules")}
        self._line = f"only {cluster.bootstrap} {token}\n"
        self._programs = {name: cluster.spawn(command, env=environment, **PIPES) for name, command in COMMANDS.items()}
        self.expect(COMMANDS, "at the start", "ready")

    def send(self, names: Iterable[str]) -> None:
        for name in names:
            print(self._line, end="", file=self._programs[name].stdin, flush=True)

    def expect(self, names: Iterable[str], when: str, line: str = "ok") -> None:
        said = {name: next(iter(self._programs[name].stdout or ()), "it has exited").strip() for name in names}
        errors = {name: text for name, text in said.items() if text != line}
        assert not errors, f"{when}: {errors}"

    def end(self, name: str) -> None:
        self._programs[name].communicate(timeout=60)


def survive(cluster: Cluster, inject: Callable[[], None], heal: Callable[[], None]) -> None:
    """Patient producers write during the fault, and all of them before and after it."""
    cluster.create_topic("orders", 6)
    producers = Producers(cluster)
    producers.send(COMMANDS)
    producers.expect(COMMANDS, "before the fault")
    inject()
    producers.send(PATIENT)
    time.sleep(FAULT_S)
    heal()
    producers.expect(PATIENT, "during the fault")
    cluster.wait_healthy()
    producers.send(COMMANDS)
    producers.expect(COMMANDS, "after the fault")


def one_node_starts_ahead(cluster: Cluster) -> None:
    def inject() -> None:
        cluster[1].stop()
        for node in cluster.others(cluster[1]):
            node.kill()
        cluster[1].start(wait=False)

    survive(cluster, inject, cluster.start)


def one_node_survives(cluster: Cluster) -> None:
    def inject() -> None:
        for node in cluster.others(cluster[1]):
            node.kill()

    survive(cluster, inject, cluster.start)


def the_leader_is_cut_off(cluster: Cluster) -> None:
    """Clients still reach the node. With a peer it guides all of them, and without one the patient ones get away."""
    controller = cluster.controller()
    node, peer = cluster.others(controller)
    cluster.create_topic("orders", 1)
    cluster.stele("partition", "reassign", "--wait", f"orders/0={node.id},{peer.id},{controller.id}")
    producers = Producers(cluster)

    def leads() -> bool:
        cluster.stele("partition", "elect", "orders/0", check=False)
        return bool(cluster.partitions()["orders", 0]["leader"] == node.id)

    for lost, names in ([controller.id], tuple(COMMANDS)), ([controller.id, peer.id], PATIENT):
        wait_for("the preferred leader", leads)
        producers.send(names)
        producers.expect(names, "before the fault")
        cluster.network.partition([node.id], lost)
        time.sleep(FAULT_S)
        producers.send(names)
        producers.expect(names, f"cut from {lost}")
        cluster.network.heal()
        cluster.wait_healthy()


def connections_are_used_up(cluster: Cluster) -> None:
    node = cluster[1]

    def inject() -> None:
        node.stop()
        node.settings |= {"max.connections.per.ip": 0, "max.connections.per.ip.overrides": "127.0.0.2:1"}
        node.start()

    def heal() -> None:
        assert "max.connections.per.ip" in node.log_text()
        node.stop()
        del node.settings["max.connections.per.ip"]
        node.start()

    survive(cluster, inject, heal)


def token_keys_are_missing(cluster: Cluster) -> None:
    node, provider = cluster[1], Provider(cluster.work / "provider")
    node.settings |= provider.settings
    cluster.start()
    cluster.create_topic("orders")
    producers = Producers(cluster, provider.token("app"))
    hidden = cluster.work / "keys"
    for name in ("kafkajs", "sarama", *PATIENT):  # kafka-go does not retry its first connection
        node.stop()
        provider.keys_file.rename(hidden)
        node.start()
        producers.send([name])
        wait_for(f"the login of {name}", lambda: node.metric("stele_authentication_failures_total"), interval=0.02)
        hidden.rename(provider.keys_file)
        producers.expect([name], "without keys")
        producers.end(name)  # or its next login would count for the next one


run_test(the_leader_is_cut_off, features=[Feature.NETWORK])
run_test(one_node_starts_ahead)
run_test(one_node_survives)
run_test(connections_are_used_up, size=1)
run_test(token_keys_are_missing, size=1, features=[Feature.SASL], start=False)
