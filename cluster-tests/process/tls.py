"""TLS on real nodes."""

import contextlib
import json
import os
import random
import select
import socket
import ssl
import struct
import subprocess
import urllib.request
from collections.abc import Mapping
from pathlib import Path
from unittest import mock

from harness import Authority, Cluster, Feature, Node, run_test, wait_for
from harness.common import is_reset, run

Properties = Mapping[str, object]


def options(properties: Properties) -> list[str]:
    return [word for name, value in properties.items() for word in ("-X", f"{name}={value}")]


def stele(cluster: Cluster, address: str, properties: Properties, *words: object) -> subprocess.CompletedProcess[str]:
    """A command that only retried would outlast `run`'s timeout."""
    patient = {"request.timeout.ms": 600000, **properties}
    return run(cluster.programs / "stele", "-b", address, *options(patient), *(words or ("topic", "list")), check=False)


def served(cluster: Cluster, address: str, properties: Properties) -> None:
    done = stele(cluster, address, properties)
    assert done.returncode == 0, done


def refused(cluster: Cluster, address: str, properties: Properties, *parts: str) -> None:
    done = stele(cluster, address, properties)
    assert done.returncode in (1, 2) and all(part in done.stderr for part in parts), done


def logs(node: Node, text: str) -> None:
    wait_for(f"'{text}' in the log of {node}", lambda: text in node.log_text())


def connect(address: str) -> socket.socket:
    host, _, port = address.rpartition(":")
    return socket.create_connection((host, int(port)), timeout=60)


def python_context(cluster: Cluster) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=cluster.authority.path)
    context.load_cert_chain(cluster.authority.issue("python").keystore)
    return context


def replace(path: Path, text: str) -> None:
    path.with_suffix(".new").write_text(text)
    path.with_suffix(".new").rename(path)


def cluster_over_mutual_tls(cluster: Cluster) -> None:
    """Forwarding, replication, groups, the doctor, the console and kcat. Several shards, so connections move."""
    cluster.stele("topic", "create", "t", "-p", 4, via=cluster.others(cluster.controller())[0].address)
    prng = random.Random(1)
    lines = sorted(f"{i:05}" + "x" * prng.choice([0, 100, 16384, 300000 * (i % 20 == 0)]) for i in range(600))
    cluster.stele("produce", "t", stdin="\n".join(lines[:300]) + "\n")
    kcat = ["kcat", "-b", cluster.bootstrap, *cluster.client_options(), "-t", "t"]
    run(*kcat, "-P", stdin="\n".join(lines[300:]) + "\n")
    assert sorted(run(*kcat, "-C", "-e", "-q").stdout.splitlines()) == lines
    assert sorted(cluster.stele("consume", "t", "--group", "g", "--to", "end").stdout.splitlines()) == lines
    described = cluster.json("group", "describe", "g")
    assert described["groups"][0]["lag_records"] == 0, described

    words = ["-b", cluster.bootstrap, *cluster.client_options(), ""]
    wait_for("completion", lambda: "t" in run(cluster.programs / "stele", "--complete", "consume", *words).stdout.split())

    cluster.wait_healthy()
    assert json.loads(cluster.stele("doctor", "-o", "json", check=False).stdout)["nodes_responding"] == 3
    for node in cluster.nodes:
        status, body = node.get("/api/topics")
        assert status == 200 and '"t"' in body, body
        assert node.metric("stele_tls_handshakes_total") > 0
        assert node.metric('stele_memory_tag_bytes{tag="tls"}') > 0
    assert json.loads(cluster[1].get("/api/doctor")[1])["nodes_responding"] == 3

    cluster.leader("t").kill()
    assert sorted(cluster.stele("consume", "t", "--to", "end").stdout.splitlines()) == lines


