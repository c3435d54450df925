"""See test_tls_identity.sh."""

import re
import socket
import ssl
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

from harness import Authority, Cluster, Feature, run_test, wait_for
from harness.common import is_reset, run

Properties = Mapping[str, object]

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
JAVA = Path(__file__).parent / "stores"
MAILED = "/CN=app/emailAddress=a@b.c"
KAFKA_NAME, LEGACY_NAME = "1.2.840.113549.1.9.1=#16056140622e63,CN=app", "emailAddress=a@b.c,CN=app"


def words_of(flag: str, values: Properties) -> list[str]:
    return [word for name, value in values.items() for word in (flag, f"{name}={value}")]


def stele(cluster: Cluster, address: str, properties: Properties, *words: object) -> subprocess.CompletedProcess[str]:
    return run(cluster.programs / "stele", "-b", address, *words_of("-X", properties), *words, check=False)


def check(cluster: Cluster, settings: Properties) -> subprocess.CompletedProcess[str]:
    return run(cluster.steled, "--check", "--data", cluster.work / "unused", *words_of("--set", settings), check=False)


def issue(cluster: Cluster, name: str, subject: str, issuer: Path | None = None, is_ca: bool = False) -> Path:
    """A PEM file with a key and a certificate of any subject. `issuer` is such a file; by default the cluster's CA."""
    ca = issuer or cluster.authority.path
    path = cluster.work / f"{name}.pem"
    done = run(
        "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", subject,
        "-CA", ca, "-CAkey", issuer or ca.with_suffix(".key"), "-addext", f"basicConstraints=CA:{str(is_ca).upper()}",
        "-addext", "subjectAltName=critical,IP:127.0.0.1", "-keyout", "-",
    )  # fmt: skip
    path.write_text(done.stdout)
    return path


def export(pem: Path, password: str, *more: object) -> Path:
    run("openssl", "pkcs12", "-export", "-in", pem, "-passout", f"pass:{password}", "-out", f"{pem}.p12", *more)
    return Path(f"{pem}.p12")


def principal(cluster: Cluster, address: str, properties: Properties) -> str:
    """The name under which the node denies a request, or "refused"."""
    done = stele(cluster, address, properties, "topic", "create", "denied")
    found = re.search(r"not authorized: User:(.*) needs Create", done.stderr)
    assert done.returncode == 1 and (found or "certificate" in done.stderr), done
    return found[1] if found else "refused"


def connect(address: str) -> socket.socket:
    host, _, port = address.rpartition(":")
    return socket.create_connection((host, int(port)), timeout=60)


def with_listeners(cluster: Cluster, overrides: Mapping[str, Properties]) -> dict[str, str]:
    """Gives node 1 a TLS listener for each name, beside its plaintext one. Returns their addresses."""
    node = cluster[1]
    addresses = {name: cluster.free_address() for name in overrides}
    node.settings |= AUTHORIZER | {
        "super.users": "User:ANONYMOUS",
        "listeners": ",".join([node.address, *(f"{name}://{address}" for name, address in addresses.items())]),
        "listener.security.protocol.map": ",".join(f"{name}:SSL" for name in addresses),
        **{f"listener.name.{name}.{key}": value for name in overrides for key, value in overrides[name].items()},
    }
    return addresses


def overridable_settings(cluster: Cluster) -> set[str]:
    """The settings that the node takes after listener.name.NAME. It must refuse every other one by name."""
    page = run(cluster.steled, "--settings-reference").stdout
    names = re.findall(r"^\| `([a-z0-9._]+)` \|", page, re.MULTILINE)
    assert len(names) > 100
    taken = set()
    for first in range(0, len(names), 50):
        some = names[first : first + 50]
        said = check(cluster, {f"listener.name.plaintext.{name}": "1" for name in some}).stderr
        taken |= {name for name in some if f"listener.name.plaintext.{name} is refused" not in said}
    return taken


class Live(NamedTuple):
    """With the override `value`, `observe` gives `overridden` for the listener's address, and otherwise `common`."""

    value: object
    observe: Callable[[str], object]
    common: object
    overridden: object


