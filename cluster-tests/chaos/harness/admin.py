"""What the `stele` command can do on any cluster, whether of processes or of containers."""

import json
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from .common import Failure, run, wait_for


class Admin(ABC):
    programs: Path  # the directory of steled and stele
    client_properties: Mapping[str, object] = {}  # every command gets them with -X; assign a new mapping to change them

    @property
    @abstractmethod
    def bootstrap(self) -> str:
        """The addresses of all nodes, comma separated."""

    @abstractmethod
    def node_ids(self) -> list[int]:
        """The nodes that belong to the cluster, running or not."""

    def command(self, *arguments: object, via: str | None = None) -> list[str]:
        """The command line of `stele ARGUMENTS`, with the bootstrap addresses `via` or else those of all nodes."""
        return [str(self.programs / "stele"), "-b", via or self.bootstrap, *self.client_options(), *map(str, arguments)]

    def client_options(self) -> list[str]:
        """`client_properties` as options of stele and kcat."""
        return [word for name, value in self.client_properties.items() for word in ("-X", f"{name}={value}")]

    def stele(
        self, *arguments: object, stdin: str = "", via: str | None = None, timeout: float = 60, check: bool = True
    ) -> subprocess.CompletedProcess[str]:
        """Runs `stele ARGUMENTS`. Raises Failure at the timeout and, with `check`, if it fails."""
        return run(*self.command(*arguments, via=via), stdin=stdin, timeout=timeout, check=check)

    def json(self, *arguments: object, via: str | None = None, timeout: float = 60) -> Any:
        """Runs `stele ARGUMENTS -o json` and returns the parsed output."""
        return json.loads(self.stele(*arguments, "-o", "json", via=via, timeout=timeout).stdout)

    def create_topic(self, name: str, partitions: int = 1, settings: dict[str, object] | None = None) -> None:
        """Returns when every replica is in the ISR."""
        options = [f"--config={key}={value}" for key, value in (settings or {}).items()]
        self.stele("topic", "create", name, "-p", partitions, *options)
        self.wait_healthy()

    def partitions(self, timeout: float = 60) -> dict[tuple[str, int], Any]:
        """The rows of `stele topic describe` by topic and partition, internal topics included."""
        topics = self.json("topic", "describe", "--internal", timeout=timeout)["topics"]
        return {(topic["name"], row["partition"]): row for topic in topics for row in topic["partitions"]}

    def leader_id(self, topic: str, partition: int = 0) -> int:
        """Waits until the partition has a leader."""
        return int(wait_for(f"a leader of {topic}-{partition}", lambda: self.partitions()[topic, partition]["leader"]))

    def controller_id(self) -> int:
        """Waits until the metadata quorum has a leader."""
        return int(wait_for("a controller", lambda: self.json("quorum", "status")["leader"]))

    def check_health(self) -> bool:
        """Returns True, or raises a Failure that names a fenced node or an incomplete partition."""
        states = {row["node"]: row["state"] for row in self.json("cluster", "status", timeout=10)["nodes"]}
        for node in self.node_ids():
            if states.get(node) != "well":
                raise Failure(f"node {node} is {states.get(node, 'not registered')}")
        for (topic, partition), row in self.partitions(timeout=10).items():
            if row["leader"] is None or row["error"] or row["adding"] or set(row["isr"]) != set(row["replicas"]):
                details = ", ".join(f"{key} {row[key]}" for key in ("leader", "replicas", "isr", "error"))
                raise Failure(f"{topic}-{partition} has {details}")
            if None in row["lag"]:
                raise Failure(f"a follower of {topic}-{partition} has not fetched from its leader")
        return True

    def wait_healthy(self, timeout: float = 90) -> None:
        """Waits until every node is unfenced and every replica is in its ISR."""
        wait_for("a healthy cluster", self.check_health, timeout, 0.25)
