"""See test_consume.sh."""

import re
import subprocess

from harness import Cluster, run_test, wait_for

MISSING = 3  # the exit code


class Consumer:
    def __init__(self, cluster, name, *options):
        self.out, self.err = cluster.work / f"{name}.out", cluster.work / f"{name}.err"
        with self.out.open("w") as out, self.err.open("w") as err:
            self.process = cluster.spawn(cluster.command("consume", "t", *options), stdout=out, stderr=err)

    def prints(self, *records):
        wait_for(f"the records {records}", lambda: sorted(self.out.read_text().split()) == sorted(records))

    def says(self, text):
        wait_for(f"the message '{text}'", lambda: text in self.err.read_text())


def follows_the_topic(cluster: Cluster) -> None:
    cluster.create_topic("t")
    cluster.stele("produce", "t", stdin="a\n")
    whole, single = Consumer(cluster, "whole"), Consumer(cluster, "single", "-p", 0)
    member = Consumer(cluster, "member", "--group", "g")
    for consumer in whole, single, member:
        consumer.prints("a")

    cluster.stele("topic", "alter", "t", "-p", 3)
    cluster.wait_healthy()
    cluster.stele("produce", "t", "-p", 2, stdin="b\n")
    whole.prints("a", "b")
    member.prints("a", "b")

    # The leader stays frozen, and is the producer's first bootstrap address.
    frozen = cluster.leader("t")
    frozen.pause()
    wait_for("another leader", lambda: cluster.leader("t") is not frozen)
    cluster.stele("produce", "t", "-p", 0, stdin="c\n", via=f"{frozen.address},{cluster.bootstrap}")
    whole.prints("a", "b", "c")
    single.prints("a", "c")

    for node in cluster.nodes:
        node.kill()
    whole.says("cannot read t-0 and 2 more partitions: no response from 127.0.0.1:")
    cluster.start()
    whole.says("reading t again")
    cluster.stele("produce", "t", "-p", 0, stdin="d\n")
    wait_for("the member to resume", lambda: "d" in member.out.read_text())

    cluster.stele("topic", "delete", "t")
    for consumer in whole, single:
        assert consumer.process.wait(timeout=60) == MISSING
        consumer.says("topic 't' was deleted")
    member.says("topic 't' was deleted; waiting")
    assert member.process.poll() is None


def reads_beside_an_offline_partition(cluster: Cluster) -> None:
    cluster.stele("topic", "create", "t", "-p", 3, "-r", 1)
    cluster.wait_healthy()
    for partition in range(3):
        cluster.stele("produce", "t", "-p", partition, stdin=f"{partition}\n")
    cluster.stele("consume", "t", "--group", "first", "-e")  # __consumer_offsets needs three nodes
    cluster.wait_healthy()
    dead = cluster.leader("t", 0)
    dead.kill()
    wait_for("an offline partition", lambda: cluster.partitions()["t", 0]["leader"] is None)
    consumers = Consumer(cluster, "alone"), Consumer(cluster, "member", "--group", "g")
    for consumer in consumers:
        consumer.prints("1", "2")
        consumer.says("cannot read t-0: the partition has no leader")
    dead.start()
    for consumer in consumers:
        consumer.prints("0", "1", "2")
        consumer.says(" again")


def a_signal_ends_a_blocked_consumer(cluster: Cluster) -> None:
    cluster.create_topic("t")
    cluster.stele("produce", "t", stdin=f"{'x' * 999}\n" * 2000)
    process = cluster.spawn(cluster.command("consume", "t"), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert process.stdout.read(1) == b"x"
    process.terminate()
    assert process.wait(timeout=60) == 1 and b"stopped while it was blocked" in process.stderr.read()


def request_bytes(node) -> int:
    return int(re.search(r"^stele_received_bytes_total (\d+)", node.get("/metrics")[1], re.MULTILINE)[1])


def more_partitions_than_open_files(cluster: Cluster) -> None:
    """Each partition is named in a few requests, not in every one."""
    partitions, records, node = 2500, 10000, cluster[1]
    node.prefix = ["prlimit", "--nofile=256"]
    cluster.start()
    cluster.create_topic("t", partitions)
    cluster.stele("produce", "t", "-K", ":", stdin="".join(f"{i}:{i}\n" for i in range(records)))
    before = request_bytes(node)
    printed = cluster.stele("consume", "t", "--to", "end").stdout.split()
    assert sorted(map(int, printed)) == list(range(records))
    assert request_bytes(node) - before < 250 * partitions  # about 45 bytes for each time that one is named


run_test(more_partitions_than_open_files, size=1, start=False, settings={"num.network.threads": 2})
run_test(a_signal_ends_a_blocked_consumer, size=1)
run_test(
    follows_the_topic,
    reads_beside_an_offline_partition,
    settings={"broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500, "offsets.topic.num.partitions": 1},
)
