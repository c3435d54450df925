"""SASL on real nodes."""

import base64
import http.client
import os
import pty
import select
import subprocess
from collections.abc import Mapping

from harness import Cluster, Feature, run_test, wait_for
from harness.common import run

Properties = Mapping[str, object]
PASSWORD = "alice's, pass=wörd"
SECRETS = (PASSWORD, "admin-secret", "node-secret", "typed-secret")
WRONG = "the user name or password is wrong"


def options(properties: Properties) -> list[str]:
    return [word for name, value in properties.items() for word in ("-X", f"{name}={value}")]


def stele(cluster: Cluster, properties: Properties, *words: object, via: str = "") -> subprocess.CompletedProcess[str]:
    """A command that only retried would outlast `run`'s timeout."""
    patient = options({"request.timeout.ms": 600000, **properties})
    command = words or ("topic", "list")
    return run(cluster.programs / "stele", "-b", via or cluster.bootstrap, *patient, *command, check=False)


def refused(cluster: Cluster, properties: Properties, text: str, via: str = "") -> str:
    done = stele(cluster, properties, via=via)
    assert done.returncode in (1, 2) and text in done.stderr, done
    return done.stderr


def await_user(cluster: Cluster, properties: Properties, works: bool = True) -> None:
    for node in cluster.nodes:
        wait_for(
            f"the user on {node}", lambda n=node: (stele(cluster, properties, via=n.address).returncode == 0) == works
        )


def type_passwords(cluster: Cluster, *lines: str) -> tuple[int, str]:
    """Runs `stele user set-password alice` on a terminal. Returns the exit code and what the terminal showed."""
    ours, theirs = pty.openpty()
    process = cluster.spawn(cluster.command("user", "set-password", "alice"), stdin=theirs, stderr=theirs)
    shown = b""
    for prompt, line in zip((b"New password: ", b"Repeat it: "), lines, strict=True):
        while prompt not in shown:
            assert select.select([ours], [], [], 60)[0], shown
            shown += os.read(ours, 1000)
        os.write(ours, line.encode() + b"\n")
    code = process.wait(60)
    while select.select([ours], [], [], 0)[0]:
        shown += os.read(ours, 1000)
    os.close(ours)
    os.close(theirs)
    return code, shown.decode()


def check_no_secret_is_shown(cluster: Cluster) -> None:
    node = cluster[1]
    segments = list((node.data / "__cluster_metadata-0").glob("*.log"))
    dump = cluster.stele("dump", "--print-records", *segments).stdout
    assert "alice" in dump and "stored_key" not in dump and "storedKey" not in dump, dump
    settings = [word for name, value in node.settings.items() for word in ("--set", f"{name}={value}")]
    texts = [dump, node.get("/metrics")[1], run(node.program, "--check", *settings).stderr]
    texts += [cluster.stele("config", "describe", "--node", 1).stdout, cluster.stele("user", "list").stdout]
    texts += [each.log_text() for each in cluster.nodes]
    for secret in SECRETS:
        assert not any(secret in text for text in texts), secret
        assert not any(secret.encode() in segment.read_bytes() for segment in segments), secret


