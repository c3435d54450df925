"""Damaged replicas on real nodes. The options follow the directory of the programs."""

import argparse
import hashlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from harness import Cluster, Failure, Feature, Node, run_test, wait_for
from harness.common import ROOT, bound_to_parent, run
from harness.release import RELEASE_0_3, build_steled
from harness.testing import SKIPPED

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("programs", nargs="?", default=ROOT / "build/bin")
parser.add_argument("--megabytes", type=int, help="only measure the refetch of a partition of this size")
parser.add_argument("--old", type=Path, help="the steled to upgrade from (that of release 0.3)")
parser.add_argument("--write-golden", action="store_true", help="with the programs of 0.4.0: write the archive")
parser.add_argument("--only", help="run only the tests with this in their names")
options = parser.parse_args()

PATIENCE = 60 + (options.megabytes or 0)  # seconds
GOLDEN = ROOT / "cluster-tests/golden/mid-repair-0.4.tar.zst"
SETTINGS = {"controlled.shutdown.max.wait.ms": 200}
SCRUB_RATE = "log.scrub.io.max.bytes.per.second"
SCRUBBER = {"log.scrub.initial.delay.ms": 1, "log.scrub.interval.ms": 100, SCRUB_RATE: 1 << 30}
RECORDS = [f"{n:01000}" for n in range(400)]


def segments(node: Node, topic: str = "orders") -> list[Path]:
    return sorted((node.data / f"{topic}-0").glob("*.log"))


def digest(node: Node) -> str:
    """Of the batches, wherever the node has rolled."""
    total = hashlib.sha1()
    try:
        for segment in segments(node):
            with segment.open("rb") as file:
                while chunk := file.read(1 << 20):
                    total.update(chunk)
    except FileNotFoundError:
        raise Failure(f"{node} is moving segments") from None
    return total.hexdigest()


def middle(node: Node, fraction: float = 0.5, topic: str = "orders") -> tuple[Path, int]:
    """The segment and the position of the last record of the batch at that fraction of the log's bytes."""
    sizes = {segment: segment.stat().st_size for segment in segments(node, topic)}
    left = int(sum(sizes.values()) * fraction)
    for segment, size in sizes.items():
        if left < size:
            with segment.open("rb") as file:
                end = 0
                while end <= left:
                    file.seek(end + 8)
                    end += 12 + int.from_bytes(file.read(4), "big")
            return segment, end - 10
        left -= size
    raise AssertionError(f"{node} has no records")


def flipped_byte(node: Node, segment: Path, pos: int) -> None:
    with segment.open("r+b") as file:
        byte = os.pread(file.fileno(), 1, pos)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1]), pos)


def unreadable_sector(node: Node, segment: Path, pos: int) -> None:
    node.preload.spoil_sector(segment, pos)


def scrub(cluster: Cluster, is_on: bool) -> None:
    cluster.stele("config", "set", "--cluster", f"{SCRUB_RATE}={SCRUBBER[SCRUB_RATE] if is_on else 0}")


def fill(cluster: Cluster, topic: str = "orders") -> None:
    cluster.create_topic(topic, settings={"segment.bytes": 50000, "retention.ms": -1})
    cluster.stele("produce", topic, "-X", "batch.size=10000", stdin="\n".join(RECORDS))
    cluster.wait_healthy()


def consume(cluster: Cluster, start: object = "beginning", end: object = "end") -> list[str]:
    return cluster.stele(
        "consume", "orders", "-p", 0, "--from", start, "--to", end, timeout=PATIENCE
    ).stdout.splitlines()


def wait_equal(cluster: Cluster) -> None:
    cluster.wait_healthy()
    wait_for("equal replicas", lambda: len({digest(node) for node in cluster.nodes}) == 1, PATIENCE)
    wait_for("no set-aside files", lambda: not any(cluster.work.glob("node*/data/*/*.aside-*")))


