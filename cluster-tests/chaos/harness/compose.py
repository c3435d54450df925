"""A running cluster of deploy/compose.yaml, with the part of Cluster's interface that containers can provide."""

import json
import tempfile
from pathlib import Path
from typing import Any, Self

from .admin import Admin
from .common import Failure, run


class Container:
    def __init__(self, node_id: int, name: str, work: Path) -> None:
        self.id, self.name = node_id, name
        self._work = work
        self._restarts = self.inspect()["RestartCount"]

    def __str__(self) -> str:
        return f"node {self.id}"

    def inspect(self) -> Any:
        return json.loads(run("docker", "inspect", self.name).stdout)[0]

    def is_running(self) -> bool:
        return bool(self.inspect()["State"]["Running"])

    def own_exit(self) -> int | None:
        """Docker restarts a container that exits by itself, and forgets the exit code. This returns 1 instead."""
        return 1 if self.inspect()["RestartCount"] > self._restarts else None

    def wait_exit(self) -> int:
        self._restarts = self.inspect()["RestartCount"]
        return 1

    def start(self) -> None:
        run("docker", "start", self.name)
        self._restarts = self.inspect()["RestartCount"]

    def stop(self) -> None:
        run("docker", "stop", self.name)
        if (code := self.inspect()["State"]["ExitCode"]) != 0:
            raise Failure(f"{self} exited with {code} after SIGTERM")

    def kill(self) -> None:
        run("docker", "kill", self.name)
        run("docker", "wait", self.name)

    def pause(self) -> None:
        run("docker", "pause", self.name)

    def resume(self) -> None:
        run("docker", "unpause", self.name)

    def log_text(self) -> str:
        return run("docker", "logs", self.name).stderr

    @property
    def data(self) -> Path:
        """A new copy of the data directory."""
        copy = Path(tempfile.mkdtemp(dir=self._work), "data")
        run("docker", "cp", f"{self.name}:/var/lib/stele", copy)
        return copy


class ComposeNetwork:
    def __init__(self, cluster: ComposeCluster, name: str) -> None:
        self._cluster, self._name = cluster, name
        self._disconnected: list[Container] = []

    def isolate(self, node: int) -> None:
        run("docker", "network", "disconnect", self._name, self._cluster[node].name)
        self._disconnected.append(self._cluster[node])

    def heal(self) -> None:
        while self._disconnected:
            container = self._disconnected.pop()
            run("docker", "network", "connect", "--alias", f"node{container.id}", self._name, container.name)


class ComposeCluster(Admin):
    """Uses the containers of a Compose project through their published ports. It removes none of them."""

    def __init__(self, programs: Path, project: str) -> None:
        self.programs = programs.resolve()
        self._work = tempfile.TemporaryDirectory(prefix="stele-")
        self.nodes = [Container(k, self._find(project, f"node{k}"), Path(self._work.name)) for k in (1, 2, 3)]
        self.all_nodes = self.members = self.nodes
        self.network = ComposeNetwork(self, f"{project}_default")
        ports = [node.inspect()["HostConfig"]["PortBindings"]["7836/tcp"][0]["HostPort"] for node in self.nodes]
        self._bootstrap = ",".join(f"127.0.0.1:{port}" for port in ports)

    @staticmethod
    def _find(project: str, service: str) -> str:
        labels = [
            f"--filter=label=com.docker.compose.{label}" for label in (f"project={project}", f"service={service}")
        ]
        names = run("docker", "ps", "--all", "--quiet", *labels).stdout.split()
        if len(names) != 1:
            raise Failure(f"the Compose project {project} has {len(names)} containers of {service}")
        return names[0]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._work.cleanup()

    def __getitem__(self, node_id: int) -> Container:
        return self.nodes[node_id - 1]

    @property
    def bootstrap(self) -> str:
        return self._bootstrap

    def node_ids(self) -> list[int]:
        return [node.id for node in self.nodes]

    def start(self) -> None:
        for node in self.nodes:
            if not node.is_running():
                node.start()
        self.wait_healthy()
