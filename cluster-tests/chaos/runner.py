"""Runs the workload on a cluster, carries out the steps of a schedule, and records what happens."""

import contextlib
import random
import shutil
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import newcomers
import workers
from faults import BUCKET_DIRECTORY, FAULTS, Scene
from harness import Cluster, Failure, Node, Unavailable, wait_for
from history import Injection, Note, Problem
from schedule import Step
from workload import EVENTS, LIBRARIES, MEMBERS, TIERED, Workload

# Failure detection and background work are faster than by default, so that a fault of seconds reaches them.
SETTINGS_OF_0_3: dict[str, object] = {
    "num.network.threads": 2,
    "broker.session.timeout.ms": 3000,
    "broker.heartbeat.interval.ms": 500,
    "replica.lag.time.max.ms": 3000,
    "replica.socket.timeout.ms": 5000,
    "controlled.shutdown.max.wait.ms": 3000,
    "leader.imbalance.check.interval.seconds": 5,
    "log.retention.check.interval.ms": 1000,
    "log.segment.delete.delay.ms": 1000,
    "metadata.log.max.record.bytes.between.snapshots": 16384,
}
SETTINGS = SETTINGS_OF_0_3 | {
    "log.cleaner.backoff.ms": 500,
    "offsets.topic.num.partitions": 3,
    "offsets.topic.segment.bytes": 32768,
    "transaction.state.log.num.partitions": 3,
    "transaction.state.log.segment.bytes": 32768,
    "group.initial.rebalance.delay.ms": 500,
}
AUTHORIZER: dict[str, object] = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:node;User:admin",
}
BUCKET: dict[str, object] = {
    "remote.backup.enable": "true",
    "remote.upload.interval.ms": 1000,
    "remote.delete.delay.ms": 5000,
}
FEATURE_LEVEL = 9
PATIENCE_S = 90  # for the clients, after the cluster is healthy