def users_and_clients(cluster: Cluster) -> None:
    alice = cluster.sasl_properties("alice", PASSWORD)
    follower = cluster.others(cluster.controller())[0]
    cluster.stele("user", "create", "alice", stdin=PASSWORD + "\n", via=follower.address)
    assert cluster.stele("user", "create", "alice", stdin="other", check=False).returncode == 4
    assert cluster.stele("user", "delete", "bob", check=False).returncode == 3
    assert "1 to 1024 bytes" in cluster.stele("user", "create", "bob", stdin="\n", check=False).stderr
    rows = cluster.json("user", "list", via=follower.address)["credentials"]
    assert {row["user"]: row["source"] for row in rows} == {"admin": "file", "alice": "metadata", "node": "file"}
    cluster.create_topic("t", 4)
    await_user(cluster, alice)

    mechanisms = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
    for mechanism in mechanisms:
        kcat = ["kcat", "-b", cluster.bootstrap, *options(alice | {"sasl.mechanism": mechanism}), "-t", "t"]
        run(*kcat, "-P", stdin=mechanism + "\n")
        assert stele(cluster, alice | {"sasl.mechanism": mechanism}).returncode == 0
    done = run(*kcat, "-b", follower.address, "-X", "sasl.password=wrong", "-C", "-e", check=False)
    assert done.returncode != 0 and WRONG in done.stderr, done
    assert sorted(run(*kcat, "-C", "-e", "-q").stdout.split()) == mechanisms
    assert sorted(stele(cluster, alice, "consume", "t", "--group", "g", "--to", "end").stdout.split()) == mechanisms
    assert '"nodes_responding":3' in "".join(cluster.stele("doctor", "-o", "json", check=False).stdout.split())

    one = cluster[1].address
    wrong = refused(cluster, alice | {"sasl.password": "wrong"}, WRONG, one)
    assert refused(cluster, alice | {"sasl.username": "nobody"}, WRONG, one) == wrong
    assert WRONG in stele(cluster, alice | {"sasl.password": "wrong"}, "doctor").stdout
    refused(cluster, cluster.tls_properties("admin"), "set security.protocol=SASL_SSL")
    refused(cluster, alice | {"security.protocol": "SSL"}, "set it to SASL_SSL")
    refused(cluster, alice | {"sasl.password": "", "sasl.password.file": cluster.work / "none"}, "No such file")

    code, shown = type_passwords(cluster, "typed-secret", "typo")
    assert code == 1 and "differ" in shown, shown
    code, shown = type_passwords(cluster, "typed-secret", "typed-secret")
    assert code == 0 and "typed-secret" not in shown, shown
    await_user(cluster, alice, works=False)
    password_file = cluster.work / "alice.password"
    password_file.write_text(PASSWORD + "\r\nsecond line\n")
    cluster.stele("user", "set-password", "alice", "--password-file", password_file)
    from_file = alice | {"sasl.password": "", "sasl.password.file": password_file}
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    await_user(cluster, from_file)

    command = [cluster.programs / "stele", "-b", cluster.bootstrap, *options(from_file), "consume", "t", "--from", "beginning"]
    reader = cluster.spawn(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    assert reader.stdout is not None and reader.stdout.readline(), reader.communicate()
    cluster.stele("user", "delete", "alice")
    assert WRONG in reader.communicate(timeout=60)[1] and reader.returncode == 1
    check_no_secret_is_shown(cluster)


def the_console_loads_no_system_certificates(cluster: Cluster) -> None:
    """That would cost about 40 ms for each request. Opening the FIFO would block for ever."""
    os.mkfifo(cluster.work / "system.pem")
    cluster[1].environment["SSL_CERT_FILE"] = str(cluster.work / "system.pem")
    cluster.start()
    connection = http.client.HTTPConnection(cluster[1].http_address, timeout=60)
    login = base64.b64encode(b"admin:admin-secret").decode()
    connection.request("GET", "/api/topics", headers={"Authorization": f"Basic {login}"})
    assert connection.getresponse().status == 200


def the_console_takes_a_user_with_one_credential(cluster: Cluster) -> None:
    """Without TLS it cannot use PLAIN, which takes either credential."""
    cluster.stele("user", "create", "old", "--mechanism", "SCRAM-SHA-256", stdin="secret\n")
    for login, status in ((b"old:secret", 200), (b"old:wrong", 401)):
        connection = http.client.HTTPConnection(cluster[1].http_address, timeout=60)
        connection.request("GET", "/api/topics", headers={"Authorization": f"Basic {base64.b64encode(login).decode()}"})
        assert connection.getresponse().status == status


def a_node_with_a_wrong_password(cluster: Cluster) -> None:
    """Without TLS. The cluster forms only when the password is fixed."""
    good, bad = cluster.credentials_file, cluster.work / "bad"
    bad.write_text(good.read_text().replace("node-secret", "outdated"))
    cluster[3].settings["sasl.credentials.file"] = bad
    for node in cluster.nodes:
        node.start(wait=False)
    wait_for("the refusal", lambda: "wrong password for user node" in cluster[1].log_text())
    wait_for("the complaint", lambda: "cannot authenticate to the node at" in cluster[3].log_text())
    assert cluster[1].get("/readyz")[0] == 503
    cluster[3].kill()
    cluster[3].settings["sasl.credentials.file"] = good
    cluster[3].start()
    cluster.wait_healthy()
    refused(cluster, {**cluster.client_properties, "sasl.mechanism": "PLAIN"}, "unencrypted")

    cluster[3].stop()
    cluster[3].settings |= {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    cluster[3].start(wait=False)
    wait_for("the warning", lambda: "super.users lacks User:node" in cluster[3].log_text())
    cluster[3].kill()
    bad.write_text("node-secret\n")
    cluster[3].settings["sasl.credentials.file"] = bad
    cluster[3].start(wait=False)
    assert cluster[3].wait_exit() != 0
    assert "bad:1: write NAME=PASSWORD" in cluster[3].log_text() and "node-secret" not in cluster[3].log_text()


def the_principal_of_a_certificate(cluster: Cluster) -> None:
    cluster[1].settings["ssl.principal.mapping.rules"] = "RULE:CN=(node|admin|App)/$1/L"
    cluster.start()
    before = cluster[1].metric("stele_authentications_total")
    run("kcat", "-b", cluster.bootstrap, *options(cluster.tls_properties("App")), "-L", "-m", 50)
    assert cluster[1].metric("stele_authentications_total") > before
    refused(cluster, cluster.tls_properties("stranger"), "gives no user name")


SETTINGS: dict[str, object] = {"num.network.threads": 2, "offsets.topic.num.partitions": 3}
run_test(users_and_clients, features=[Feature.TLS, Feature.SASL], settings=SETTINGS)
run_test(the_console_loads_no_system_certificates, size=1, features=[Feature.TLS, Feature.SASL], start=False)
run_test(the_console_takes_a_user_with_one_credential, size=1, features=[Feature.SASL])
run_test(a_node_with_a_wrong_password, features=[Feature.SASL], start=False)
run_test(the_principal_of_a_certificate, size=1, features=[Feature.TLS], start=False)
