"""See test_protobuf.sh."""

import importlib
import importlib.util
import socket
import struct
import sys

from harness import run_test, wait_for
from harness.common import ROOT, Unavailable, require_programs, run


def check_defaults(cluster, pb, example):
    leader, topic_id = example.find_leader(cluster[1].address, "greetings")
    partition = {"topic_id": topic_id, "partition": 0}
    for limit, has_records in (({}, True), ({"max_bytes": 1}, True), ({"max_bytes": 0}, False)):
        _, batches = leader.call(pb.API_FETCH, fetch={"partitions": [partition], **limit})
        assert bool(batches) == has_records, limit

    response, _ = leader.call(pb.API_DELETE_RECORDS, delete_records={"partitions": [{**partition, "offset": 1}]})
    assert response.delete_records.results[0].err == pb.ERR_OK, response

    def at_coordinator(key, api, name, fields):
        found = leader.call(pb.API_FIND_COORDINATOR, find_coordinator=key)[0].find_coordinator
        if found.err != pb.ERR_OK:
            return None
        body = getattr(example.Connection(found.host, found.port).call(api, **{name: {**key, **fields}})[0], name)
        if body.err in (pb.ERR_COORDINATOR_LOAD_IN_PROGRESS, pb.ERR_COORDINATOR_NOT_AVAILABLE, pb.ERR_NOT_COORDINATOR):
            return None
        assert body.err == pb.ERR_OK, body
        return body

    join = ({"group_id": "g"}, pb.API_GROUP_HEARTBEAT, "group_heartbeat", {"member_id": "m", "topics": ["greetings"]})
    assert wait_for("a join", lambda: at_coordinator(*join)).member_epoch > 0
    init = ({"transactional_id": "t"}, pb.API_INIT_TRANSACTIONS, "init_transactions", {})
    assert wait_for("a producer id", lambda: at_coordinator(*init)).producer_id >= 0

    # An explicit 0 still does not wait.
    batch = example.encode_batch([b"unreplicated"])
    request = {"timeout_ms": 0, "partitions": [{**partition, "records_bytes": len(batch)}]}
    for follower in cluster.others(cluster.leader("greetings")):
        follower.pause()
    result = leader.call(pb.API_PRODUCE, batch, produce=request)[0].produce.results[0]
    assert result.err == pb.ERR_REQUEST_TIMED_OUT and "may be in the log" in result.message, result


def responses_until_close(node, pb, requests):
    host, port = node.address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=60) as connection, connection.makefile("rb") as stream:
        for request in requests:
            message = pb.Request(correlation_id=9, **request).SerializeToString()
            connection.sendall(struct.pack(">II", 4 + len(message), len(message)) + message)
            if header := stream.read(8):
                yield pb.Response.FromString(stream.read(struct.unpack(">II", header)[1]))
        assert stream.read() == b""


def check_refusals(node, pb):
    hello = {"api": pb.API_HELLO, "version": 1, "hello": {}}
    metadata = {"api": pb.API_METADATA, "version": 1, "metadata": {}}
    create = {"api": pb.API_CREATE_TOPIC, "version": 1, "create_topic": {"name": "refused"}}
    for requests, body, code, reason in (
        ([metadata], "hello", pb.ERR_INVALID_REQUEST, "must be Hello"),
        ([create], "create_topic", pb.ERR_INVALID_REQUEST, "must be Hello"),
        ([{**hello, "version": None}], "hello", pb.ERR_UNSUPPORTED_VERSION, "has no version"),
        ([hello, {**create, "version": None}], "create_topic", pb.ERR_UNSUPPORTED_VERSION, "has no version"),
        ([{**hello, "api": None}], "hello", pb.ERR_INVALID_REQUEST, "has no api"),
        ([{**hello, "hello": None}], "hello", pb.ERR_INVALID_REQUEST, "body is missing"),
        ([hello, {**metadata, "version": 99}], None, None, "unsupported API or API version"),
        ([hello, {**metadata, "metadata": None}], None, None, "lacks the body"),
    ):
        responses = list(responses_until_close(node, pb, requests))
        assert len(responses) == len(requests) - (body is None), (requests, responses)
        if body is not None:
            refusal = getattr(responses[-1], body)
            assert (responses[-1].correlation_id, refusal.err) == (9, code) and reason in refusal.message, responses
        wait_for(f"'{reason}' in the log", lambda reason=reason: reason in node.log_text())


def generated_client(cluster):
    require_programs("protoc")
    if not (importlib.util.find_spec("google") and importlib.util.find_spec("google.protobuf")):
        raise Unavailable("needs protobuf for Python; run tools/deps.sh test")
    run("protoc", f"--python_out={cluster.work}", "-I", ROOT / "proto", "stele.proto")
    sys.path += [str(cluster.work), str(ROOT / "docs")]
    pb, example = importlib.import_module("stele_pb2"), importlib.import_module("protobuf_client")

    run(*cluster.command("topic", "create", "greetings", "-p", 1, "-r", 3))
    run(*cluster.command("produce", "greetings"), stdin="hello\nworld\n")
    client = ("env", f"PYTHONPATH={cluster.work}", sys.executable, example.__file__, cluster[1].address)
    assert run(*client, "greetings", "good", "morning").stdout == "2 good\n3 morning\n"
    long = "é" * 300
    assert run(*client, "greetings", long).stdout == f"4 {long}\n"
    assert run(*cluster.command("consume", "greetings", "-e")).stdout == f"hello\nworld\ngood\nmorning\n{long}\n"
    assert "UNKNOWN_TOPIC_OR_PARTITION" in run(*client, "missing", "a", check=False).stderr

    check_refusals(cluster[1], pb)
    check_defaults(cluster, pb, example)


run_test(generated_client, settings={"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1})