class Runner:
    def __init__(
        self, cluster: Cluster, workload: Workload, client_logs: Path, is_secure: bool, has_bucket: bool
    ) -> None:
        self._newcomers = newcomers.Newcomers(cluster, client_logs)
        self._cluster, self._workload, self._is_secure = cluster, workload, is_secure
        self._has_bucket = has_bucket
        self._events = workload.events
        self._began = time.monotonic()
        self._allowed_exits: dict[int, int | None] = {}

    def run(self, steps: Iterable[Step], old_steled: Path | None, is_0_3: bool = False) -> None:
        """Ends at the first step after which the cluster does not recover. The logs are read in any case."""
        try:
            with self._reporting("unavailable"):
                self._start(old_steled, is_0_3)
                for step in steps:
                    self._carry_out(step)
                self._workload.stop_producers(PATIENCE_S)
                self._workload.drain_groups(PATIENCE_S)
                if self._has_bucket:
                    self._workload.wait_for_uploads()
        finally:
            self._newcomers.close()
            self._workload.close()
        self._judge_exits()
        with self._reporting("unavailable"):
            self._workload.read_logs()
            if not any(isinstance(event, Problem) and event.kind == "unavailable" for event in self._events):
                self._read_replicas()

    def keep_logs(self, directory: Path) -> None:
        for node in self._cluster.all_nodes:
            (directory / f"node{node.id}.log").write_text(node.log_text())

    def keep_data(self, directory: Path) -> None:
        for node in self._cluster.members:
            if node.is_running():
                node.kill()
            with contextlib.suppress(OSError):  # A fault that was not healed can leave the disk unreadable.
                shutil.copytree(node.data, directory / f"node{node.id}")

    @contextlib.contextmanager
    def _reporting(self, kind: str) -> Iterator[None]:
        try:
            yield
        except Failure as failure:
            self._events.append(Problem(time.monotonic(), kind, str(failure)))

    def _add_bucket(self) -> dict[str, object]:
        """Returns the settings that the nodes get for it."""
        directory = self._cluster.work / BUCKET_DIRECTORY
        directory.mkdir()
        settings = BUCKET | {"remote.storage.url": f"file://{directory}"}
        self._cluster.settings |= settings
        for node in self._cluster.members:
            node.settings |= settings
        self._workload.topics.append(TIERED)
        return settings

    def _upgrade(self, bucket: dict[str, object]) -> None:
        with self._recording(
            lambda start, healed: [Injection(start, healed, None, "upgrade", "all nodes", "injected", "")]
        ):
            self._cluster.upgrade(SETTINGS | bucket)
            self._cluster.stele("cluster", "level", FEATURE_LEVEL)

    def _start(self, old_steled: Path | None, is_0_3: bool) -> None:
        """Release 0.3 serves only one of the clients. A later one is upgraded while all of them run."""
        bucket = self._add_bucket() if self._has_bucket else {}
        if old_steled:
            for node in self._cluster.members:
                node.program = old_steled
                node.settings = dict(SETTINGS_OF_0_3) if is_0_3 else node.settings
        self._cluster.start()
        if self._is_secure:
            self._create_user("app", "app-secret")
        self._workload.create_topic(EVENTS)
        if old_steled and is_0_3:
            self._workload.start_producer("native", EVENTS)
            self._workload.wait_for_progress(PATIENCE_S)
            self._upgrade(bucket)
        for topic in self._workload.topics[1:]:
            self._workload.create_topic(topic)
        self._newcomers.create_topic()
        workers.create_group(self._cluster)
        for _ in range(MEMBERS):
            self._workload.start_worker()
        for library in LIBRARIES:
            for topic in self._workload.topics:
                self._workload.start_producer(library, topic)
            for _ in range(MEMBERS):
                self._workload.start_consumer(library)
        self._workload.copiers.start(self._workload.client_properties)
        if old_steled and not is_0_3:
            self._workload.wait_for_progress(PATIENCE_S)
            self._upgrade(bucket)
        if not self._is_secure and isinstance(self._cluster, Cluster):  # Docker's proxy turns a reset into a close.
            self._workload.start_greeter()
        self._workload.wait_for_progress(PATIENCE_S)

    def _create_user(self, user: str, password: str) -> None:
        """The clients get only the rights that they need, all from the metadata log. Their quota is ample."""
        stele = self._cluster.stele
        stele("user", "create", user, stdin=password)
        resources = [f"--topic={topic.name}" for topic in self._workload.topics]
        resources += [f"--group={group}" for group in (*LIBRARIES, workers.GROUP)]
        for name in self._workload.copiers.names:
            resources += [f"--topic={name}", f"--group={name}", f"--transactional-id={name}"]
        stele("acl", "add", "--allow", user, "--producer", "--consumer", *resources)
        prefixes = [f"--topic={newcomers.TOPIC}", f"--group={newcomers.GROUP_PREFIX}", "--prefixed"]
        stele("acl", "add", "--allow", user, "--producer", "--consumer", *prefixes)
        stele("quota", "set", "--user", user, "--produce", "10MiB", "--consume", "10MiB")
        for node in self._cluster.nodes:
            via = node.address
            wait_for(f"the user at {node}", lambda via=via: self._cluster.json("quota", "list", via=via)["quotas"])
        self._workload.client_properties = self._cluster.sasl_properties(user, password)

    def _find_target(self, role: str, partition: int) -> Node:
        if role == "controller":
            return self._cluster[self._cluster.controller_id()]
        if role == "coordinator":
            return self._cluster[self._cluster.json("group", "describe", "native")["groups"][0]["coordinator"]]
        leader = self._cluster[self._cluster.leader_id(EVENTS.name, partition)]
        return leader if role == "leader" else next(node for node in self._cluster.nodes if node is not leader)

    def _carry_out(self, step: Step) -> None:
        rng = random.Random(step.seed)
        partition = rng.randrange(EVENTS.partitions)
        role = step.role
        if role == "controller" and FAULTS[step.fault].needs_broker and self._cluster.controllers:
            role = "leader"
        node = self._find_target(role, partition)
        scenes = {step.fault: Scene(self._cluster, node, partition, self._workload, rng, f"{node} ({role})")}
        if step.second_fault:
            other = rng.choice([each for each in self._cluster.members if each is not node])
            scenes[step.second_fault] = Scene(self._cluster, other, partition, self._workload, rng, str(other))
        self._allowed_exits = {scene.node.id: FAULTS[name].allowed_exit for name, scene in scenes.items()}
        skipped: dict[str, str] = {}

        def injections(start: float, healed: float) -> list[Injection]:
            rows = []
            for name, scene in scenes.items():
                outcome = "skipped" if name in skipped else "injected" if scene.had_effect else "no effect"
                rows.append(
                    Injection(start, healed, None, name, scene.target, outcome, skipped.get(name, scene.detail))
                )
            return rows

        with self._recording(injections), contextlib.ExitStack() as active:
            for name, scene in scenes.items():
                try:
                    active.enter_context(FAULTS[name].inject(scene))
                except Unavailable as reason:
                    skipped[name] = str(reason)
            self._newcomers.start(self._workload.client_properties)
            time.sleep(step.hold)
            if newcomers.replicas_run({name: scene.detail for name, scene in scenes.items()}):
                self._newcomers.wait(PATIENCE_S, f"during {step.fault}")

    @contextlib.contextmanager
    def _recording(self, describe: Callable[[float, float], list[Injection]]) -> Iterator[None]:
        """The block injects and heals. Afterwards the cluster and the clients must recover."""
        start = time.monotonic()
        try:
            yield
        finally:
            injections = describe(start, time.monotonic())
            self._events += injections
            text = " and ".join(f"{each.fault} of {each.target} {each.detail}".rstrip() for each in injections)
            print(f"{start - self._began:7.1f} s  {text}", end="", flush=True)
        try:
            self._judge_exits()
            self._cluster.start()
            self._workload.wait_for_progress(PATIENCE_S)
            self._newcomers.wait(PATIENCE_S, "after the fault")
            self._judge_exits()
            if exited := self._workload.exited_clients():
                raise Failure(", ".join(exited))
            for injection in injections:
                injection.recovered = time.monotonic()
            print(f": recovered in {time.monotonic() - injections[0].healed:.1f} s", end="")
        finally:
            print(flush=True)

    def _judge_exits(self) -> None:
        for node in self._cluster.members:
            if node.own_exit() is not None:
                code = node.wait_exit()
                text = f"exited with {code}: {' | '.join(node.log_text().splitlines()[-2:])}"
                if code == self._allowed_exits.get(node.id):
                    self._events.append(Note(time.monotonic(), str(node), text))
                else:
                    self._events.append(Problem(time.monotonic(), "crash", f"{node} {text}"))

    def _read_replicas(self) -> None:
        def are_caught_up() -> bool:
            return all(set(row["lag"]) == {0} for row in self._cluster.partitions().values())

        wait_for("all replicas to catch up", are_caught_up)
        for node in self._cluster.members:
            with self._reporting("crash"):
                node.stop()
        first_segments = [
            min(node.data.glob(f"{TIERED.name}-0/*.log"), default=Path("0.log")) for node in self._cluster.nodes
        ]
        tiered_start = max(int(segment.stem) for segment in first_segments)
        for node in self._cluster.nodes:
            data = node.data
            with self._reporting("corrupt"):
                self._cluster.stele("dump", "--verify", data, timeout=300)
                self._workload.read_replicas(node.id, data, tiered_start)
