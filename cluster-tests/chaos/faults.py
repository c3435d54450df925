"""The faults. Each is a generator that injects, yields while the fault is held, and heals.

A fault may leave nodes down: the runner starts them and waits for the recovery. No fault, and no pair of overlapping
faults, goes beyond the failures that docs/durability.md promises to survive with acks=all.
"""

import contextlib
import random
import re
import resource
import shutil
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from subprocess import DEVNULL, PIPE
from typing import Any

from harness import CLIENTS, Cluster, Failure, Feature, Node, wait_for
from harness.greedy import KINDS, Greedy
from workload import EVENTS, STATE, TIERED, Workload

DAY = 86400
TXN_TOPIC = "__transaction_state"
BUCKET_DIRECTORY = "bucket"  # in the cluster's work directory
DISK_FAILED = 4  # the exit code of steled


@dataclass
class Scene:
    """What a fault acts on. A fault that is `for_compose` can also be given a ComposeCluster and a Container."""

    cluster: Cluster
    node: Node
    partition: int  # of the topic `events`; the node's role refers to it
    workload: Workload
    rng: random.Random
    target: str  # for the report
    detail: str = ""  # the fault's choices, for the report
    had_effect: bool = True

    def other_ids(self) -> list[int]:
        return [node_id for node_id in self.cluster.node_ids() if node_id != self.node.id]

    @contextlib.contextmanager
    def counting(self, counter: Callable[[], int]) -> Iterator[None]:
        """The fault had no effect unless the counter rises within the block."""
        before = counter()
        yield
        self.had_effect = counter() > before


@dataclass(frozen=True)
class Fault:
    name: str
    inject: Callable[[Scene], contextlib.AbstractContextManager[None]]
    needs: Feature | None = None
    overlaps: bool = False  # It loses no data and needs no quorum, so another such fault can hit a second node.
    for_compose: bool = False
    needs_broker: bool = False  # It hits the partition's leader in place of a dedicated controller.
    allowed_exit: int | None = None  # The node may exit by itself with this code.


FAULTS: dict[str, Fault] = {}
Steps = Iterator[None]


def fault(**properties: Any) -> Callable[[Callable[[Scene], Steps]], None]:
    def register(function: Callable[[Scene], Steps]) -> None:
        name = function.__name__.replace("_", "-")
        FAULTS[name] = Fault(name, contextlib.contextmanager(function), **properties)

    return register


# Processes


@fault(overlaps=True, for_compose=True)
def kill(scene: Scene) -> Steps:
    scene.node.kill()
    yield


@fault(for_compose=True)
def kill_all(scene: Scene) -> Steps:
    scene.target = "all nodes"
    for node in scene.cluster.members:
        node.kill()
    yield


@fault()
def stop(scene: Scene) -> Steps:
    scene.node.stop()
    yield


@fault(overlaps=True, for_compose=True)
def pause(scene: Scene) -> Steps:
    scene.node.pause()
    yield
    scene.node.resume()


@fault()
def kill_consumers(scene: Scene) -> Steps:
    scene.target = "a member of each group, and the copiers"
    with scene.workload.without_one_consumer_per_group(scene.rng):
        yield


# The network


def until_network_heals(scene: Scene) -> Steps:
    with scene.counting(scene.cluster.network.affected_packets):
        yield
    scene.cluster.network.heal()


@fault(needs=Feature.NETWORK, overlaps=True, for_compose=True)
def disconnect(scene: Scene) -> Steps:
    scene.cluster.network.isolate(scene.node.id)
    yield
    scene.cluster.network.heal()


@fault(needs=Feature.NETWORK, overlaps=True)
def partition(scene: Scene) -> Steps:
    """Clients still reach the node, which does not learn that it was replaced."""
    scene.cluster.network.partition([scene.node.id], scene.other_ids())
    yield from until_network_heals(scene)


@fault(needs=Feature.NETWORK, overlaps=True)
def partial_partition(scene: Scene) -> Steps:
    other = scene.rng.choice(scene.other_ids())
    scene.detail = f"from node {other}"
    scene.cluster.network.partition([scene.node.id], [other])
    yield from until_network_heals(scene)


@fault(needs=Feature.NETWORK, overlaps=True)
def one_way_link(scene: Scene) -> Steps:
    ends = [scene.node.id, scene.rng.choice(scene.other_ids())]
    scene.rng.shuffle(ends)
    scene.detail = f"node {ends[0]} cannot send to node {ends[1]}"
    scene.cluster.network.block(ends[:1], ends[1:])
    yield from until_network_heals(scene)