class AtStart(NamedTuple):
    """The listener's `context` gives the error `text` in exactly one of two cases: with the override, and without."""

    value: object
    context: Properties
    text: str


def every_override_takes_effect_or_is_refused(cluster: Cluster) -> None:
    node, ours, theirs = cluster[1], cluster.authority, Authority(cluster.work / "other", "Other CA")
    node.settings |= cluster.tls_settings(node) | {"ssl.handshake.timeout.ms": 600000}
    anonymous, app = cluster.tls_properties(), cluster.tls_properties("app")
    guest = anonymous | theirs.issue("guest").client_properties
    mailed = anonymous | {"ssl.certificate.location": issue(cluster, "mailed", MAILED)}
    own = ours.issue("own", ["127.0.0.1"])
    locked = cluster.work / "locked.key"
    run("openssl", "pkey", "-in", own.key, "-aes128", "-passout", "pass:secret", "-out", locked)
    context = ssl.create_default_context(cafile=ours.path)
    context.load_cert_chain(own.keystore)

    def session(read: Callable[[ssl.SSLSocket], object]) -> Callable[[str], object]:
        def observe(address: str) -> object:
            with context.wrap_socket(connect(address), server_hostname="127.0.0.1") as connection:
                return read(connection)

        return observe

    def name_of(properties: Properties) -> Callable[[str], object]:
        return lambda address: principal(cluster, address, properties)

    def is_served(properties: Properties) -> Callable[[str], object]:
        return lambda address: stele(cluster, address, properties, "quorum", "status").returncode == 0

    def drops_silence(address: str) -> bool:
        """The listener with the short timeout is the clock."""
        with connect(address) as silent:
            for _ in range(2):
                with connect(at["ssl_handshake_timeout_ms"]) as clock:
                    assert is_reset(clock)
            silent.setblocking(False)
            try:
                return is_reset(silent)
            except BlockingIOError:
                return False

    chacha, aes = "TLS_CHACHA20_POLY1305_SHA256", "TLS_AES_128_GCM_SHA256"
    certificate_only = {"ssl.keystore.location": own.certificate}
    rows: dict[str, Live | AtStart | None] = {
        "ssl.keystore.location": Live(own.keystore, session(lambda c: c.getpeercert()["subject"][0][0][1]), "node", "own"),
        "ssl.truststore.location": Live(theirs.path, name_of(guest), "refused", "CN=guest"),
        "ssl.client.auth": Live("requested", is_served(anonymous), False, True),
        "ssl.enabled.protocols": Live("TLSv1.2", session(lambda c: c.version()), "TLSv1.3", "TLSv1.2"),
        "ssl.cipher.suites": Live(chacha, session(lambda c: c.cipher()[0]), aes, chacha),
        "ssl.handshake.timeout.ms": Live(100, drops_silence, False, True),
        "ssl.principal.mapping.rules": Live("RULE:CN=(.*)/partner-$1/", name_of(app), "CN=app", "partner-app"),
        "ssl.principal.legacy.names": Live("false", is_served(mailed), True, False),
        "ssl.keystore.type": AtStart("PKCS12", {}, "set ssl.keystore.type=PEM"),
        "ssl.truststore.type": AtStart("JKS", {}, "set ssl.truststore.type=PEM"),
        "ssl.keystore.password": AtStart("secret", {"ssl.keystore.location": export(own.keystore, "secret")}, "not set"),
        "ssl.truststore.password": AtStart("changeit", {"ssl.truststore.location": JAVA / "truststore.p12"}, "not set"),
        "ssl.key.location": AtStart(own.key, certificate_only, "contains no private key"),
        "ssl.key.password": AtStart("secret", certificate_only | {"ssl.key.location": locked}, "not set"),
        "ssl.endpoint.identification.algorithm": None,  # the_peer_listener_decides_the_host_check
    }
    overridable = overridable_settings(cluster)
    of_sasl = {name for name in overridable if name.startswith("sasl.oauthbearer.")}
    of_sasl |= {"sasl.enabled.mechanisms", "connections.max.reauth.ms"}
    assert overridable == set(rows) | of_sasl, "a TLS setting that a listener may override needs a row"

    def checked(protocol: str, overrides: Properties) -> subprocess.CompletedProcess[str]:
        scoped = {f"listener.name.{protocol}.{name}": value for name, value in overrides.items()}
        return check(cluster, common | {"listeners": f"INSIDE://127.0.0.1:1,{protocol}://127.0.0.1:2"} | scoped)

    common = dict(node.settings)
    values = {name: row.value if row else "none" for name, row in rows.items()}
    for protocol in ("PLAINTEXT", "SASL_PLAINTEXT"):
        done = checked(protocol, values)
        assert done.returncode == 2 and all(f"its own {name}, but is plaintext" in done.stderr for name in rows), done
    for name in ("ssl.principal.mapping.rules", "ssl.principal.legacy.names"):
        done = checked("SASL_SSL", {name: values[name]})
        assert done.returncode == 2 and "not from a certificate" in done.stderr, done
    assert "listener SSL: ssl.principal.mapping.rules: rule 1" in checked("SSL", {"ssl.principal.mapping.rules": "x"}).stderr
    assert "opens no connections" in checked("SSL", {"ssl.endpoint.identification.algorithm": "https"}).stderr
    for name, row in rows.items():
        if isinstance(row, AtStart):
            failed, passed = checked("SSL", row.context), checked("SSL", {**row.context, name: row.value})
            failed, passed = (failed, passed) if failed.returncode != 0 else (passed, failed)
            assert failed.returncode == 2 and row.text in failed.stderr and passed.returncode == 0, (failed, passed)

    live = {name.replace(".", "_"): (name, row) for name, row in rows.items() if isinstance(row, Live)}
    at = with_listeners(cluster, {"common": {}} | {key: {name: row.value} for key, (name, row) in live.items()})
    node.settings["super.users"] = f"User:ANONYMOUS;User:{LEGACY_NAME}"
    cluster.start()
    for key, (name, row) in live.items():
        assert (row.observe(at["common"]), row.observe(at[key])) == (row.common, row.overridden), name


