"""Records with schemas on the command line: framings, copies, bad records, outages and logins."""

import base64
import json
import socket
import ssl
import subprocess
import tempfile
from pathlib import Path

from harness import run_test
from harness.certificates import Authority
from harness.registry import Registry, avro_record, bytes_of, compile_proto, read_rows, write_bytes

PROTO = 'syntax = "proto3"; package shop; message Order { int64 order_id = 1; message Line { string sku = 1; } }'
LATEST = ("--schema-version", "latest", "--key-schema-version", "latest")


def fails(cluster, code, text, *arguments, stdin=""):
    done = cluster.stele(*arguments, stdin=stdin, check=False)
    assert done.returncode == code and text in done.stderr, done
    return done


def contents(cluster, topic):
    return [(bytes_of(row, "key"), bytes_of(row), row["headers"]) for row in read_rows(cluster, topic)]


def copies(cluster, registry, _):
    at = ("--registry", registry.url)
    registry.add("shop/money", avro_record("shop.Money", cents="long"))
    registry.add("orders", ["null", "string", avro_record("shop.Order", total="Money")], uses=("shop/money",))
    registry.add("keys", "string")
    both = (*at, "--subject", "orders", "--key-subject", "keys")
    lines = '"a"|{"total":{"cents":-9223372036854775807}}\n"b"|null\n"c"|\n|"text"\n'
    for topic in ["orders", "headers", "back"]:
        cluster.create_topic(topic)
    cluster.stele("produce", "orders", *both, "-K|", "-Z", "-H", "h=1", stdin=lines)
    assert "/subjects/shop%2Fmoney/versions/1" in registry.requests
    assert [row[:2] for row in contents(cluster, "orders")[1:3]] == [
        (b"\0\0\0\0\3\2b", b"\0\0\0\0\2\0"),
        (b"\0\0\0\0\3\2c", None),
    ]
    for source, target, options in [("orders", "headers", ["--schema-header"]), ("headers", "back", LATEST)]:
        registry.requests.clear()
        assert cluster.stele("consume", source, "-e", "--decode", *at, "-K|").stdout == lines
        assert len(registry.requests) == 3, registry.requests
        printed = cluster.stele("consume", source, "-e", "--decode", *at, "-o", "json").stdout
        cluster.stele("produce", target, "--input", "json", *both, *options, stdin=printed)
    assert contents(cluster, "headers")[1][:2] == (b"\2b", b"\0")
    assert contents(cluster, "back") == contents(cluster, "orders")
    assert read_rows(cluster, "orders", "--decode", *at, "--raw-keys")[1]["key"] == "\0\0\0\0\3\2b"

    fails(cluster, 1, "give --key-subject", "produce", "back", "--input", "json", stdin=printed)
    registry.add("orders", "int")
    first = (*at, "--subject", "orders", "--schema-version", 1)
    bad = 'null\n{"total":{"cents":1.5}}\nnull\n'
    fails(cluster, 1, "line 2: field total.cents: want a whole number", "produce", "back", *first, stdin=bad)
    cluster.stele("produce", "back", *both, stdin="1\n")
    assert [row[1] for row in contents(cluster, "back")[4:]] == [b"\0\0\0\0\2\0", b"\0\0\0\0\4\2"]
    fails(cluster, 3, "has no /subjects/typo/versions/latest", "produce", "back", *at, "--subject", "typo")
    fails(cluster, 2, "need --subject", "produce", "back", *at)
    fails(cluster, 2, "--registry URL", "consume", "back", "--decode")