def start_listeners(cluster: Cluster, overrides: Mapping[str, Properties]) -> dict[str, str]:
    """Starts node 1 with its plaintext listener and a TLS listener for each name. Returns their addresses."""
    node = cluster[1]
    addresses = {name: cluster.free_address() for name in overrides}
    node.settings |= cluster.tls_settings(node) | {
        "listeners": ",".join([node.address, *(f"{name}://{address}" for name, address in addresses.items())]),
        "listener.security.protocol.map": ",".join(f"{name}:SSL" for name in addresses),
        **{f"listener.name.{name}.{key}": value for name in overrides for key, value in overrides[name].items()},
    }
    cluster.start()
    return addresses


def rejections(cluster: Cluster) -> None:
    node, ours, theirs = cluster[1], cluster.authority, Authority(cluster.work / "other", "Other CA")
    at = start_listeners(
        cluster,
        {
            "required": {},
            "requested": {"ssl.client.auth": "requested"},
            "open": {"ssl.client.auth": "none", "ssl.enabled.protocols": "TLSv1.3"},
            "expired": {"ssl.keystore.location": ours.issue("old", ["127.0.0.1"], days=-1).keystore},
            "foreign": {"ssl.keystore.location": theirs.issue("stranger", ["127.0.0.1"]).keystore},
            "misnamed": {"ssl.keystore.location": ours.issue("elsewhere", ["db.example", "10.1.2.3"]).keystore},
        },
    )
    anonymous, good = cluster.tls_properties(), cluster.tls_properties("app")
    expired = anonymous | ours.issue("late", days=-1).client_properties
    foreign = anonymous | theirs.issue("guest").client_properties
    for version in ("TLSv1.2", "TLSv1.3"):
        only = {"ssl.enabled.protocols": version}
        served(cluster, at["required"], good | only)
        served(cluster, at["requested"], anonymous | only)
        refused(cluster, at["required"], anonymous | only, "requires a client certificate", "ssl.certificate.location")
        refused(cluster, at["required"], expired | only, "as expired; renew it")
        refused(cluster, at["requested"], foreign | only, "does not trust the CA")
    served(cluster, at["open"], foreign)
    served(cluster, at["open"].replace("127.0.0.1", "localhost"), anonymous)
    refused(cluster, at["open"], good | {"ssl.enabled.protocols": "TLSv1.2"}, "ssl.enabled.protocols")
    refused(cluster, at["open"], {"security.protocol": "SSL"}, "untrusted CA (CN=Test CA)", "ssl.ca.location")
    refused(cluster, at["expired"], good, "(CN=old) expired at", "renew it")
    refused(cluster, at["foreign"], good, "(CN=stranger) is from an untrusted CA (CN=Other CA)")
    for host in ("127.0.0.1", "localhost"):
        refused(cluster, at["misnamed"].replace("127.0.0.1", host), good, "this host name", "db.example, 10.1.2.3")
    served(cluster, at["misnamed"], good | {"ssl.endpoint.identification.algorithm": "none"})
    refused(cluster, at["foreign"], good | {"ssl.endpoint.identification.algorithm": "none"}, "untrusted CA")
    served(cluster, f"{at['expired']},{at['required']}", good)
    refused(cluster, node.address, {"ssl.ca.location": ours.path}, "TLS is off")
    for words in (("produce", "t"), ("consume", "t"), ("consume", "t", "--group", "g"), ("topic", "create", "t")):
        done = stele(cluster, at["required"], expired, *words)
        assert done.returncode == 1 and "as expired" in done.stderr, done
    assert "expired at" in stele(cluster, at["expired"], good, "doctor").stdout
    assert cluster.json("topic", "list")["topics"] == []

    attempts = 5
    for _ in range(attempts):
        refused(cluster, at["open"], {}, "this port requires TLS", "security.protocol=SSL")
        refused(cluster, node.address, good, "does not speak TLS", "security.protocol=PLAINTEXT")
    refused(cluster, node.http_address, good, "does not speak TLS")
    for text in ("sent plaintext to a TLS port", "a TLS hello came to a plaintext listener"):
        logs(node, text)
        assert node.log_text().count(text) < attempts
    for text in ("sent no certificate", "(CN=late) expired at", "(CN=guest) is from an untrusted CA", "as expired"):
        logs(node, text)
    logs(node, "CN=old, which expired at")

    assert " 1 brokers:" in run("kcat", "-L", "-b", at["open"], *options(anonymous)).stdout
    assert "security.protocol" in run("kcat", "-L", "-m", 1, "-b", at["open"], check=False).stderr


