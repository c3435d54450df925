"""A leader that was frozen does not judge Kafka's requests by its old log. They carry no leader epoch here."""

import struct

from harness import run_test, wait_for
from wire import connect, read_answer

OFFSET_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER, OUT_OF_ORDER_SEQUENCE_NUMBER = 1, 6, 45
PARTITION = struct.pack(">ih1sii", 1, 1, b"t", 1, 0)  # one topic with one partition


def send(sock, key, version, body):
    request = struct.pack(">hhih", key, version, 1, -1) + body
    sock.sendall(struct.pack(">i", len(request)) + request)


def send_fetch(sock, offset):
    send(sock, 1, 4, struct.pack(">iiiib", -1, 0, 0, 1 << 20, 0) + PARTITION + struct.pack(">qi", offset, 1 << 20))


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def send_produce(sock, sequence):
    record = b"\x0e\0\0\0\x01\x02x\0"
    checked = struct.pack(">hiqqqhii", 0, 0, 1 << 40, 1 << 40, 7, 0, sequence, 1) + record
    batch = struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked
    send(sock, 0, 7, struct.pack(">hhi", -1, -1, 30000) + PARTITION + struct.pack(">i", len(batch)) + batch)


def error_code(sock):
    response = read_answer(sock)
    return struct.unpack_from(">h", response, response.index(PARTITION) + len(PARTITION))[0]


def a_deposed_leader_sends_clients_on(cluster):
    cluster.create_topic("t", settings={"retention.ms": -1})
    old = cluster.leader("t")
    producer, consumer = connect(old.address, wait=60), connect(old.address, wait=60)
    send_produce(producer, 0)
    assert error_code(producer) == 0
    send_produce(producer, 2)
    send_fetch(consumer, 2)
    assert (error_code(producer), error_code(consumer)) == (OUT_OF_ORDER_SEQUENCE_NUMBER, OFFSET_OUT_OF_RANGE)

    old.pause()
    other = cluster.others(old)[0].address

    def new_leader():
        leader = cluster.json("topic", "describe", "t", via=other)["topics"][0]["partitions"][0]["leader"]
        return leader not in (None, old.id) and cluster[leader]

    successor = connect(wait_for("a new leader", new_leader).address, wait=60)
    wait_for("an acknowledgement", lambda: send_produce(successor, 1) or error_code(successor) == 0)
    # With the others frozen, the old leader cannot learn of its successor.
    for node in cluster.others(old):
        node.pause()
    old.resume()
    wait_for("the old leader to miss the quorum", lambda: old.get("/readyz")[0] != 200)
    send_produce(producer, 2)
    send_fetch(consumer, 2)
    assert (error_code(producer), error_code(consumer)) == (NOT_LEADER_OR_FOLLOWER, NOT_LEADER_OR_FOLLOWER)
    for node in cluster.others(old):
        node.resume()


def a_woken_leader_waits_for_its_metadata(cluster):
    cluster.create_topic("t")
    old = cluster.leader("t")
    consumer = connect(old.address, wait=60)
    send_fetch(consumer, 0)
    assert error_code(consumer) == 0
    old.pause()
    cluster.stele("produce", "t", stdin="one\n", via=cluster.others(old)[0].address)
    send_fetch(consumer, 1)
    old.resume()
    assert error_code(consumer) == NOT_LEADER_OR_FOLLOWER


run_test(a_deposed_leader_sends_clients_on, a_woken_leader_waits_for_its_metadata)