def protobuf_and_json(cluster, registry, directory):
    at, file = ("--registry", registry.url), ("--descriptor", directory / "schema.desc")
    registry.add("proto", PROTO, "PROTOBUF", serialized=compile_proto(directory, PROTO))
    registry.add("text", PROTO, "PROTOBUF")
    registry.add("json", {"type": "object"}, "JSON")
    for topic in ["proto", "text", "plain"]:
        cluster.create_topic(topic)
    cluster.stele("produce", "proto", *at, "--subject", "proto", stdin='{"order_id":7}')
    cluster.stele("produce", "proto", *at, "--subject", "proto", "--message", "Order.Line", stdin='{"sku":"x"}')
    printed = cluster.stele("consume", "proto", "-e", "--decode", *at, "-o", "json").stdout
    cluster.stele("produce", "text", *at, *file, "--subject", "text", *LATEST[:2], "--input", "json", stdin=printed)
    assert [row[1] for row in contents(cluster, "text")] == [b"\0\0\0\0\2\0\x08\7", b"\0\0\0\0\2\4\0\0\x0a\1x"]
    fails(cluster, 1, "protoc --include_imports", "consume", "text", "-e", "--decode", *at)
    assert cluster.stele("consume", "text", "-e", *file).stdout == '{"orderId":"7"}\n{"sku":"x"}\n'

    cluster.stele("produce", "plain", *file, "--message", "shop.Order", stdin='{}\n{"orderId":"7"}')
    assert [row[1] for row in contents(cluster, "plain")] == [b"", b"\x08\7"]
    assert cluster.stele("consume", "plain", "-e", *file, "--message", "shop.Order").stdout == '{}\n{"orderId":"7"}\n'
    fails(cluster, 1, "protoc --include_imports", "consume", "plain", "--descriptor", directory / "schema.proto")

    fails(cluster, 0, "not validated", "produce", "proto", *at, "--subject", "json", stdin="[ 18446744073709551617 ]")
    assert read_rows(cluster, "proto", "--decode", *at)[2]["value"] == [2**64 + 1]
    null = '{"value":null,"value_schema":"3"}'
    fails(cluster, 0, "for a tombstone", "produce", "plain", *at, "--subject", "json", "--input", "json", stdin=null)

    (directory / "schema.proto").rename(directory / "order.proto")
    cart = 'syntax = "proto2"; import "order.proto"; message Cart { required group Item = 1 { optional shop.Order o = 2; } }'
    registry.add("cart", cart, "PROTOBUF", uses=("proto",), serialized=compile_proto(directory, cart))
    lines = '{"item":{"o":{"orderId":"7"}}}\n{}'
    fails(cluster, 1, "line 2: field item: it is required", "produce", "proto", *at, "--subject", "cart", stdin=lines)
    assert contents(cluster, "proto")[3][1] == b"\0\0\0\0\4\0\x0b\x12\2\x08\7\x0c"
    assert read_rows(cluster, "proto", "--decode", *at)[3]["value"] == {"item": {"o": {"orderId": "7"}}}
    assert '{"item":' in cluster.stele("consume", "proto", "--from", 3, "-e", *file).stdout

    (directory / "refund.proto").write_text('syntax = "proto3"; message Refund { int64 cents = 1; }')
    subprocess.run(["protoc", "-oschema.desc", "order.proto", "refund.proto"], cwd=directory, check=True, timeout=60)
    fails(cluster, 1, "several schemas", "consume", "text", "-e", *file)
    fails(cluster, 1, "several schemas", "produce", "text", *at, *file, "--subject", "text", stdin='{"cents":1}')


def registered_serialized(cluster, registry, directory):
    """Python's serializer registers descriptors. Apicurio 3.3 responds with 500 if asked to serialize one again."""
    order = compile_proto(directory, PROTO)
    (directory / "schema.proto").rename(directory / "order.proto")
    cart = compile_proto(directory, 'syntax = "proto3"; import "order.proto"; message Cart { shop.Order o = 1; }')
    registry.add("descriptor", base64.b64encode(order).decode(), "PROTOBUF")
    registry.add("text", PROTO, "PROTOBUF", serialized=order)
    cluster.create_topic("carts")
    at = ("--registry", registry.url)
    for used in "descriptor", "text":
        registry.add(f"cart-{used}", base64.b64encode(cart).decode(), "PROTOBUF", uses=(used,))
        cluster.stele("produce", "carts", *at, "--subject", f"cart-{used}", stdin='{"o":{"orderId":"7"}}')
    assert cluster.stele("consume", "carts", "-e", "--decode", *at).stdout == '{"o":{"orderId":"7"}}\n' * 2

    registry.fails_to_serialize = True
    registry.add("only-text", PROTO, "PROTOBUF")
    registry.add("cart-only-text", base64.b64encode(cart).decode(), "PROTOBUF", uses=("only-text",))
    for subject in "only-text", "cart-only-text":
        fails(cluster, 1, "and give stele --descriptor schema.desc", "produce", "carts", *at, "--subject", subject)