def the_peer_listener_decides_the_host_check(cluster: Cluster) -> None:
    """The console connects as a node does. `cluster.start` would wait for a client that checks the host."""
    node = cluster[1]
    node.settings["ssl.keystore.location"] = cluster.authority.issue("node", ["elsewhere.test"]).keystore
    node.start()
    assert "not valid for this host name" in node.get("/api/topics")[1]
    node.stop()
    node.settings["listener.name.ssl.ssl.endpoint.identification.algorithm"] = "none"
    node.start()
    assert node.get("/api/topics")[0] == 200


def both_spellings_reach_the_controller(cluster: Cluster) -> None:
    """The nodes' certificate has an empty subject. Creating a topic is checked by two nodes."""
    for node in cluster.nodes:
        node.settings["ssl.keystore.location"] = issue(cluster, f"node{node.id}", "/")
    cluster.start()
    via = cluster.others(cluster.controller())[0].address
    mailed = cluster.tls_properties() | {"ssl.certificate.location": issue(cluster, "mailed", MAILED)}
    assert principal(cluster, via, mailed) == KAFKA_NAME
    for topic, name, other in (("a", KAFKA_NAME, LEGACY_NAME), ("b", LEGACY_NAME, KAFKA_NAME)):
        cluster.stele("acl", "add", "--allow", f"User:{name}", "--producer", "--topic", topic, "--prefixed", via=via)
        cluster.stele("acl", "add", "--deny", f"User:{other}", "--operation", "Create", "--topic", f"{topic}2", via=via)
        done = stele(cluster, via, mailed, "topic", "create", f"{topic}1", "-r", 1)
        assert done.returncode == 0, done
        assert "not authorized" in stele(cluster, via, mailed, "topic", "create", f"{topic}2").stderr
    wait_for("the log", lambda: any(f"its legacy name is User:{LEGACY_NAME}" in n.log_text() for n in cluster.nodes))


