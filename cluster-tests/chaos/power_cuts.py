"""Three nodes lose power together, again and again, under 5,000 synced records of 1 KiB a second on 100 partitions.

    [CUTS=50] cluster-tests/chaos/python.sh cluster-tests/chaos/power_cuts.py [DIRECTORY OF THE PROGRAMS]

Each node has its own loop-mounted file system, which is shut down while the node runs. Every acknowledged record must
be at its offset afterwards, and no replica may need a repair.
"""

import os
import random
import re
import time
from typing import Any

import confluent_kafka as kafka  # type: ignore
from harness import Cluster, Feature, run_test, wait_for
from harness.common import run

CUTS = int(os.environ.get("CUTS", "50"))
TOPIC, PARTITIONS, RATE, RECORD_BYTES = "synced", 100, 5000, 1024
RECORDS_PER_CUT = range(2000, 9000)  # 50 cuts fit in a volume
JOURNAL_BYTES = (1 << 20, 4 << 20, 16 << 20)  # by node, so that cuts find journals that are full, wrapped and new


def produce_until_cut(cluster: Cluster, cut: int, acknowledged: set[str]) -> None:
    def note(error: object, message: Any) -> None:
        if error is None:
            acknowledged.add(f"{message.partition()}:{message.offset()}:{message.key().decode()}")

    settings = {"acks": "all", "linger.ms": 1, "socket.nagle.disable": True, "log_level": 0, "on_delivery": note}
    producer = kafka.Producer({"bootstrap.servers": cluster.bootstrap} | settings)
    producer.list_topics(TOPIC, timeout=60)
    goal = len(acknowledged) + random.Random(cut).choice(RECORDS_PER_CUT)
    began, sent = time.monotonic(), 0

    def keep_pace() -> bool:
        nonlocal sent
        while sent < (time.monotonic() - began) * RATE and len(producer) < RATE // 5:
            producer.produce(TOPIC, os.urandom(RECORD_BYTES), f"{cut}.{sent}", sent % PARTITIONS)
            sent += 1
        producer.poll(0)
        return len(acknowledged) >= goal

    wait_for("acknowledgements", keep_pace, timeout=120, interval=0.001)
    for node in cluster.members:
        node.pause()  # or it would react to the errors of its disk
    for node in cluster.members:
        node.volume.crash()
        node.kill()
        node.volume.remount()
    producer.purge()
    producer.flush(60)


def check_offline_commands(cluster: Cluster) -> bool:
    """Returns whether they have found that a partition needs the journal."""
    stele, directory = cluster.programs / "stele", cluster.nodes[-1].data / f"{TOPIC}-0"
    results = [run(stele, *words, directory, check=False) for words in (["dump", "--verify"], ["log", "salvage", "--dry-run"])]
    refusals = [result.returncode == 1 and "only in stele-journal" in result.stderr for result in results]
    assert refusals[0] == refusals[1], results
    merged = run("sh", "-c", '"$0" dump --verify "$1" 2>&1', stele, directory, check=False).stdout
    assert ("not been replayed yet" in merged.splitlines()[-1]) == refusals[0], merged
    return refusals[0]


def test_power_cuts(cluster: Cluster) -> None:
    for node, size in zip(cluster.nodes, JOURNAL_BYTES, strict=True):
        node.settings["log.journal.bytes"] = size
    cluster.start()
    cluster.create_topic(TOPIC, PARTITIONS, {"flush.before.ack": "true", "segment.bytes": 1 << 20})
    for node in cluster.nodes:  # a start may keep the journal unless the manifest lists the topic
        node.stop()
    cluster.start()
    acknowledged: set[str] = set()
    refusals = 0
    for cut in range(1, CUTS + 1):
        produce_until_cut(cluster, cut, acknowledged)
        refusals += check_offline_commands(cluster)
        cluster.start()
        print(f"cut {cut}: {len(acknowledged):,} records are acknowledged", flush=True)

    stored = cluster.stele("consume", TOPIC, "--from", "earliest", "--to", "latest", "-f", "%p:%o:%k\n", timeout=600)
    lost = acknowledged - set(stored.stdout.split())
    assert not lost, f"{len(lost)} acknowledged records are lost, such as {sorted(lost)[:10]}"
    logs = "".join(node.log_text() for node in cluster.members)
    assert not (found := re.findall(r".*(?:replica is incomplete|damage at offset).*", logs)), found[:10]
    restored = [int(count) for count in re.findall(r"the segments lacked ([1-9]\d*) bytes", logs)]
    assert restored and refusals, "no cut took records that only a journal had"
    for node in cluster.nodes:
        node.stop()
        assert not list(node.data.rglob("stele-journal*"))
        run(cluster.programs / "stele", "dump", "--verify", node.data, timeout=600)
    print(f"none is lost; {len(restored)} of {CUTS * len(cluster.nodes)} starts restored {sum(restored):,} bytes")


if __name__ == "__main__":
    run_test(test_power_cuts, settings={"log.dir.reserve.bytes": 1 << 20}, features=[Feature.VOLUMES], start=False)