def map_entries(cluster, registry, directory):
    proto = """syntax = "proto3"; message O { map<string, string> m = 1;
        message Pay { int32 paid = 1; bool card = 2; } message Refund { int32 refunded = 1; bool whole = 3; } }"""
    registry.add("o", proto, "PROTOBUF", serialized=compile_proto(directory, proto))
    cluster.create_topic("nested")
    at = ("--registry", registry.url)
    produce = ("produce", "nested", *at, "--subject", "o", "--message")
    fails(cluster, 1, "--map-entries counted", *produce, "O.Pay", stdin="{}")
    rows = [
        ("O.Pay", "skipped", "{}", 0), ("O.Refund", "counted", "{}", 2), ("O.Pay", "counted", '{"card":true}', 1),
        ("O.Refund", "skipped", '{"whole":true}', 1), ("O.Pay", "counted", '{"paid":5}', 1),
    ]  # fmt: skip
    for message, entries, line, _ in rows:
        cluster.stele(*produce, message, "--map-entries", entries, stdin=line)
    assert [row[1][7] // 2 for row in contents(cluster, "nested")] == [row[3] for row in rows]
    consume = ("consume", "nested", "-e", "--decode", *at)
    printed = fails(cluster, 1, "O.Pay if its writer counted", *consume, "-o", "json").stdout.splitlines()
    assert [json.loads(line).get("value_message") for line in printed] == ["O.Pay", "O.Refund"] * 2 + [None]
    for entries, line in [("counted", '{"paid":5}\n'), ("skipped", '{"refunded":5}\n')]:
        assert cluster.stele(*consume, "--last", 1, "--map-entries", entries).stdout == line


def versions_and_notations(cluster, registry, _):
    at = ("--registry", registry.url)
    both = (*at, "--subject", "v", "--key-subject", "k")
    for topic in ["old", "copy"]:
        cluster.create_topic(topic)
    line = r'{"id":"\"}:"}:"test"'
    for options in [["standard"], ["plain", "--schema-header"], ["plain"]]:
        registry.add("k", avro_record("K", id="string"))
        registry.add("v", "bytes")
        cluster.stele("produce", "old", *both, "-K:", "--avro-json", *options, stdin=line)
    fails(cluster, 1, "two ways", "produce", "old", *both, "-K:", stdin=line)
    old = contents(cluster, "old")
    assert [row[:2] for row in old[:2]] == [(b'\0\0\0\0\1\6"}:', b"\0\0\0\0\2test"), (b'\6"}:', b"\xb5\xeb-")]

    registry.next_failures = [429, 503]
    rows = read_rows(cluster, "old", "--decode", *at) * 10
    rows.append({"key_schema": "1", "key": rows[0]["key"], "value": None})
    copy = ("produce", "copy", *both, "--input", "json")
    registry.requests.clear()
    cluster.stele(*copy, stdin="\n".join(map(json.dumps, rows)))
    assert contents(cluster, "copy") == old * 10 + [(old[0][0], None, [])]
    assert len(registry.requests) <= 16, registry.requests
    foreign = json.dumps({**rows[0], "key_schema": "2"})
    fails(cluster, 1, "give --key-schema-version", *copy, stdin=foreign)
    cluster.stele(*copy, *LATEST, stdin=foreign)
    assert contents(cluster, "copy")[-1][0] == old[2][0]
    fails(cluster, 2, "or latest", *copy, "--schema-version", 0)


def contexts(cluster, registry, _):
    at = ("--registry", registry.url)
    registry.add("keys", "int")
    registry.add("inner", avro_record("Inner", b="int", a="int"))
    registry.add(":.prod:inner", avro_record("Inner", a="int", b="int"))
    registry.add(":.prod:outer", avro_record("Outer", i="Inner"), uses=("inner",))
    subject, guid = ":.prod:pay-value", "61616161-6161-6161-6161-616161616161"
    pay = {"schema": json.dumps(avro_record("Pay", o="Outer")), "references": [{"subject": "outer", "version": 1}]}
    responses = registry.responses = {
        f"/subjects/{subject}/versions/latest": (200, {**pay, "id": 1, "guid": guid}),
        f"/schemas/ids/1?subject={subject}": (200, pay),
        f"/schemas/guids/{guid}": (200, pay),
        f"/schemas/guids/{guid}/ids": (200, [{"context": ".prod", "id": 1}]),
    }
    cluster.create_topic("pay")
    line = '7|{"o":{"i":{"a":1,"b":2}}}\n'
    produce = ("produce", "pay", *at, "-K|", "--key-subject", "keys", "--subject", subject)
    cluster.stele(*produce, stdin=line)
    cluster.stele(*produce, "--schema-header", stdin=line)
    assert contents(cluster, "pay")[0][:2] == (b"\0\0\0\0\1\x0e", b"\0\0\0\0\1\2\4")
    responses[f"/schemas/ids/1?subject={subject}"] = 404, {"error_code": 40403}
    fails(cluster, 3, "has no /schemas/ids/1", *produce, stdin=line)

    consume = ("consume", "pay", "-e", "--decode", *at, "-K|")
    versions = "/schemas/ids/1/versions?deleted=true&subject=pay-value"
    for status, body in [(404, {**pay, "subject": subject}), (403, pay), (400, pay)]:
        responses["/schemas/ids/1?subject=pay-key"] = status, {"error_code": 100 * status + 1}
        responses["/schemas/ids/1?subject=pay-value"] = 200, body
        assert cluster.stele(*consume).stdout == 2 * line
        responses[versions] = 200, [{"subject": subject, "version": 1}]
    responses[versions] = 503, {}
    assert fails(cluster, 1, "stopped before offset 0", *consume).stdout == ""
    del responses[versions]
    registry.add("outer", avro_record("Outer", x="int", y="int"))
    assert cluster.stele(*consume, "-n", 1).stdout == '7|{"o":{"x":1,"y":2}}\n'


def bad_records(cluster, registry, _):
    registry.add("numbers", avro_record("N", n="int"))
    cluster.create_topic("bad")
    write_bytes(cluster, "bad", [b"\0\0\0\0\1", b"plain", b"\0\0\0\0\7a", b"\0\0\0\0\7b", b"\0\0\0\0\1\2"])
    at = ("--registry", registry.url)
    done = fails(
        cluster, 1, "printed 4 records without decoding", "consume", "bad", "-e", "--decode", *at, "-o", "json"
    )
    rows = [json.loads(line) for line in done.stdout.splitlines()]
    assert [row["value"] for row in rows] == ["\0\0\0\0\1", "plain", "\0\0\0\0\7a", "\0\0\0\0\7b", {"n": 1}]
    assert rows[0]["value_error"] == "schema 1: field n: the data ends too early"
    assert all(f"offset {row['offset']} of bad/0: {row['value_error']}" in done.stderr for row in rows[:4])
    assert registry.requests == ["/schemas/ids/1", "/schemas/ids/7", "/schemas/ids/7"]  # with and without a subject
    fails(
        cluster,
        1,
        "could not be decoded",
        "produce",
        "bad",
        *at,
        "--subject",
        "numbers",
        "--input",
        "json",
        stdin=done.stdout,
    )

    registry.failures = {"/schemas/guids/61616161-6161-6161-6161-616161616161": 404}
    write_bytes(cluster, "bad", [b"\1" + b"a" * 16])
    last = ("consume", "bad", "--last", 1, "--decode", "--registry")
    assert fails(cluster, 1, "has no GUIDs", *last, registry.url).stdout != ""
    assert fails(cluster, 1, "check that the URL", *last, f"{registry.url}/typo").stdout == ""


def outages(cluster, registry, _):
    registry.add("numbers", "int")
    registry.add("numbers", "long")
    cluster.create_topic("jobs")
    write_bytes(cluster, "jobs", [b"\0\0\0\0\1\2", b"\0\0\0\0\2\4", b"\0\0\0\0\1\6"])
    cluster.stele("config", "set", "--group", "queue", "share.auto.offset.reset=earliest")
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        down = f"http://127.0.0.1:{unused.getsockname()[1]}"
        for group in [("--group", "readers"), ("--share-group", "queue")]:
            consume = ("consume", "jobs", *group, "-n", 2, "--decode", "--registry")
            registry.failures = {"/schemas/ids/2": 503}
            assert fails(cluster, 1, "stopped before offset 1 of jobs/0", *consume, registry.url).stdout == "1\n"
            registry.failures = {}
            assert fails(cluster, 1, "cannot read the registry", *consume, down).stdout == ""
            assert fails(cluster, 1, "check that the URL", *consume, f"{registry.url}/typo").stdout == ""
            assert cluster.stele(*consume, f"{down},{registry.url}/").stdout == "2\n3\n"


def logins(cluster, _, directory):
    authority = Authority(directory / "ca")
    certificate = authority.issue("registry", ["127.0.0.1"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate.certificate, certificate.key)
    with Registry(context) as registry:
        registry.add("numbers", "int")
        profile = directory / "app.properties"
        consume = ("consume", "jobs", "-n", 1, "--decode", "--profile", profile)
        profile.write_text(f"schema.registry.url={registry.url}\n")
        assert "schema.registry.ssl.ca.location" in fails(cluster, 1, "is not trusted", *consume).stderr
        assert cluster.stele(*consume, "-X", f"schema.registry.ssl.ca.location={authority.path}").stdout == "1\n"
        fails(cluster, 2, "@ after a slash", *consume, "--registry", f"{registry.url}/secret@127.0.0.1")
        trust = f"{profile.read_text()}schema.registry.ssl.truststore.location={authority.path}\n"
        basic = "Basic " + base64.b64encode(b"ann:se:cret").decode()
        for name, header in [
            ("basic.auth.user.info", basic),
            ("schema.registry.bearer.auth.token", "Bearer ann:se:cret"),
        ]:
            registry.authorization = header
            profile.write_text(f"{trust}{name}=ann:se:cret\n")
            profile.chmod(0o644)
            assert fails(cluster, 0, "chmod 600", *consume).stdout == "1\n"
            assert "guess" not in fails(cluster, 1, "status 401", *consume, "-X", f"{name}=ann:guess").stderr


def schemas(cluster):
    formats = [copies, protobuf_and_json, registered_serialized, map_entries, versions_and_notations]
    for part in [*formats, contexts, bad_records, outages, logins]:
        with Registry() as registry, tempfile.TemporaryDirectory() as directory:
            part(cluster, registry, Path(directory))


run_test(
    schemas, size=1, settings={"offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}
)