def start_warns_of_what_a_reload_refuses(cluster: Cluster) -> None:
    ours, theirs = cluster.authority, Authority(cluster.work / "other", "Other CA")
    common = [cluster.steled, "--data", cluster.work / "unused", "--listen", "SSL://127.0.0.1:1"]
    common += ["--set", f"ssl.truststore.location={ours.path}", "--set", "ssl.client.auth=required"]
    peers = ["--peers", "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3"]
    for issued, text in [
        (ours.issue("server", ["127.0.0.1"], usage="serverAuth"), "serverAuth and clientAuth"),
        (theirs.issue("stranger", ["127.0.0.1"], usage="serverAuth"), "serverAuth and clientAuth"),
        (ours.issue("old", ["127.0.0.1"], days=-1), "or an issuer, expired at"),
    ]:
        for words in peers, []:
            done = run(*common, "--set", f"ssl.keystore.location={issued.keystore}", *words, "--check")
            assert text in done.stderr, done


def each_node_trusts_only_the_other(cluster: Cluster) -> None:
    authorities = [cluster.authority, Authority(cluster.work / "other", "Other CA")]
    for node, own, other in zip(cluster.nodes, authorities, reversed(authorities), strict=True):
        node.listener = "SSL"
        node.settings["ssl.keystore.location"] = own.issue(f"node{node.id}", ["127.0.0.1"]).keystore
        node.settings |= {"ssl.truststore.location": other.path, "ssl.client.auth": "required"}
        node.start(wait=False)
    for node in cluster.nodes:
        node.wait_ready()
        assert "first add its CA" in node.log_text()


def ca_variables(cluster: Cluster) -> None:
    """A wrong SSL_CERT_FILE or SSL_CERT_DIR is named, but only if the connection fails for lack of a CA."""
    address = start_listeners(cluster, {"open": {"ssl.client.auth": "none"}})["open"]
    system, ours = {"security.protocol": "SSL"}, cluster.authority.path
    missing, garbage, hashed = (cluster.work / name for name in ("typo.pem", "garbage.pem", "hashed"))
    garbage.write_text("no certificate")
    hashed.mkdir()
    (hashed / "ca.pem").write_text(Path(ours).read_text())
    run("openssl", "rehash", hashed)
    other = cluster.authority.issue("other").keystore
    for variable, path, cause in (
        ("SSL_CERT_FILE", missing, "No such file"),
        ("SSL_CERT_FILE", garbage, "it is empty or not valid PEM"),
        ("SSL_CERT_FILE", hashed, "Is a directory"),
        ("SSL_CERT_DIR", missing, "No such file"),
    ):
        with mock.patch.dict(os.environ, {"SSL_CERT_FILE": "", variable: str(path)}):
            refused(cluster, address, system, f"{variable}={path}: {cause}", "ssl.ca.location")
            served(cluster, address, system | {"ssl.ca.location": ours})
            refused(cluster, address, system | {"ssl.ca.location": other}, "untrusted CA")
    with mock.patch.dict(os.environ, SSL_CERT_FILE=str(missing), SSL_CERT_DIR=str(hashed)):
        served(cluster, address, system)
    with mock.patch.dict(os.environ, SSL_CERT_FILE=str(other)):
        refused(cluster, address, system, "untrusted CA")