def stores(cluster: Cluster) -> None:
    node, root = cluster[1], cluster.authority.path
    middle = issue(cluster, "middle", "/CN=Middle CA", is_ca=True)
    leaf = issue(cluster, "leaf", "/CN=leaf", middle)
    certificates = [run("openssl", "x509", "-in", path).stdout for path in (JAVA / "sibling.pem", root, middle)]
    shuffled, other_certificates = cluster.work / "shuffled.pem", cluster.work / "others.pem"
    other_certificates.write_text("".join(certificates))
    shuffled.write_text("".join(certificates) + leaf.read_text())
    trusted = export(root, "", "-nokeys")
    node.settings |= {
        "ssl.keystore.location": export(leaf, "hunter2", "-certfile", other_certificates),
        "ssl.keystore.password": "hunter2",
        "ssl.truststore.location": JAVA / "truststore.p12",
        "ssl.truststore.password": "changeit",
        "ssl.client.auth": "required",
    }
    at = with_listeners(
        cluster,
        {
            "java": {"ssl.keystore.type": "PKCS12", "ssl.truststore.type": "JKS"},
            "converted": {"ssl.keystore.location": shuffled, "ssl.truststore.location": trusted, "ssl.truststore.password": ""},
            "both": {"ssl.truststore.location": JAVA / "java8.p12"},
        },
    )
    cluster.start()
    said = cluster.stele("config", "describe", "--node", 1).stdout + node.log_text()
    assert "ssl.keystore.password" in said and "hunter2" not in said and "changeit" not in said

    tls = {"security.protocol": "SSL", "ssl.truststore.location": trusted}
    app = tls | {"ssl.keystore.location": JAVA / "java8.p12", "ssl.keystore.password": "changeit"}
    sibling = tls | {"ssl.certificate.location": JAVA / "sibling.pem"}
    assert principal(cluster, at["java"], app) == principal(cluster, at["both"], app) == "CN=app"
    assert principal(cluster, at["java"], sibling) == "CN=sibling"
    assert principal(cluster, at["both"], sibling) == "refused"  # the CA in a key's chain is no trusted entry
    assert principal(cluster, at["converted"], tls | {"ssl.certificate.location": shuffled}) == "CN=leaf"

    for name, issuers in (("java", {"Java CA"}), ("converted", {"Test CA"}), ("both", {"Java CA", "Other CA"})):
        shown = run("openssl", "s_client", "-connect", at[name], check=False).stdout
        assert re.findall(r"^ \d s:CN ?= ?(.*)$", shown, re.MULTILINE) == ["leaf", "Middle CA", "Test CA"], shown
        assert set(re.findall(r"^CN ?= ?(.*)$", shown, re.MULTILINE)) == issuers, shown

    cut = cluster.work / "cut.p12"
    cut.write_bytes((JAVA / "java8.p12").read_bytes()[:-50])
    for properties, text in [
        ({"ssl.keystore.password": "hunter2"}, "ssl.keystore.password is wrong"),
        ({"ssl.keystore.location": cut}, "it is damaged"),
        ({"ssl.keystore.location": JAVA / "truststore.p12"}, "contains no private key"),
    ]:
        done = stele(cluster, at["java"], app | properties, "topic", "list")
        assert done.returncode == 2 and text in done.stderr and "hunter2" not in done.stderr, done


ONE_SHARD: dict[str, object] = {"num.network.threads": 1}
run_test(every_override_takes_effect_or_is_refused, stores, size=1, settings=ONE_SHARD, start=False)
run_test(the_peer_listener_decides_the_host_check, size=1, features=[Feature.TLS], start=False)
run_test(
    both_spellings_reach_the_controller,
    features=[Feature.TLS],
    settings=ONE_SHARD | AUTHORIZER | {"super.users": "User:;User:CN=admin"},
    start=False,
)