@fault(needs=Feature.NETWORK)
def flapping_link(scene: Scene) -> Steps:
    other = scene.rng.choice(scene.other_ids())
    scene.detail = f"to node {other}"
    for _ in range(2):
        scene.cluster.network.partition([scene.node.id], [other])
        time.sleep(2.5)
        scene.cluster.network.heal()
        time.sleep(2)
    scene.cluster.network.partition([scene.node.id], [other])
    yield from until_network_heals(scene)


@fault(needs=Feature.NETWORK)
def long_partition(scene: Scene) -> Steps:
    """When it ends, the old connections wait many seconds for the kernel's next retransmission."""
    node, others = [scene.node.id], scene.other_ids()
    scene.detail, blocks = scene.rng.choice(
        [
            ("cannot send to nodes", [(node, others)]),
            ("cannot hear nodes", [(others, node)]),
            ("both ways", [(node, others), (others, node)]),
        ]
    )
    for sources, targets in blocks:
        scene.cluster.network.block(sources, targets)
    time.sleep(13)
    yield from until_network_heals(scene)


@fault(needs=Feature.NETWORK)
def closed_port(scene: Scene) -> Steps:
    """The node connects to the others, but nobody can connect to it. It must soon lead nothing."""
    for address in {scene.node.address, scene.node.controller_address} - {""}:
        scene.cluster.network.close_port(address)
    wait_for(f"the handover of node {scene.node.id}", lambda: not has_successor(scene), interval=0.5)
    yield from until_network_heals(scene)


def has_successor(scene: Scene) -> bool:
    """Whether the node leads a partition that another member of the ISR could lead."""
    return any(row["leader"] == scene.node.id and len(row["isr"]) > 1 for row in scene.cluster.partitions().values())


def start_large_metadata_change(scene: Scene) -> None:
    """Its record needs full-sized packets. It throttles nothing, since there is no node 0, and it may time out."""
    replicas = ",".join(f"{partition}:0" for partition in scene.rng.sample(range(1000, 10000), 500))
    setting = f"leader.replication.throttled.replicas={replicas}"
    command = scene.cluster.command("config", "set", "--topic", EVENTS.name, setting)
    scene.cluster.spawn(command, stdout=DEVNULL, stderr=DEVNULL)


@fault(needs=Feature.NETWORK)
def mtu_black_hole(scene: Scene) -> Steps:
    both_ways = scene.rng.random() < 0.5
    scene.detail = "both ways" if both_ways else "outgoing"
    with scene.counting(scene.cluster.network.affected_packets):
        scene.cluster.network.lose_large(scene.node.id, both_ways)
        if scene.node in scene.cluster.controllers:  # Its usual packets are all small.
            start_large_metadata_change(scene)
        time.sleep(6)  # about as long as the others need to notice
        yield
    scene.cluster.network.heal()


@fault(needs=Feature.NETWORK)
def forgotten_connections(scene: Scene) -> Steps:
    """The workload must make progress while the old connections are still dropped."""
    scene.target = "all links"
    with scene.counting(scene.cluster.network.affected_packets):
        scene.cluster.network.forget_connections()
        scene.workload.wait_for_progress(60)
        yield
    scene.cluster.network.heal()


@fault(needs=Feature.NETWORK, overlaps=True)
def packet_loss(scene: Scene) -> Steps:
    percent = scene.rng.choice([2, 5, 10])
    scene.target, scene.detail = "all links", f"{percent}%"
    scene.cluster.network.lose(percent)
    yield from until_network_heals(scene)


@fault(needs=Feature.NETWORK, overlaps=True)
def one_way_partition(scene: Scene) -> Steps:
    node, others = [scene.node.id], scene.other_ids()
    choices = [("cannot send to nodes", node, others), ("cannot hear nodes", others, node)]
    if scene.node not in scene.cluster.controllers:  # A dedicated controller has no clients.
        choices.append(("cannot send to clients", node, [CLIENTS]))
    scene.detail, sources, targets = scene.rng.choice(choices)
    scene.cluster.network.block(sources, targets)
    yield from until_network_heals(scene)


@fault(needs=Feature.NETWORK, overlaps=True)
def delay(scene: Scene) -> Steps:
    milliseconds = scene.rng.choice([50, 250, 1000])
    scene.detail = f"{milliseconds} ms"
    scene.cluster.network.delay(scene.node.id, milliseconds / 1000)
    yield from until_network_heals(scene)


# Disks


def until_disk_heals(scene: Scene) -> Steps:
    with scene.counting(scene.node.preload.affected_calls):
        yield
    scene.node.preload.heal_disk()


