"""Runs an exactly-once copier of each library, and reads their output at the end.

A copier's name is also its group, its transactional id and its output topic. It writes no history.
"""

import json
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from harness import Failure, wait_for
from harness.admin import Admin
from harness.common import bound_to_parent
from history import Copy

RECORDS_MAX = 200  # in a transaction, so that a batch fits into a segment
ABORT_PERCENT = 20
TOPIC_SETTINGS: dict[str, object] = {"segment.bytes": 131072}


class Copiers:
    def __init__(
        self, cluster: Admin, directory: Path, seed: int, libraries: Sequence[str], source: str, partitions: int
    ) -> None:
        self.names = [f"copy-{library}" for library in libraries]
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self._cluster, self._directory, self._seed = cluster, directory, seed
        self._source, self._partitions = source, partitions
        self._created: list[str] = []
        self._is_drained = False

    def start(self, properties: dict[str, object]) -> None:
        for name in self.names:
            if name not in self._created:
                self._cluster.create_topic(name, self._partitions, TOPIC_SETTINGS)
                self._created.append(name)
            self._seed += 1
            command = [str(word) for word in self._command(name, properties)]
            environment = os.environ | {"CLIENT_PROPERTIES": json.dumps(properties, default=str)}
            with (self._directory / f"{name}.log").open("ab") as log:
                self.running[name] = subprocess.Popen(
                    bound_to_parent(command), stdout=log, stderr=log, env=environment, start_new_session=True
                )

    def _command(self, name: str, properties: dict[str, object]) -> list[object]:
        common = [self._cluster.bootstrap, self._source, name, name]
        if name == "copy-kafka":
            script = Path(__file__).with_name("copier_kafka.py")
            return [sys.executable, script, *common, self._partitions, RECORDS_MAX, ABORT_PERCENT, self._seed]
        options = ["--records", RECORDS_MAX, "--abort-percent", ABORT_PERCENT, "--seed", self._seed]
        settings = [word for key, value in properties.items() for word in ("-X", f"{key}={value}")]
        return [self._cluster.programs / "copy_once", *common, name, *options, *settings]

    def kill(self) -> None:
        while self.running:
            copier = self.running.popitem()[1]
            copier.kill()
            copier.wait()

    def _describe(self, name: str, field: str) -> list[int | None]:
        return [row[field] for row in self._cluster.json("group", "describe", name)["groups"][0]["partitions"]]

    def wait_for_progress(self, timeout: float) -> None:
        """Waits until each copier has committed a transaction, or has exited."""
        first: dict[str, list[int | None]] = {}
        waiting = set(self.running)

        def has_progress() -> bool:
            for name in sorted(waiting):
                offsets = self._describe(name, "offset")
                if first.setdefault(name, offsets) != offsets or self.running[name].poll() is not None:
                    waiting.remove(name)
            if waiting:
                raise Failure(f"no commit of {', '.join(sorted(waiting))}")
            return True

        wait_for("the copiers", has_progress, timeout, 0.1)

    def drain(self, timeout: float) -> None:
        """After the producers have stopped. A committed offset can be visible before the transaction's records."""

        def is_drained() -> bool:
            for name in self.names:
                if (lags := self._describe(name, "lag_records")) != [0] * self._partitions:
                    raise Failure(f"{name} has the lags {lags}")
            listing = self._cluster.json("txn", "list")
            if left := listing["transactions"] + listing["hanging"] + listing["unverified"]:
                raise Failure(f"transactions are open: {left}")
            return bool(listing["all_partitions_checked"])

        if self.names:
            wait_for("the copiers to reach the end", is_drained, timeout, 0.25)
        self._is_drained = True

    def describe_copies(self) -> list[Copy]:
        def count(name: str, level: str) -> int:
            return len(self._cluster.stele("consume", name, "--to=end", "-f", "x", "--isolation-level", level).stdout)

        return [
            Copy(name, self._source, self._is_drained, count(name, "read_uncommitted") - count(name, "read_committed"))
            for name in self._created
        ]
