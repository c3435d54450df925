"""One steled process, through all its restarts."""

import http.client
import os
import resource
import shutil
import signal
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from .common import Failure, Unavailable, bound_to_parent, wait_for
from .preload import Preload
from .shape import CONTROLLER_SETTINGS
from .volume import Volume


@dataclass(eq=False)
class Node:
    """Created by Cluster. Changes to `program`, `settings`, `environment` and `prefix` apply at the next start."""

    id: int
    address: str  # HOST:PORT of the listener
    http_address: str
    data: Path
    log: Path  # standard error of all starts
    program: Path
    settings: dict[str, object]
    peers: Callable[[], str]
    listener: str = "PLAINTEXT"  # its name, and so its protocol unless the settings map it
    environment: dict[str, str] = field(default_factory=dict)
    prefix: list[str] = field(default_factory=list)  # a command that execs steled, such as ["prlimit", "--nofile=64"]
    role: str = ""  # "broker" or "controller" in a cluster with dedicated controllers
    controller_address: str = ""  # HOST:PORT of the controller listener, if the node has a role
    _volume: Volume | None = None
    _preload: Preload | None = None
    _process: subprocess.Popen[bytes] | None = None

    def __str__(self) -> str:
        return f"node {self.id}"

    @property
    def volume(self) -> Volume:
        """The file system that holds `data`."""
        if self._volume is None:
            raise Unavailable("needs Feature.VOLUMES")
        return self._volume

    @property
    def preload(self) -> Preload:
        """Clock errors, and slow, hung and failing disks."""
        if self._preload is None:
            raise Unavailable("needs Feature.PRELOAD")
        return self._preload

    @property
    def pid(self) -> int:
        if self._process is None or self._process.poll() is not None:
            raise Failure(f"{self} is not running")
        return self._process.pid

    def is_running(self) -> bool:
        """True for a paused node too."""
        return self._process is not None and self._process.poll() is None

    def own_exit(self) -> int | None:
        """The exit code, or minus the signal, if the node ended and no `wait_exit`, `stop` or `kill` has seen that."""
        return None if self._process is None else self._process.poll()

    def _configure(self) -> list[str]:
        """Returns the options of steled. A node with a role gets a properties file of its own, as with Kafka."""
        listeners = f"{self.listener}://{self.address}"
        settings = {"listeners": listeners, "http.listener": self.http_address, "log.dirs": self.data}
        if not self.role:
            pairs = [f"{name}={value}" for name, value in (settings | self.settings).items()]
            return ["--peers", self.peers(), *(word for pair in pairs for word in ("--set", pair))]
        settings |= {
            "process.roles": self.role,
            "controller.quorum.voters": self.peers(),
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": f"CONTROLLER:{self.listener},{self.listener}:{self.listener}",
        }
        if self.role == "controller":
            settings |= {name: value for name, value in self.settings.items() if name.startswith(CONTROLLER_SETTINGS)}
            settings["listeners"] = f"CONTROLLER://{self.controller_address}"
        else:
            settings |= self.settings
            settings["listeners"] = f"{settings['listeners']},CONTROLLER://{self.controller_address}"
        file = self.log.with_suffix(".properties")
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()).replace("\\", "\\\\"))
        return ["--config", str(file)]

    def start(self, wait: bool = True) -> None:
        """Starts the node. It becomes ready only with a quorum, so start several nodes with `wait=False`."""
        assert not self.is_running(), f"{self} is running"
        command = [*self.prefix, str(self.program), "--node", str(self.id), *self._configure()]
        environment = os.environ | self.environment | (self._preload.environment if self._preload else {})
        with self.log.with_suffix(".out").open("wb") as out, self.log.open("ab") as log:
            self._process = subprocess.Popen(
                bound_to_parent(command), stdin=subprocess.DEVNULL, stdout=out, stderr=log, env=environment,
                start_new_session=True,
            )  # fmt: skip
        if wait:
            self.wait_ready()

    def wait_ready(self, timeout: float = 60) -> None:
        out = self.log.with_suffix(".out")
        wait_for(f"the ready line of {self}", lambda: out.stat().st_size or not self.is_running(), timeout, 0.02)
        if not self.is_running():
            raise Failure(f"{self} exited with {self.own_exit()} while it started")

    def wait_exit(self, timeout: float = 60) -> int:
        """Returns the exit code, or minus the signal that killed the node."""
        assert self._process is not None, f"{self} was not started"
        try:
            code = self._process.wait(timeout)
        except subprocess.TimeoutExpired:
            raise Failure(f"{self} did not exit in {timeout:g} s") from None
        self._process = None
        return code

    def signal(self, number: int) -> None:
        os.kill(self.pid, number)

    def stop(self) -> None:
        """Sends SIGTERM and requires a clean exit."""
        self.signal(signal.SIGTERM)
        if (code := self.wait_exit()) != 0:
            raise Failure(f"{self} exited with {code} after SIGTERM")

    def kill(self) -> None:
        """Sends SIGKILL, unless the node is down already."""
        if self._process is not None:
            self._process.kill()
            self.wait_exit()

    def pause(self) -> None:
        """Sends SIGSTOP, and returns when every thread has stopped. The kernel still accepts connections."""
        self.signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        self.signal(signal.SIGCONT)

    def limit(self, which: int, soft: int) -> int:
        """Sets a soft limit, such as resource.RLIMIT_NOFILE, of the running process. Returns the previous one."""
        return resource.prlimit(self.pid, which, (soft, resource.prlimit(self.pid, which)[1]))[0]

    def wipe(self) -> None:
        """Removes the data directory of a stopped node."""
        assert not self.is_running(), f"{self} is running"
        shutil.rmtree(self.data)

    def log_text(self) -> str:
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def get(self, path: str) -> tuple[int, str]:
        """Returns the status and the body of a page of the HTTP listener, such as /readyz."""
        connection = http.client.HTTPConnection(self.http_address, timeout=10)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"GET {path} from {self}: {error}") from None
        finally:
            connection.close()

    def metric(self, name: str) -> float:
        """The value of a metric, such as stele_connections, with its labels if it has any."""
        values = dict(line.rsplit(" ", 1) for line in self.get("/metrics")[1].splitlines())
        return float(values[name])

    def close(self) -> None:
        self.kill()
        if self._volume is not None:
            self._volume.close()
