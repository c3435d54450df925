"""Records with schemas in the console, against a mock registry. With SCREENSHOTS=DIRECTORY it saves its pages."""

import base64
import json
import os
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import quote

from browser import browser
from harness import run_test
from harness.registry import Registry, avro_record, compile_proto, read_rows, write_bytes

ORDER = avro_record(
    "shop.Order", id="long", total={"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    at={"type": "long", "logicalType": "timestamp-millis"}, note=["null", "string"],
    state={"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]},
)  # fmt: skip
PROTO = 'syntax = "proto3";\npackage shop;\n\nmessage Refund {\n  int64 order_id = 1;\n}\n'
PAID = '{"id":9007199254740993,"total":"12.50","at":"2024-05-01T12:30:00Z","note":"<b>Zürich</b>","state":"PAID"}'
NEW = '{"id":9007199254740992,"total":"0.99","at":"2024-05-02T08:00:00.250Z","note":null,"state":"NEW"}'


def save(page, name):
    if "SCREENSHOTS" in os.environ:
        page.settle()
        page.driver.save_screenshot(f"{os.environ['SCREENSHOTS']}/{name}.png")


def search(node, condition, end=4, topic="orders"):
    """Returns the offsets of the matches, and the number of undecoded records."""
    start, found, undecoded = 0, [], 0
    while start < end:
        step = json.loads(node.get(f"/api/search?topic={topic}&ranges=0:{start}-{end}&{condition}")[1])
        start, undecoded = step["next_offsets"][0], undecoded + step["undecoded_records"]
        found += [record["offset"] for record in step["records"]]
    return found, undecoded


def fill(cluster, registry, directory):
    registry.authorization = "Bearer hunter2"
    registry.add("orders", ORDER)
    registry.add("keys", "string")
    registry.add("refunds", PROTO, "PROTOBUF", serialized=compile_proto(directory, PROTO))
    registry.add("clicks", {"type": "object"}, "JSON")
    file = directory / "registry.properties"
    file.write_text("bearer.auth.token=hunter2\n")
    cluster[1].settings = {"http.console.registry.url": registry.url, "http.console.registry.file": file}
    cluster.start()
    cluster.create_topic("orders")
    produce = ("produce", "orders", "--profile", file, "--registry", registry.url, "--subject")
    cluster.stele(*produce, "orders", "--key-subject", "keys", "-k", '"ann"', stdin=PAID)
    cluster.stele(*produce, "orders", "--schema-header", "-k", "bob", "--avro-json", "plain", stdin=NEW)
    cluster.stele(*produce, "refunds", stdin='{"orderId":7}')
    cluster.stele(*produce, "clicks", stdin='{"page":"/cart"}')


def searches_keys(cluster, registry):
    cluster.create_topic("keys")
    keys = [b'\0\0\0\0\4{"id":17,"s":"\\", b"}', (1714564800000).to_bytes(8, "big")]
    rows = [{"key_base64": base64.b64encode(key).decode(), "value": f'{{"n":{n}}}'} for n, key in enumerate(keys)]
    cluster.stele("produce", "keys", "--input", "json", stdin="\n".join(map(json.dumps, rows)))
    registry.requests.clear()
    assert search(cluster[1], "field=n=0", 2, "keys") == ([0], 0)
    assert registry.requests == ["/schemas/ids/4"], registry.requests
    for key, offsets in {
        r'{ "id": 17, "s": "\", b" }': [0], r'{"id":1 7,"s":"\", b"}': [], r'{"id":17,"s":"\" , b"}': [],
    }.items():  # fmt: skip
        assert search(cluster[1], f"key={quote(key)}", 1, "keys") == (offsets, 0), key


def separates_contexts(cluster, registry):
    for topic in ["prod", "test"]:
        schema = json.dumps(avro_record("R", **{topic: "int"}))
        registry.responses[f"/schemas/ids/1?subject={topic}-value"] = 200, {"schema": schema}
        cluster.create_topic(topic)
        write_bytes(cluster, topic, [b"\0\0\0\0\1\2"])
        assert search(cluster[1], f"field={topic}=1", 1, topic) == ([0], 0)


def decodes_and_searches(cluster, page):
    node = cluster[1]
    for condition, offsets in {
        "field=id=9007199254740993": [0], "field=state=NEW": [1], "text=orderid": [2], "field=page": [3],
        "key=ann": [0], "key=bob": [1], "text=nowhere": [],
    }.items():  # fmt: skip
        assert search(node, condition) == (offsets, 0), condition
    page.open(node, "topics/orders?record=0/0")
    page.column(
        "Newest records", 4, ['JSON Schema {"page":"/cart"}', 'Protobuf {"orderId":"7"}', f"Avro {NEW}", f"Avro {PAID}"]
    )
    page.see('"id": 9007199254740993,', ".record pre")
    page.see('"name": "shop.Order"', ".record details")
    assert page.texts("main b") == []
    save(page, "avro")
    page.open(node, "topics/orders?record=0/2")
    page.see(PROTO, ".record details")
    page.run("document.querySelector('.record summary').click()")
    save(page, "protobuf")
    page.open(node, "topics/orders/search?text=paid")
    page.see("Complete.1 found", ".progress")
    assert json.loads(page.download("Download matches", "orders-matches.jsonl")) == read_rows(cluster, "orders")[0]


def names_what_it_cannot_decode(cluster, registry, page):
    node = cluster[1]
    write_bytes(cluster, "orders", [b"\0\0\0\0\1\2\4a"])  # 8 bytes, like a long
    page.open(node, "topics/orders/search?text=paid&record=0/4")
    page.see("Incomplete.1 found", ".progress")
    page.see("could not be decoded: schema 1: field total: the data ends too early", ".notice")
    page.see("Not decoded: schema 1: field total", ".record")
    save(page, "undecoded")

    registry.responds.clear()
    write_bytes(cluster, "orders", [b"\0\0\0\0\7late"])
    page.open(node, "topics/orders/search?field=state=NEW&record=0/5")
    page.until("the request", lambda: "/schemas/ids/7" in registry.requests)
    assert search(node, "field=state=NEW") == ([1], 0)
    registry.authorization = "Bearer another"
    registry.responds.set()
    page.see("Not fully searched: 2 records", ".notice")
    page.see("Not decoded: schema 7: ", ".record")
    body = node.get("/api/records?topic=orders&partition=0")[1]
    assert "the registry" in body and "hunter2" not in body, body


def refuses_bad_settings(cluster, directory):
    for setting, text in {
        "url=http://ann:hunter2@127.0.0.1": "must have no password", "url=127.0.0.1": "must be http://",
        f"file={directory}/missing": "No such file",
    }.items():  # fmt: skip
        command = [cluster.programs.resolve() / "steled", "--check", "--set", f"http.console.registry.{setting}"]
        done = subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode != 0 and text in done.stderr and "hunter2" not in done.stdout + done.stderr, done


def schemas(cluster):
    with Registry() as registry, tempfile.TemporaryDirectory() as directory:
        refuses_bad_settings(cluster, directory)
        fill(cluster, registry, Path(directory))
        searches_keys(cluster, registry)
        separates_contexts(cluster, registry)
        with browser(cluster) as page:
            decodes_and_searches(cluster, page)
            names_what_it_cannot_decode(cluster, registry, page)


run_test(schemas, size=1, start=False)
