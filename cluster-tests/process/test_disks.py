import socket
import struct

import confluent_kafka as kafka
from harness import Feature, run_test, wait_for

RECORDS = "\n".join(f"{number:01000}" for number in range(40000))
# Only the handling of the disk can make these tests pass: no follower lags out, and no periodic check comes.
SETTINGS = {"replica.lag.time.max.ms": 600000, "log.retention.check.interval.ms": 600000}


def member(cluster, node):
    return cluster.json("cluster", "status", timeout=10)["nodes"][node.id - 1]


def is_out_of_every_isr(cluster, node):
    return all(row["leader"] and node.id not in row["isr"] for row in cluster.partitions(timeout=10).values())


def kafka_error(cluster, topic):
    errors = []
    producer = kafka.Producer({"bootstrap.servers": cluster.bootstrap, "retries": 0})
    producer.produce(topic, b"refused", on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    return errors[0]


def assert_plans_avoid(cluster, full):
    holder, other = cluster.others(full)
    cluster.stele("topic", "create", "single", "-p", 6, "-r", 1, via=holder.address)
    moves = [f"single/{partition}={holder.id}" for partition in range(6)]
    cluster.stele("partition", "reassign", "--wait", *moves, via=holder.address)
    plan = cluster.json("cluster", "rebalance", "--dry-run", via=holder.address)
    counts = {row["node"]: row["replicas_after"] for row in plan["nodes"]}
    assert counts == {full.id: 3, holder.id: 6, other.id: 6}, plan
    refused = cluster.stele("cluster", "rebalance", "--min-replicas", 3, via=holder.address, check=False)
    assert refused.returncode == 1 and f"needs node {full.id}, whose disk is full" in refused.stderr, refused
    cluster.stele("topic", "delete", "single", via=holder.address)


def full_disks(cluster):
    cluster.create_topic("t", partitions=3, settings={"file.delete.delay.ms": 600000})
    cluster.stele("produce", "t", stdin=RECORDS)

    # Another program takes every byte of the controller's disk.
    first = cluster.controller()
    first.volume.fill()
    wait_for("the full node to leave the ISRs", lambda: is_out_of_every_isr(cluster, first))
    wait_for("another controller", lambda: cluster.controller() is not first)
    wait_for("the state of the full node", lambda: member(cluster, first)["state"] == "full")
    assert f"log directory {first.data} is full" in first.log_text()
    assert f'stele_directory_full{{directory="{first.data}"}} 1' in first.get("/metrics")[1]
    for partition in range(3):
        cluster.stele("produce", "t", "-p", partition, stdin="written without the full node", via=first.address)
    assert_plans_avoid(cluster, first)
    first.volume.release()
    cluster.wait_healthy()

    for node in cluster.nodes:
        node.volume.fill(leave_bytes=48 << 20)
    wait_for("three full nodes", lambda: all(member(cluster, node)["disk"] == "full" for node in cluster.nodes))
    assert len(cluster.stele("consume", "t", "--to", "end").stdout.splitlines()) == 40003
    refused = cluster.stele("produce", "t", "-X", "delivery.timeout.ms=3000", stdin="refused", check=False)
    assert refused.returncode != 0 and "the disk of node" in refused.stderr, refused.stderr
    error = kafka_error(cluster, "t")
    assert error.code() == kafka.KafkaError.KAFKA_STORAGE_ERROR, error

    cluster.stele("config", "set", "--topic", "t", "retention.ms=1")
    cluster.wait_healthy()
    cluster.stele("produce", "t", stdin="there is room again")


def describe_via(cluster, *nodes):
    via = ",".join(node.address for node in nodes)
    return cluster.stele("topic", "describe", "-X", "request.timeout.ms=8000", via=via, check=False)


def serves_kafka(node):
    host, port = node.address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=60) as connection:
        connection.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))  # ApiVersions
        try:
            assert connection.recv(4), "a client that is turned away needs a reset"
        except ConnectionResetError:
            return False
        return True


def has_no_metadata_lag(cluster):
    return all(row["lag"] == 0 for row in cluster.json("quorum", "status")["members"])


def hung_disk(cluster):
    cluster.create_topic("t", partitions=2)
    cluster.stele("config", "set", "--cluster", "log.dir.io.timeout.ms=2000")
    partition = 0 if cluster.leader("t", 0) is not cluster.controller() else 1
    leader = cluster.leader("t", partition)
    cluster.stele("produce", "t", "-p", partition, stdin="before")
    healthy = cluster.controller().address
    wait_for("the metadata on every node", lambda: has_no_metadata_lag(cluster))
    leader.preload.hang_disk()
    cluster.stele("produce", "t", "-p", partition, "-X", "request.timeout.ms=3000", stdin="during", via=healthy)
    wait_for("a refusal", lambda: "disk of this node's metadata log" in describe_via(cluster, leader).stderr)
    assert describe_via(cluster, leader, *cluster.others(leader)).returncode == 0
    assert not serves_kafka(leader) and serves_kafka(cluster.controller())
    assert cluster.leader("t", partition) is not leader
    leader.preload.heal_disk()
    cluster.wait_healthy()
    assert "a disk operation has not returned" in leader.log_text()
    assert cluster.stele("consume", "t", "--to", "end").stdout.split() == ["before", "during"]


run_test(full_disks, settings=SETTINGS, features=[Feature.VOLUMES])
run_test(hung_disk, settings=SETTINGS | {"broker.session.timeout.ms": 60000}, features=[Feature.PRELOAD])