def take_down(node: Node) -> None:
    """Kills the node, but leaves an exit of its own for the runner to judge."""
    if node.is_running():
        node.kill()


@fault(needs=Feature.VOLUMES, allowed_exit=DISK_FAILED)
def full_disk(scene: Scene) -> Steps:
    leave_bytes = scene.rng.choice([0, 16 << 20])  # Both are below log.dir.reserve.bytes.
    scene.detail = f"{leave_bytes >> 20} MiB free"
    scene.node.volume.fill(leave_bytes)
    yield
    scene.node.volume.release()


@fault(needs=Feature.PRELOAD, overlaps=True)
def slow_disk(scene: Scene) -> Steps:
    milliseconds = scene.rng.choice([10, 50, 300])
    scene.detail = f"{milliseconds} ms a call"
    scene.node.preload.slow_disk(milliseconds / 1000)
    yield from until_disk_heals(scene)


@fault(needs=Feature.PRELOAD)
def slow_syncs(scene: Scene) -> Steps:
    """Every sync of every node takes 700 ms, until the others have replaced the controller that was killed."""
    controller = scene.cluster.controller()
    scene.target, scene.detail = "all nodes", f"the controller, {controller}, is killed"
    for node in scene.cluster.members:
        node.preload.slow_syncs(0.7)
    controller.kill()
    wait_for("a new controller", lambda: scene.cluster.controller_id() != controller.id)
    yield
    for node in scene.cluster.members:
        node.preload.heal_disk()


@fault(needs=Feature.PRELOAD, overlaps=True)
def hung_disk(scene: Scene) -> Steps:
    scene.node.preload.hang_disk()
    yield from until_disk_heals(scene)


@fault(needs=Feature.PRELOAD, allowed_exit=DISK_FAILED)
def failing_disk(scene: Scene) -> Steps:
    """A replica stays offline after an I/O error until its node restarts."""
    operation = scene.rng.choice(["read", "write", "sync"])
    scene.detail = f"EIO on {operation}"
    scene.node.preload.fail_disk(operation)
    yield from until_disk_heals(scene)
    take_down(scene.node)


@fault(needs=Feature.VOLUMES, allowed_exit=DISK_FAILED)
def detached_disk(scene: Scene) -> Steps:
    """The kernel fails all I/O of a running node, and drops its unsynced data."""
    scene.node.volume.crash()
    yield
    take_down(scene.node)
    scene.node.volume.remount()


@fault(needs=Feature.VOLUMES)
def power_loss(scene: Scene) -> Steps:
    scene.node.kill()
    scene.node.volume.crash()
    scene.node.volume.remount()
    yield


# Files


def log_bytes(directory: Path) -> bytes:
    try:
        return b"".join(segment.read_bytes() for segment in sorted(directory.glob("*.log")))
    except FileNotFoundError:
        raise Failure(f"{directory.name} is being rewritten") from None


def damage_segment(scene: Scene, damage: Callable[[Path], None]) -> Steps:
    """Damages a sealed segment of a running or stopped node, and requires the node to refetch the same bytes."""
    directory = scene.node.data / f"{EVENTS.name}-{scene.partition}"
    wait_for("sealed segments", lambda: len(list(directory.glob("*.log"))) > 2)
    sealed = sorted(directory.glob("*.log"))[:-2]
    original = b"".join(segment.read_bytes() for segment in sealed)
    is_stopped = scene.rng.random() < 0.5
    if is_stopped:
        scene.node.stop()
    segment = sealed[int(scene.rng.random() * len(sealed))]
    scene.detail = f"{directory.name}/{segment.name}, while {'stopped' if is_stopped else 'running'}"
    damage(segment)
    if is_stopped:
        scene.node.start()
    yield
    wait_for(f"the refetch of {scene.detail}", lambda: log_bytes(directory).startswith(original), interval=0.25)
    wait_for(f"the release of what {directory.name} set aside", lambda: not any(directory.glob("*.aside-*")))


@fault(needs_broker=True)
def removed_segment(scene: Scene) -> Steps:
    yield from damage_segment(scene, Path.unlink)


@fault(needs_broker=True)
def corrupted_segment(scene: Scene) -> Steps:
    def flip_byte(segment: Path) -> None:
        # The bytes of a value are under the batch's CRC. cluster-tests/kafka/test_flips.sh covers the other fields.
        with segment.open("r+b") as file:
            positions = [match.start() for match in re.finditer(rb"\.{8}", file.read())]
            file.seek(positions[int(scene.rng.random() * len(positions))])
            file.write(b"!")

    scrubber = ["log.scrub.initial.delay.ms", "log.scrub.interval.ms"]
    scene.cluster.stele("config", "set", "--cluster", *(f"{name}=1000" for name in scrubber))
    yield from damage_segment(scene, flip_byte)
    scene.cluster.stele("config", "unset", "--cluster", *scrubber)


