"""See test_consume.sh."""

import re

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
run_test(
    follows_the_topic,
    settings={"broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500, "offsets.topic.num.partitions": 1},
)