def files(cluster: Cluster) -> None:
    node, issued = cluster[1], cluster.authority.issue("node", ["127.0.0.1"])
    store, der, locked, cut = (cluster.work / name for name in ("store.p12", "cert.der", "locked.key", "cut.pem"))
    run("openssl", "pkcs12", "-export", "-in", issued.keystore, "-out", store, "-passout", "pass:x")
    run("openssl", "x509", "-in", issued.certificate, "-outform", "DER", "-out", der)
    run("openssl", "pkey", "-in", issued.key, "-aes128", "-passout", "pass:hunter2", "-out", locked)
    cut.write_text(issued.keystore.read_text() + cluster.authority.path.read_text()[:200])
    (cluster.work / "store.jks").write_bytes(bytes.fromhex("feedfeed00000002"))
    apart = {"ssl.keystore.location": issued.certificate, "ssl.key.location": locked}
    rows: list[tuple[Properties, str]] = [
        ({"ssl.keystore.location": store}, "is a PKCS12 store, and ssl.keystore.password is not set"),
        ({"ssl.keystore.location": cluster.work / "store.jks"}, "keytool -importkeystore"),
        ({"ssl.keystore.location": der}, "openssl x509 -inform DER"),
        ({"ssl.keystore.location": cut}, "certificate 2 in"),
        ({"ssl.keystore.location": issued.certificate}, "contains no private key"),
        ({"ssl.keystore.location": issued.key}, "contains no certificate"),
        ({"ssl.keystore.location": cluster.work}, "not a regular file"),
        ({"ssl.keystore.location": issued.keystore, "ssl.client.auth": "required"}, "needs ssl.truststore.location"),
        (apart, "ssl.key.password is not set"),
        (apart | {"ssl.key.password": "hunter3"}, "ssl.key.password is wrong"),
        (apart | {"ssl.key.location": cluster.authority.issue("other").key}, "does not belong to"),
    ]
    for settings, text in rows:
        words = [word for name, value in settings.items() for word in ("--set", f"{name}={value}")]
        done = run(cluster.steled, "--check", "--listen", "SSL://127.0.0.1:1", *words, check=False)
        assert done.returncode == 2 and text in done.stderr and "hunter" not in done.stderr, done

    start_warns_of_what_a_reload_refuses(cluster)

    node.listener = "SSL"
    node.settings |= apart | {"ssl.key.password": "hunter2", "http.ssl.enable": "true"}
    node.settings["ssl.truststore.location"] = cluster.authority.path
    cluster.client_properties = cluster.tls_properties()
    cluster.start()
    described = cluster.stele("config", "describe", "--node", 1).stdout
    assert "ssl.key.password" in described and "hunter2" not in described + node.log_text()
    with urllib.request.urlopen(f"https://{node.http_address}/api/topics", context=python_context(cluster)) as page:
        assert json.load(page)["topics"] == []
    assert node.get("/healthz") == (400, "This port requires TLS: use https://\n")