@fault(needs_broker=True)
def removed_partition(scene: Scene) -> Steps:
    directory = scene.node.data / scene.rng.choice(
        [f"{EVENTS.name}-{scene.partition}", f"{STATE.name}-0", "__consumer_offsets-0"]
        + [f"{topic}-{scene.partition}" for name in scene.workload.copiers.names for topic in (name, TXN_TOPIC)]
    )
    scene.detail = directory.name
    scene.node.stop()
    shutil.rmtree(directory)
    scene.node.start()
    yield


# The bucket


@fault()
def store_outage(scene: Scene) -> Steps:
    """The workload must make progress meanwhile. A consumer of the oldest records must wait, and then get them."""
    scene.target = "the bucket"
    scene.workload.wait_for_local_deletion()
    directory = scene.cluster.work / BUCKET_DIRECTORY
    away = directory.rename(directory.with_suffix(".away"))
    command = scene.cluster.command("consume", TIERED.name, "--from", "beginning", "--count", 1, "-f", "%o")
    reader = scene.cluster.spawn(command, stdout=PIPE, stderr=DEVNULL, text=True)
    wait_for("an upload to fail", lambda: scene.cluster.partitions()[TIERED.name, 0]["bucket_failure"])
    scene.workload.wait_for_progress(60)
    yield
    away.rename(directory)
    wait_for("the consumer of the oldest records", lambda: reader.poll() is not None)
    if (offset := reader.communicate()[0]) != "0":
        raise Failure(f"after the outage, {TIERED.name} began at offset {offset!r}")


# Limits and clocks


@contextlib.contextmanager
def limited(scene: Scene, which: int, soft: int) -> Steps:
    previous = scene.node.limit(which, soft)
    yield
    if scene.node.is_running():
        scene.node.limit(which, previous)


@fault(overlaps=True)
def descriptor_limit(scene: Scene) -> Steps:
    in_use = len(list(Path(f"/proc/{scene.node.pid}/fd").iterdir()))
    soft = int(in_use * scene.rng.uniform(0.3, 0.9))
    scene.detail = f"{soft} with {in_use} open"
    with limited(scene, resource.RLIMIT_NOFILE, soft):
        yield


@fault(overlaps=True)
def memory_limit(scene: Scene) -> Steps:
    """The heap cannot grow. A consumer that reads a topic from the start adds to the demand."""
    with limited(scene, resource.RLIMIT_DATA, 1 << 20):
        reader = scene.cluster.spawn(scene.cluster.command("consume", EVENTS.name), stdout=DEVNULL, stderr=DEVNULL)
        yield
        reader.kill()


@fault(needs_broker=True)
def greedy_clients(scene: Scene) -> Steps:
    """Unlike under other faults, the workload must make progress while this one is held."""
    with Greedy(scene.cluster, scene.node) as greedy:
        unnoticed = []
        for kind in KINDS:
            if not greedy.exceed(kind):
                unnoticed.append(kind)
            greedy.check_nodes()
        scene.had_effect = not unnoticed
        scene.detail = f"no action on {', '.join(unnoticed)}" if unnoticed else f"memory.limit {greedy.limit >> 20} MiB"
        scene.workload.wait_for_progress(60)
        yield
        greedy.check_nodes()


def wrong_clock(scene: Scene, seconds: int) -> Steps:
    scene.node.preload.shift_clock(seconds)
    yield
    scene.node.preload.shift_clock(0)


@fault(needs=Feature.PRELOAD, overlaps=True)
def clock_ahead(scene: Scene) -> Steps:
    scene.detail = "30 days"  # beyond retention.ms
    yield from wrong_clock(scene, 30 * DAY)


@fault(needs=Feature.PRELOAD, overlaps=True)
def clock_behind(scene: Scene) -> Steps:
    scene.detail = "1 day"  # beyond message.timestamp.after.max.ms
    yield from wrong_clock(scene, -DAY)


# Membership


@fault()
def replace_disk(scene: Scene) -> Steps:
    scene.node.kill()
    yield
    scene.cluster.replace_disk(scene.node)


@fault(needs_broker=True)
def replace_node(scene: Scene) -> Steps:
    is_dead = scene.rng.random() < 0.5
    if is_dead:
        scene.node.kill()
    yield
    scene.detail = f"{'dead' if is_dead else 'running'}, by {scene.cluster.replace_node(scene.node)}"
