"""A leader that was frozen does not judge Kafka's requests by its old log. They carry no leader epoch here."""

import contextlib
import itertools
import socket
import struct
import time

from harness import run_test, wait_for
from wire import connect, read_answer

OFFSET_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER, OUT_OF_ORDER_SEQUENCE_NUMBER = 1, 6, 45
FETCH_SESSION_ID_NOT_FOUND = 70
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


def fetch_in_session(sock, session, epoch):
    """Returns the session's id and the partition's error code, or the response's if it has no partition."""
    topics = PARTITION + struct.pack(">qqi", 1, -1, 1 << 20) if epoch == 0 else bytes(4)
    send(sock, 1, 7, struct.pack(">iiiibii", -1, 0, 0, 1 << 20, 0, session, epoch) + topics + bytes(4))
    response = read_answer(sock)
    error, session, count = struct.unpack_from(">hii", response, 4)
    return session, struct.unpack_from(">h", response, 10 + len(PARTITION))[0] if count else error


def greeted(address):
    """A connection that has got the API versions, or None if the node has closed it."""
    sock = connect(address, wait=60)
    send(sock, 18, 0, b"")
    with contextlib.suppress(ConnectionError):
        if sock.recv(1, socket.MSG_PEEK):
            read_answer(sock)
            return sock
    sock.close()
    return None


def an_isolated_leader_sends_idle_consumers_on(cluster):
    cluster.create_topic("t")
    old = cluster.leader("t")
    consumer, in_session = connect(old.address, wait=60), connect(old.address, wait=60)
    cluster.stele("produce", "t", stdin="one\n")
    send_fetch(consumer, 0)
    assert error_code(consumer) == 0
    session, error = fetch_in_session(in_session, 0, 0)
    assert session != 0 and error == fetch_in_session(in_session, session, 1)[1] == 0
    for node in cluster.others(old):
        node.pause()
    wait_for("an error", lambda: send_fetch(consumer, 1) or error_code(consumer) == NOT_LEADER_OR_FOLLOWER)
    send_fetch(consumer, 1)
    assert error_code(consumer) == NOT_LEADER_OR_FOLLOWER
    codes = [0, 0, NOT_LEADER_OR_FOLLOWER, 0]
    tool = wait_for("a new connection", lambda: greeted(old.address))  # still reads, and finds the end of the log
    assert [send_fetch(tool, offset) or error_code(tool) for offset in (0, 1, 1, 1)] == codes
    epochs = itertools.count(2)
    wait_for("a reset", lambda: fetch_in_session(in_session, session, next(epochs))[1] == FETCH_SESSION_ID_NOT_FOUND)
    assert fetch_in_session(in_session, 0, 0)[1] == NOT_LEADER_OR_FOLLOWER
    producer = wait_for("a new connection", lambda: greeted(old.address))
    send(producer, 22, 0, struct.pack(">hi", -1, 60000))  # InitProducerId: the node holds a block of ids
    error, producer_id = struct.unpack_from(">hq", read_answer(producer)[-12:])
    assert error == 0 and producer_id >= 0
    for node in cluster.others(old):
        node.resume()


def leader_in_metadata(sock):
    send(sock, 3, 1, struct.pack(">ih1s", 1, 1, b"t"))
    response = read_answer(sock)
    topic = struct.pack(">h1sbi", 1, b"t", 0, 1)
    return struct.unpack_from(">hii", response, response.index(topic) + len(topic))[2]


def a_client_that_stays_with_a_follower_is_told_once_of_no_leader(cluster):
    """librdkafka leaves such a node only when the leader in its metadata changes."""
    cluster.create_topic("t")
    leader = cluster.leader("t")
    follower = cluster.others(leader)[0].address
    producer, consumer, ordinary = (connect(follower, wait=60) for _ in range(3))
    wait_for("a refusal", lambda: send_produce(ordinary, 0) or error_code(ordinary) == NOT_LEADER_OR_FOLLOWER)
    stuck = {producer: send_produce, consumer: send_fetch}
    began = time.monotonic()

    def all_are_told():
        for sock, request in list(stuck.items()):
            request(sock, 0)
            assert error_code(sock) == NOT_LEADER_OR_FOLLOWER
            if leader_in_metadata(sock) == -1:
                assert time.monotonic() - began > 2.9
                assert leader_in_metadata(sock) == leader.id
                del stuck[sock]
        assert leader_in_metadata(ordinary) == leader.id
        return not stuck

    wait_for("metadata without a leader", all_are_told)


run_test(
    a_deposed_leader_sends_clients_on,
    a_woken_leader_waits_for_its_metadata,
    an_isolated_leader_sends_idle_consumers_on,
    a_client_that_stays_with_a_follower_is_told_once_of_no_leader,
)
