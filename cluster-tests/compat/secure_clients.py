"""Runs SecureClient.java, secure_franz.go and kafka-configs. Each client produces and then consumes in a group."""

from pathlib import Path

from harness import Cluster, Feature, run_test, wait_for
from harness.common import ROOT, run

KAFKA = (ROOT / "cluster-tests/kafka/kafka.sh", "tool")
JAVA = (*KAFKA, ROOT / "cluster-tests/compat/SecureClient.java")
FRANZ = ROOT / "build/compat/franz-secure/secure_franz"
MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN")
WRONG = "the user name or password is wrong"


def java_properties(cluster: Cluster, name: str, *lines: str) -> Path:
    trust = ("ssl.truststore.type=PEM", f"ssl.truststore.location={cluster.authority.path}")
    path = cluster.work / f"{name}.properties"
    path.write_text("\n".join((f"bootstrap.servers={cluster.bootstrap}", *trust, *lines)))
    return path


def java_login(cluster: Cluster, mechanism: str, user: str, password: str) -> Path:
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    jaas = f'org.apache.kafka.common.security.{module} required username="{user}" password="{password}";'
    lines = ("security.protocol=SASL_SSL", f"sasl.mechanism={mechanism}", f"sasl.jaas.config={jaas}")
    return java_properties(cluster, f"{mechanism}-{password}", *lines)


def over_sasl_ssl(cluster: Cluster) -> None:
    admin = java_login(cluster, "SCRAM-SHA-512", "admin", "admin-secret")
    tool = (*KAFKA, "org.apache.kafka.tools.ConfigCommand", "--command-config", admin)

    def configs(*words: str) -> str:
        target = ("--bootstrap-server", cluster.bootstrap, "--entity-type", "users", "--entity-name", "alice")
        return run(*tool, *target, *words, timeout=240).stdout

    def await_credentials(count: int) -> None:
        def counts() -> set[int]:
            lists = (cluster.json("user", "list", via=node.address)["credentials"] for node in cluster.nodes)
            return {sum(row["user"] == "alice" for row in rows) for rows in lists}

        wait_for("the credentials on every node", lambda: counts() == {count})

    configs("--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=right],SCRAM-SHA-512=[password=right]")
    await_credentials(2)
    assert "SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096" in configs("--describe")
    cluster.create_topic("t", 3)

    logins = [java_login(cluster, each, "alice", password) for password in ("right", "wrong") for each in MECHANISMS]
    lines = run(*JAVA, *logins, timeout=400).stdout.splitlines()
    assert lines[:3] == ["ok"] * 3 and len(lines) == 6, lines
    assert all(line.startswith("SaslAuthenticationException") and WRONG in line for line in lines[3:]), lines
    for mechanism in MECHANISMS:
        franz = (FRANZ, cluster.bootstrap, cluster.authority.path, mechanism, "alice")
        run(*franz, "right", timeout=240)
        assert WRONG in run(*franz, "wrong", timeout=240, check=False).stderr

    configs("--alter", "--delete-config", "SCRAM-SHA-256,SCRAM-SHA-512")
    await_credentials(0)
    assert WRONG in run(*franz, "right", timeout=240, check=False).stderr


def over_mutual_tls(cluster: Cluster) -> None:
    cluster.create_topic("t", 3)
    keystore = ("ssl.keystore.type=PEM", f"ssl.keystore.location={cluster.authority.issue('java').keystore}")
    assert (
        run(*JAVA, java_properties(cluster, "java", "security.protocol=SSL", *keystore), timeout=400).stdout == "ok\n"
    )
    franz = cluster.authority.issue("franz")
    run(FRANZ, cluster.bootstrap, cluster.authority.path, "SSL", franz.certificate, franz.key, timeout=240)


SETTINGS: dict[str, object] = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3}
run_test(over_sasl_ssl, features=[Feature.TLS, Feature.SASL], settings=SETTINGS)
run_test(over_mutual_tls, features=[Feature.TLS], settings=SETTINGS)