def reloading(cluster: Cluster) -> None:
    node, context = cluster[1], python_context(cluster)
    keystore, truststore = cluster.work / "keystore.pem", cluster.work / "truststore.pem"
    replace(keystore, cluster.authority.issue("first", ["127.0.0.1"], days=3).keystore.read_text())
    replace(truststore, cluster.authority.path.read_text())
    node.settings |= {"ssl.keystore.location": keystore, "ssl.truststore.location": truststore}
    cluster.start()
    cluster.create_topic("t")

    def subject() -> str:
        with context.wrap_socket(connect(node.address), server_hostname="127.0.0.1") as connection:
            return str((connection.getpeercert() or {})["subject"][0][0][1])

    expiry = node.metric("stele_tls_certificate_expiry_timestamp_seconds")
    assert "[nodes.certificate_expires]" in cluster.stele("doctor", check=False).stdout
    reader = cluster.spawn(cluster.command("consume", "t", "-n", 2), stdout=subprocess.PIPE)
    cluster.stele("produce", "t", stdin="before\n")
    assert reader.stdout is not None and reader.stdout.readline() == b"before\n"
    other = Authority(cluster.work / "other", "Other CA")
    for text, complaint in [
        (keystore.read_text()[:-100], "cannot be used"),
        (cluster.authority.issue("expired", ["127.0.0.1"], days=-1).keystore.read_text(), "or an issuer, expired at"),
        (cluster.authority.issue("moved", ["other.test"]).keystore.read_text(), "is not valid for 127.0.0.1"),
        (cluster.authority.issue("server", ["127.0.0.1"], usage="serverAuth").keystore.read_text(), "and clientAuth"),
        (other.issue("second", ["127.0.0.1"]).keystore.read_text(), "first add its CA"),
    ]:
        replace(keystore, text)
        logs(node, complaint)
        assert subject() == "first"
    assert node.metric("stele_tls_reload_failed") == 1
    assert "[nodes.tls_reload_failed]" in cluster.stele("doctor", check=False).stdout

    replace(truststore, cluster.authority.path.read_text() + other.expired_copy() + other.path.read_text())
    context.load_verify_locations(other.path)
    wait_for("the new certificate", lambda: subject() == "second")
    wait_for("the metric", lambda: node.metric("stele_tls_reload_failed") == 0)
    assert abs(node.metric("stele_tls_certificate_expiry_timestamp_seconds") - expiry - 362 * 86400) < 3600
    cluster.client_properties = {**cluster.client_properties, "ssl.ca.location": truststore}
    cluster.client_properties |= other.issue("admin").client_properties
    cluster.stele("produce", "t", stdin="after\n")
    assert reader.wait(60) == 0  # it does not trust the new CA, but stayed connected
    assert node.log_text().count("keeps its previous TLS certificates") == 5


def a_running_consumer_names_the_rejected_certificate(cluster: Cluster) -> None:
    cluster.create_topic("t")
    cluster.stele("produce", "t", stdin="before\n")
    commands = [cluster.command("consume", "t", "--from", "beginning", *more) for more in ((), ("--group", "g"))]
    readers = [cluster.spawn(each, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) for each in commands]
    for reader in readers:
        assert reader.stdout is not None and reader.stdout.readline() == "before\n"
    cluster[1].kill()
    other = Authority(cluster.work / "other", "Other CA")
    cluster[1].settings |= {"ssl.keystore.location": other.issue("node", ["127.0.0.1"]).keystore}
    cluster[1].start()
    for reader in readers:
        said = reader.communicate(timeout=60)[1]
        assert reader.returncode != 0 and "Other CA" in said, said


def unfinished_handshakes(cluster: Cluster) -> None:
    node = cluster[1]
    node.settings["num.network.threads"] = 1
    at = start_listeners(
        cluster, {"quick": {"ssl.handshake.timeout.ms": 100}, "patient": {"ssl.handshake.timeout.ms": 600000}}
    )
    with connect(at["quick"]) as silent:
        assert is_reset(silent)
    logs(node, "longer than ssl.handshake.timeout.ms")

    with contextlib.ExitStack() as stack:
        for _ in range(200):
            stack.enter_context(connect(at["patient"])).sendall(b"\x16\x03\x01")
        served(cluster, at["patient"], cluster.tls_properties("app"))
        logs(node, "slow to finish the handshake while others were waiting")
        node.stop()