def check_files(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.signal(signal.SIGTERM)
    for node in cluster.nodes:
        assert node.wait_exit() == 0
        cluster.stele("dump", "--verify", node.data, timeout=PATIENCE)


@contextmanager
def load(cluster: Cluster) -> Iterator[list[str]]:
    """Produces with acks=all meanwhile. At the end, the list has the records, and all are acknowledged."""
    sent: list[str] = []
    is_over = threading.Event()
    producer = cluster.spawn(cluster.command("produce", "orders"), stdin=subprocess.PIPE, text=True, bufsize=1)

    def feed() -> None:
        with producer.stdin:
            while not is_over.wait(0.005):
                sent.append(f"load {len(sent)}")
                print(sent[-1], file=producer.stdin)

    feeder = threading.Thread(target=feed)
    feeder.start()
    try:
        yield sent
    finally:
        is_over.set()
        feeder.join()
    assert producer.wait(120) == 0, "the producer failed"


def heal(cluster: Cluster, node: Node, damage: Callable[[Node, Path, int], None]) -> None:
    """A consumer finds the damage of a leader, and gets its records from the next. The scrubber finds any other."""
    is_leader = cluster.leader("orders") is node
    segment, pos = middle(node)
    bases = [int(path.stem) for path in segments(node)]
    first, end = int(segment.stem), bases[bases.index(int(segment.stem)) + 1]
    refetches, fetched = (node.metric("stele_repaired_ranges_total"), node.metric("stele_repaired_bytes_total"))
    reports = node.log_text().count("this replica is incomplete")
    scrub(cluster, not is_leader)
    damage(node, segment, pos)
    command = cluster.command("consume", "orders", "-p", 0, "--from", first, "--to", end, "-f", "%o\n")
    offsets = cluster.work / "offsets"
    with offsets.open("w") as out:
        consumer = cluster.spawn(command, stdout=out) if is_leader else None
    wait_for("the damage", lambda: node.log_text().count("this replica is incomplete") > reports, PATIENCE, 0.01)
    found = time.monotonic()
    scrub(cluster, False)
    wait_for("the refetch", lambda: node.metric("stele_repaired_ranges_total") > refetches, PATIENCE, 0.02)
    wait_for(f"{node} in the ISR", lambda: len(cluster.partitions()["orders", 0]["isr"]) == 3, PATIENCE, 0.02)
    print(
        f"{damage.__name__.replace('_', ' ')} on {node} ({'leader' if is_leader else 'follower'}): "
        f"back in the ISR {time.monotonic() - found:.1f} s after it was found, "
        f"{(node.metric('stele_repaired_bytes_total') - fetched) / 1e6:.1f} MB fetched",
        flush=True,
    )
    if consumer is not None:
        assert consumer.wait(PATIENCE) == 0 and offsets.read_text().split() == [str(n) for n in range(first, end)]


def each_replica_in_turn(cluster: Cluster) -> None:
    count = 1000 * (options.megabytes or 2)
    cluster.create_topic("orders", settings={"segment.bytes": count * 1000 // 16})
    batch = ["--batch", 10] if options.megabytes is None else []
    cluster.stele("bench", "produce", "orders", "--records", count, "--size", 1000, *batch, timeout=1800)
    cluster.wait_healthy()
    with load(cluster) as sent:
        for damage in (flipped_byte, unreadable_sector):
            leader = cluster.leader("orders")
            for node in [*cluster.others(leader), leader]:
                heal(cluster, node, damage)
    assert all(node.preload.affected_calls() > 0 for node in cluster.nodes)
    wait_equal(cluster)
    assert consume(cluster, count) == sent
    assert sum(node.metric("stele_unclean_leader_elections_total") for node in cluster.nodes) == 0
    check_files(cluster)


def doctor_fixes(cluster: Cluster) -> tuple[Node, list[str]]:
    """Waits until the doctor finds no intact replica. Returns the node that it names, and its commands."""

    def find() -> list[dict]:
        report = json.loads(cluster.stele("doctor", "-o", "json", check=False).stdout)
        return [row for row in report["findings"] if row["rule"] == "corrupt_everywhere"]

    (finding,) = wait_for("the doctor's finding", find)
    return cluster[finding["node"]], [fix["command"] for fix in finding["fixes"]]


def shell(cluster: Cluster, node: Node, command: str) -> subprocess.CompletedProcess[str]:
    """Runs a command as on the node's machine, with its unreadable sector. All hosts are this one, so cp is scp."""
    scp = 'scp() { if [ $# = 3 ]; then cp "$1" ${2#*:} "$3"; else cp "$1" "${2#*:}" ${3#*:} "$4"; fi; }; '
    variables = node.preload.environment | {"PATH": f"{cluster.programs}:{os.environ['PATH']}"}
    words = [f"{name}={value}" for name, value in variables.items()]
    return run("env", "-C", cluster.work, *words, "bash", "-c", scp + command, check=False)


def every_replica_in_another_place(cluster: Cluster) -> None:
    """Each node finds its damage as it starts. One that found it later could first refetch from the others."""
    fill(cluster)
    leader = cluster.leader("orders")
    damages = (flipped_byte, flipped_byte, unreadable_sector)
    for node, damage, fraction in zip([*cluster.others(leader), leader], damages, (0.2, 0.8, 0.5), strict=True):
        node.stop()
        segment, pos = middle(node, fraction)
        damage(node, segment, pos)
        segment.with_suffix(".index").unlink()  # so that the start reads the segment
    before = [digest(node) for node in cluster.nodes]
    for node in cluster.nodes:
        node.start(wait=False)
    assert cluster.leader("orders") is leader
    node, commands = doctor_fixes(cluster)
    assert node is leader and before == [digest(each) for each in cluster.nodes]
    assert "a node is running on" in shell(cluster, node, commands[0]).stderr
    for directory in cluster.work.glob("salvage-*"):
        shutil.rmtree(directory)
    node.stop()
    done = shell(cluster, node, commands[0])
    assert done.returncode == 0 and re.search(r"missing offsets +0\n", done.stdout), done
    node.start()
    wait_equal(cluster)
    cluster.stele("produce", "orders", stdin="after")
    assert consume(cluster) == [*RECORDS, "after"]
    assert cluster.stele("doctor", check=False).returncode == 0
    check_files(cluster)


def a_single_replica(cluster: Cluster) -> None:
    node = cluster[1]
    fill(cluster)
    flipped_byte(node, *middle(node, 0.3))
    unreadable_sector(node, *middle(node, 0.6))

    def holes() -> list[range]:
        damages = cluster.json("log", "explain", "orders/0")["logs"][0]["damages"]
        return [range(row["first_offset"], row["last_offset"] + 1) for row in damages] if len(damages) == 2 else []

    first, second = wait_for("both ranges", holes)
    assert len(first) + len(second) < 50, (first, second)
    for is_restarted in (False, True):
        if is_restarted:
            scrub(cluster, False)
            node.stop()
            cluster.start()
        for hole in (first, second):
            done = cluster.stele("consume", "orders", "-p", 0, "--from", hole.start, "--to", "end", check=False)
            assert done.returncode != 0 and f"{hole.start} to {hole.stop - 1}" in done.stderr, done
        for start, end in ((0, first.start), (first.stop, second.start), (second.stop, len(RECORDS))):
            assert consume(cluster, start, end) == RECORDS[start:end]
        cluster.stele("produce", "orders", stdin="after")
    _, commands = doctor_fixes(cluster)
    node.stop()
    assert shell(cluster, node, commands[0]).returncode == 6
    assert shell(cluster, node, commands[1]).returncode == 0
    cluster.start()
    kept = [record for n, record in enumerate(RECORDS) if n not in first and n not in second]
    assert consume(cluster) == [*kept, "after", "after"]
    check_files(cluster)


def a_rolling_upgrade(cluster: Cluster) -> None:
    """An old node repairs in place from new ones, and a new node refetches from old ones."""

    def damage_as_leader(node: Node) -> None:
        order = ",".join(str(each.id) for each in [node, *cluster.others(node)])
        cluster.stele("partition", "reassign", "--wait", f"orders/0={order}")
        cluster.stele("partition", "elect", "orders/0", check=False)
        wait_for(f"{node} to lead", lambda: cluster.leader("orders") is node)
        flipped_byte(node, *middle(node))
        assert consume(cluster) == RECORDS
        wait_equal(cluster)

    for node in cluster.nodes:
        node.program = options.old or build_steled(RELEASE_0_3)
    cluster.start()
    fill(cluster)
    for node, damaged in zip(cluster.nodes, (cluster[1], cluster[3], None), strict=True):
        node.stop()
        node.program = cluster.steled
        cluster.start()
        if damaged is not None:
            damage_as_leader(damaged)
    assert "setting aside" in cluster[1].log_text()
    check_files(cluster)


# The moments at which release 0.4 was killed while it repaired node 1, by what its directory then shows.
MID_REPAIR: dict[str, Callable[[Path], bool]] = {
    "splice": lambda path: " repair " in (path / "stele-history").read_text() and 2.5e6 < log_size(path) < 4e6,
    "prefix-copy": lambda path: any(file.stat().st_size for file in path.glob("*.log.cleaned")),
    "prefix-swap": lambda path: any(path.glob("*.log.swap")),
}
# Every fourth record has the key of the one before it.
KEYED = [(f"k{n - (n % 4 == 3)}", f"{n:01000}") for n in range(4500)]


def log_size(directory: Path) -> int:
    return sum(path.stat().st_size for path in directory.glob("*.log"))


def use_golden_addresses(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.address = f"127.61.9.{node.id}:27091"


def write_golden(cluster: Cluster, case: str, to: Path) -> None:
    node, directory = cluster[1], cluster[1].data / "orders-0"
    use_golden_addresses(cluster)
    cluster.start()
    policy = "delete" if case == "splice" else "compact"
    cluster.create_topic("orders", settings={"segment.bytes": 500000, "retention.ms": -1, "cleanup.policy": policy})
    lines = "\n".join(f"{key}:{value}" for key, value in KEYED)
    cluster.stele("produce", "orders", "-K", ":", "-X", "batch.size=50000", stdin=lines)
    if policy == "compact":
        wait_for("a clean", lambda: all(log_size(each.data / "orders-0") < 3.8e6 for each in cluster.nodes))
    cluster.wait_healthy()
    node.stop()
    for segment in segments(node)[1 : 7 if case == "splice" else 2]:
        for path in directory.glob(f"{segment.stem}.*"):
            path.unlink()
    node.preload.slow_disk(0.05)
    node.start(wait=False)
    wait_for(f"the middle of the {case}", lambda: MID_REPAIR[case](directory), 300, 0.002)
    node.kill()
    assert MID_REPAIR[case](directory), "the repair went on: try again"
    for other in cluster.others(node):
        other.signal(signal.SIGTERM)
    for each in cluster.nodes:
        assert each is node or each.wait_exit() == 0
        shutil.copytree(each.data, to / case / str(each.id))


def latest_values(cluster: Cluster, node: Node) -> dict[str, str]:
    return dict(
        re.findall(r" key: (\S+) payload: (\S+)", cluster.stele("dump", "--print-records", *segments(node)).stdout)
    )


def mid_repair(case: str) -> Callable[[Cluster], None]:
    def test(cluster: Cluster) -> None:
        use_golden_addresses(cluster)
        run("tar", "-C", cluster.work, "--zstd", "-xf", GOLDEN, case)
        for node in cluster.nodes:
            (cluster.work / case / str(node.id)).rename(node.data)
        assert MID_REPAIR[case](cluster[1].data / "orders-0")
        cluster.start()
        wait_for("no set-aside files", lambda: not any(cluster[1].data.glob("*/*.aside-*")))
        check_files(cluster)
        for node in cluster.nodes:
            assert latest_values(cluster, node) == dict(KEYED), f"{node} has other records"
        assert case != "splice" or digest(cluster[1]) == digest(cluster[2])

    test.__name__ = f"a {case} that release 0.4 began"
    return test


def run_chosen(*tests: Callable[[Cluster], None], **arguments: Any) -> None:
    run_test(*(test for test in tests if options.only in test.__name__), **arguments)


if options.write_golden:
    with tempfile.TemporaryDirectory() as work:
        for name in MID_REPAIR:
            with Cluster(
                Path(options.programs), 3, SETTINGS | {"log.cleaner.backoff.ms": 100}, [Feature.PRELOAD]
            ) as old:
                write_golden(old, name, Path(work))
        run("tar", "-C", work, "-I", "zstd -19 --long", "--exclude", ".lock", "-cf", GOLDEN, *MID_REPAIR, timeout=300)
elif options.megabytes is not None:
    run_test(each_replica_in_turn, settings=SETTINGS | SCRUBBER, features=[Feature.PRELOAD])
elif options.only is None:  # The tests mostly wait, so they run side by side.
    names = ("each_replica", "every_replica", "single_replica", "release 0.4", "rolling_upgrade")
    itself = [sys.executable, __file__, str(options.programs), *sys.argv[2:]]
    parts = [subprocess.Popen(bound_to_parent([*itself, "--only", name])) for name in names]
    codes = {part.wait() for part in parts}
    sys.exit(max(codes) if codes <= {0, SKIPPED} else 1)
else:
    with_faults = {"settings": SETTINGS | SCRUBBER, "features": [Feature.PRELOAD]}
    run_chosen(each_replica_in_turn, every_replica_in_another_place, **with_faults)
    run_chosen(a_single_replica, size=1, **with_faults)
    run_chosen(*map(mid_repair, MID_REPAIR), settings=SETTINGS, start=False)
    run_chosen(a_rolling_upgrade, settings=SETTINGS, start=False)
