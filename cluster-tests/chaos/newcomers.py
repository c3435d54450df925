"""Starts a new producer and a new consumer group of each library during a fault, and requires their progress."""

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from harness import Failure, wait_for
from harness.admin import Admin
from harness.common import bound_to_parent
from workload import LIBRARIES, find_library

TOPIC = "newcomers"  # The checker does not know its records.
PARTITIONS = 3
GROUP_PREFIX = "newcomer-"

# Under these, no replica runs, or a leader keeps its partitions but has no room for new clients.
EXCUSED_FAULTS = {"kill-all", "descriptor-limit", "memory-limit", "greedy-clients"}
# Under these, a leader keeps its partitions, but no connection to it is set up within the clients' limit of 3 s.
EXCUSED_DETAILS = {"cannot send to clients", "1000 ms"}


def replicas_run(details: Mapping[str, str]) -> bool:
    """Whether new clients must work during these faults, which are given with their details.

    Every partition has a replica on each of the three nodes, so two faults can stop a majority of them.
    """
    return len(details) == 1 and EXCUSED_FAULTS.isdisjoint(details) and EXCUSED_DETAILS.isdisjoint(details.values())


class Newcomers:
    def __init__(self, cluster: Admin, directory: Path) -> None:
        self._cluster, self._directory = cluster, directory
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        self._count = 0

    def create_topic(self) -> None:
        self._cluster.create_topic(TOPIC, PARTITIONS)

    def start(self, client_properties: Mapping[str, object]) -> None:
        environment = os.environ | {
            "STELE_LIBRARY": str(find_library(self._cluster.programs)),
            "CLIENT_PROPERTIES": json.dumps(client_properties, default=str),
        }
        self._count += 1
        for library in LIBRARIES:
            name = f"{GROUP_PREFIX}{library}{self._count}"
            command = [sys.executable, str(Path(__file__).with_name("newcomer.py")), library, name]
            command += [self._cluster.bootstrap, TOPIC, str(PARTITIONS)]
            with (self._directory / f"{name}.log").open("wb") as log:
                self._running[name] = subprocess.Popen(
                    bound_to_parent(command),
                    stdout=subprocess.PIPE,
                    stderr=log,
                    env=environment,
                    start_new_session=True,
                )

    def wait(self, timeout: float, when: str) -> None:
        """Raises Failure unless all have written, read and committed. Does nothing if none is running."""
        cause = ""
        try:
            wait_for("them", lambda: all(client.poll() is not None for client in self._running.values()), timeout)
        except Failure:
            cause = f" within {timeout:g} s"
        if failed := self.close():
            raise Failure(f"new clients did not finish {when}{cause}: {'; '.join(failed)}")

    def close(self) -> list[str]:
        """Ends all that run, and says at which step each of the unsuccessful ones was."""
        failed = []
        for name, client in self._running.items():
            client.kill()
            steps = ["start", *client.communicate()[0].decode().split()]
            if client.returncode != 0:
                failed.append(f"{name} could not {steps[-1]} (see {name}.log)")
        self._running.clear()
        return failed