def slow_handshakes(cluster: Cluster) -> None:
    """More clients than places send a hello, and go on only when all of them have an answer."""
    node = cluster[1]
    node.settings["num.network.threads"] = 1
    address = start_listeners(cluster, {"patient": {"ssl.handshake.timeout.ms": 600000}})["patient"]
    context = python_context(cluster)

    def crowd(stack: contextlib.ExitStack, count: int) -> list[ssl.SSLSocket]:
        clients = []
        for _ in range(count):
            raw = stack.enter_context(connect(address))
            raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # no answer can come before do_handshake returns
            client = context.wrap_socket(raw, server_hostname="127.0.0.1", do_handshake_on_connect=False)
            clients.append(stack.enter_context(client))
            client.setblocking(False)
            with contextlib.suppress(ssl.SSLWantReadError):
                client.do_handshake()
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        for client in clients:
            assert select.select([client], [], [], 60)[0]
        return clients

    def is_served(client: ssl.SSLSocket) -> bool:
        client.settimeout(60)
        with contextlib.suppress(OSError):
            client.do_handshake()
            client.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))  # ApiVersions
            return client.recv(1) != b""
        return False

    with contextlib.ExitStack() as stack:
        assert all(map(is_served, crowd(stack, 150)))

    node.stop()
    node.settings["memory.budget.connections"] = "8MiB"
    node.start()
    with contextlib.ExitStack() as stack:
        clients = crowd(stack, 150)
        logs(node, "slow to finish the handshake while others were waiting")
        assert is_served(clients[0]) and is_served(clients[-1])


def rolling_move_to_tls(cluster: Cluster) -> None:
    """The procedure of docs/tls.md. A plaintext producer and then a TLS producer write all the time."""
    cluster.create_topic("t", 3)
    plain = {node.id: node.address for node in cluster.nodes}
    secure = {node.id: cluster.free_address() for node in cluster.nodes}
    peers = [",".join(plain.values())]
    for node in cluster.nodes:
        node.peers = lambda: peers[0]

    def start_producer(name: str) -> subprocess.Popen[bytes]:
        count = f'i=0; until [ -e "$0/{name}.stop" ]; do i=$((i + 1)); echo {name}$i; sleep 0.03; done'
        lines = cluster.spawn(["sh", "-c", f'{count}; echo $i >"$0/{name}.count"', cluster.work], stdout=subprocess.PIPE)
        return cluster.spawn(cluster.command("produce", "t"), stdin=lines.stdout)

    def finish(name: str, producer: subprocess.Popen[bytes]) -> list[str]:
        (cluster.work / f"{name}.stop").touch()
        assert producer.wait(120) == 0
        return [f"{name}{i + 1}" for i in range(int((cluster.work / f"{name}.count").read_text()))]

    producer = start_producer("plain")
    for node in cluster.nodes:
        node.settings |= cluster.tls_settings(node) | {"listeners": f"{plain[node.id]},SSL://{secure[node.id]}"}
    cluster.upgrade({"inter.broker.extra.listener.names": "PLAINTEXT,SSL"})
    expected = finish("plain", producer)

    for node in cluster.nodes:
        node.address = secure[node.id]
    cluster.client_properties = cluster.tls_properties("admin")
    producer = start_producer("secure")
    peers[0] = ",".join(secure.values())
    cluster.upgrade({"inter.broker.listener.name": "SSL"})
    for node in cluster.nodes:
        assert "sent plaintext" not in node.log_text() and "a TLS hello" not in node.log_text()
        node.settings["listeners"] = f"SSL://{secure[node.id]}"
    cluster.upgrade({"inter.broker.extra.listener.names": ""})
    expected += finish("secure", producer)

    for node in cluster.nodes:
        node.kill()
    cluster.start()
    assert sorted(cluster.stele("consume", "t", "--to", "end").stdout.splitlines()) == sorted(expected)


run_test(cluster_over_mutual_tls, features=[Feature.TLS], settings={"num.network.threads": 3, "offsets.topic.num.partitions": 1})
run_test(rejections, ca_variables, files, unfinished_handshakes, slow_handshakes, size=1, start=False)
run_test(each_node_trusts_only_the_other, size=2, start=False)
run_test(reloading, size=1, features=[Feature.TLS], start=False)
run_test(a_running_consumer_names_the_rejected_certificate, size=1, features=[Feature.TLS])
run_test(rolling_move_to_tls)
