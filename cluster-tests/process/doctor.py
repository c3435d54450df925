"""stele doctor on real clusters."""

import json
import os
import resource
import socket
import subprocess
from contextlib import ExitStack
from typing import Any

from harness import Cluster, Feature, run_test, wait_for
from harness.common import run

ACLS: dict[str, object] = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin;User:node",
}


def examine(cluster: Cluster, via: str | None = None) -> dict[str, Any]:
    """The findings by "check.rule"."""
    done = cluster.stele("doctor", "-o", "json", via=via, check=False)
    report = json.loads(done.stdout)
    assert done.returncode == {"ok": 0, "warning": 6, "critical": 7}[report["status"]], done
    return {f"{row['check']}.{row['rule']}": row for row in report["findings"] if row["severity"] != "info"}


def expect(cluster: Cluster, *rules: str, via: str | None = None) -> dict[str, Any]:
    """Waits until the doctor finds exactly these problems."""
    found: dict[str, Any] = {}

    def matches() -> bool:
        found.clear()
        found.update(examine(cluster, via))
        return set(found) == set(rules)

    try:
        wait_for(f"the findings {rules}", matches)
    except Exception:
        print(json.dumps(found, indent=1))
        raise
    return found


def apply(cluster: Cluster, finding: Any) -> None:
    """Runs the preferred fix as a user would: in a shell."""
    fix = finding["fixes"][0]
    assert not fix["loses_data"], fix
    run("env", f"PATH={cluster.programs}:{os.environ['PATH']}", "bash", "-c", fix["command"])


def segments(cluster: Cluster, topic: str) -> int:
    return sum(1 for node in cluster.nodes for _ in node.data.glob(f"{topic}-*/*.log"))


def load(cluster: Cluster, topic: str, records: int) -> None:
    cluster.stele("bench", "produce", topic, "--records", records, "--size", 700, "--batch", 1, timeout=180)


def segment_incident(cluster: Cluster) -> None:
    """Three limits are too low, each set in another place."""
    pids = [node.pid for node in cluster.nodes]
    cluster.stele("config", "set", "--cluster", "log.index.size.max.bytes=48")
    cluster.create_topic("orders", settings={"segment.bytes": 1024})
    load(cluster, "orders", 700)
    cluster.wait_healthy()
    assert segments(cluster, "orders") >= 2000

    found = expect(cluster, "segments.short_roll_time", "segments.small_segment_size", "segments.low_index_limit")
    text = cluster.stele("doctor", check=False).stdout
    for setting in ("log.roll.ms=50 ", "segment.bytes=1024 ", "log.index.size.max.bytes=48 "):
        assert f"WARNING   {setting}is too low" in text, text
    for finding in found.values():
        assert f"$ {finding['fixes'][0]['command']}\n" in text, text
        apply(cluster, finding)
    expect(cluster)

    load(cluster, "orders", 100)  # the active segments still have their small indexes
    cluster.wait_healthy()
    before = segments(cluster, "orders")
    load(cluster, "orders", 700)
    cluster.wait_healthy()
    assert segments(cluster, "orders") == before
    assert [node.pid for node in cluster.nodes] == pids


def healthy_then_frozen(cluster: Cluster) -> None:
    cluster.create_topic("t", partitions=3)
    expect(cluster)
    assert cluster.stele("doctor").stdout == "No problems found: checked 3 of 3 nodes, 3 partitions and 0 groups.\n"

    frozen = cluster.controller()
    frozen.pause()
    found = expect(cluster, "quorum.no_margin", "nodes.down", "isr.under_replicated")
    assert found["nodes.down"]["node"] == frozen.id and "does not respond in time" in found["nodes.down"]["cause"]
    assert found["isr.under_replicated"]["subjects"] == ["t/0", "t/1", "t/2"]
    assert cluster.stele("doctor", "--timeout", 200, via=frozen.address, check=False).returncode == 5
    assert cluster.stele("doctor", via="no port", check=False).returncode == 2
    frozen.resume()
    expect(cluster)


def reserve_address(ports: ExitStack) -> str:
    """The address refuses connections until a node listens on it."""
    holder = ports.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{holder.getsockname()[1]}"


def wrong_advertised_address(cluster: Cluster) -> None:
    with ExitStack() as ports:
        wrong = reserve_address(ports)
        outside = {node.id: reserve_address(ports) for node in cluster.nodes}
        for node in cluster.nodes:
            node.settings["listeners"] = f"PLAINTEXT://{node.address},OUTSIDE://{outside[node.id]}"
        cluster[3].settings["advertised.listeners"] = f"OUTSIDE://{wrong}"
        cluster.start()
        expect(cluster)

        finding = expect(cluster, "addresses.unreachable", via=outside[1])["addresses.unreachable"]
        assert finding["node"] == 3 and finding["subjects"] == [wrong], finding
        everyone = ",".join(outside.values())
        finding = expect(cluster, "addresses.unreachable", via=everyone)["addresses.unreachable"]
        cluster[3].stop()
        cluster[3].settings["advertised.listeners"] = finding["fixes"][0]["command"].split("advertised.listeners=")[1]
        cluster.start()
        expect(cluster, via=everyone)


def clock_and_descriptors(cluster: Cluster) -> None:
    cluster[2].preload.shift_clock(-90)
    finding = expect(cluster, "clocks.skew")["clocks.skew"]
    assert finding["node"] == 2 and "behind" in finding["summary"], finding
    cluster[2].preload.shift_clock(0)

    def descriptors(suffix: str) -> int:
        return int(cluster[1].get("/metrics")[1].split(f"\nstele_client_descriptors{suffix} ")[1].split()[0])

    cluster[1].limit(resource.RLIMIT_NOFILE, 400)
    wait_for("the lower limit", lambda: descriptors("_limit") < 400)
    host, port = cluster[1].address.split(":")
    idle = [socket.create_connection((host, int(port))) for _ in range(descriptors("_limit") * 85 // 100)]
    finding = expect(cluster, "limits.descriptors")["limits.descriptors"]
    assert finding["fixes"][0]["command"].startswith(f"prlimit --pid {cluster[1].pid} "), finding
    apply(cluster, finding)
    expect(cluster)
    for connection in idle:
        connection.close()


def hung_disk(cluster: Cluster) -> None:
    """The node's only data shard blocks, while its control shard stays in the quorum."""
    cluster.create_topic("t")
    leader = cluster.leader("t")
    cluster.stele("produce", "t", stdin="first\n")
    producer = cluster.spawn(cluster.command("bench", "produce", "t", "-r", 20, "-s", 120, "--acks", 0))
    wait_for("the producer", lambda: cluster.partitions()["t", 0]["high_watermark"] > 1)
    leader.preload.hang_disk()

    def names_leader() -> bool:
        found = examine(cluster)
        assert "addresses.unreachable" not in found, found
        return any(found[rule]["node"] == leader.id for rule in {"nodes.stopped_responding", "nodes.down"} & set(found))

    wait_for("a finding that names the node", names_leader)
    leader.preload.heal_disk()
    producer.kill()


def lagging_group(cluster: Cluster) -> None:
    group = "-it's $(a) \x1b[31m"
    cluster.create_topic("t", settings={"retention.bytes": 100000})
    load(cluster, "t", 120)
    cluster.stele("group", "reset-offsets", "--create", "--to", 5, "--", group, "t")
    apply(cluster, expect(cluster, "groups.near_retention")["groups.near_retention"])
    expect(cluster)

    cluster.stele("topic", "trim", "t/0", "--before", 50)
    finding = expect(cluster, "groups.records_deleted")["groups.records_deleted"]
    assert "missed 45 records" in finding["summary"], finding
    assert "\x1b" not in cluster.stele("doctor", check=False).stdout
    apply(cluster, finding)
    expect(cluster)


def denied_files(cluster: Cluster) -> None:
    node, second = cluster[1], cluster.work / "second"
    if os.geteuid() == 0:
        node.prefix = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"]
    cluster.start()
    cluster.create_topic("t")
    cluster.stele("produce", "t", stdin="kept\n")
    node.settings["log.dirs"] = f"{node.data},{second}"
    segment = "00000000000000000000.log"
    for path, rule in (node.data / "t-0" / segment, "segments.offline"), (second / ".lock", "disks.offline"):
        node.stop()
        path.chmod(0)
        node.start()
        finding = wait_for(rule, lambda: examine(cluster).get(rule))  # noqa: B023
        owner = f"belongs to user {os.geteuid()} and has mode 0000"
        assert f"{path}, which {owner}" in finding["cause"], finding
        wait_for("the log's line", lambda: f"offline: {path} {owner}" in node.log_text())  # noqa: B023
        if rule == "segments.offline":
            explained = cluster.stele("log", "explain", "t", check=False).stderr
            assert f"{path}, which {owner}" in explained and "disk" not in explained, explained
        apply(cluster, finding)
        if rule == "segments.offline":
            node.stop()
            node.start()
            expect(cluster)  # nothing was lost
    node.stop()
    node.start()
    assert cluster.stele("consume", "t", "--to", "end").stdout == "kept\n"

    node.stop()
    (node.data / "__cluster_metadata-0" / segment).chmod(0)
    node.start(wait=False)
    assert node.wait_exit() == 3
    assert f"{segment} {owner}" in node.log_text().splitlines()[-1]
    assert "I/O error" not in node.log_text()


def expect_nothing(cluster: Cluster, *addresses: str) -> None:
    """Uses a topic, a group and a transaction, and runs the doctor at each address."""
    for node in cluster.nodes:
        node.settings |= {"offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2}
        node.start(wait=False)
    for node in cluster.nodes:
        node.wait_ready()
    via = addresses[0]
    wait_for("every node", lambda: len(cluster.json("cluster", "status", via=via)["nodes"]) == len(cluster.nodes))
    cluster.stele("topic", "create", "t", "-p", 3, via=via)
    cluster.stele("produce", "t", "--transactional-id", "writer", stdin="a\n", via=via)
    cluster.stele("group", "reset-offsets", "--create", "--to", "earliest", "reader", "t", via=via)
    for address in addresses:
        wait_for("no finding", lambda: cluster.json("doctor", via=address)["findings"] == [])  # noqa: B023


def one_node_with_two_disks(cluster: Cluster) -> None:
    cluster[1].peers = lambda: ""
    cluster[1].settings["log.dirs"] = f"{cluster[1].data},{cluster.work / 'second'}"
    expect_nothing(cluster, cluster.bootstrap)


def voters(cluster: Cluster) -> None:
    expect_nothing(cluster, cluster.bootstrap)


def racks_and_an_observer(cluster: Cluster) -> None:
    three = ",".join(node.address for node in cluster.nodes[:3])
    for node in cluster.nodes:
        node.peers = lambda: three
        node.settings["broker.rack"] = f"rack{node.id % 3}"
    expect_nothing(cluster, cluster[4].address)


def backup_in_a_bucket(cluster: Cluster) -> None:
    (cluster.work / "bucket").mkdir()
    for node in cluster.nodes:
        node.settings |= {"remote.storage.url": f"file://{cluster.work / 'bucket'}", "remote.backup.enable": "true"}
    expect_nothing(cluster, cluster.bootstrap)


def standby(cluster: Cluster) -> None:
    address = cluster.free_address()
    command = [cluster.programs / "steled", "--data", cluster.work / "primary", "--listen", address]
    primary = cluster.spawn(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert primary.stdout is not None and primary.stdout.readline().startswith(b"ready")
    cluster.stele("topic", "create", "orders", via=address)
    cluster.stele("produce", "orders", stdin="a\n", via=address)
    expect_nothing(cluster, cluster.bootstrap)
    cluster.stele("mirror", "create", "dr", "--from", address, "--topics", "orders", "--replicas", 3)
    wait_for("the copy", lambda: cluster.stele("consume", "orders", "--to", "end").stdout == "a\n")
    wait_for("no finding", lambda: cluster.json("doctor")["findings"] == [])


def use_kafka_roles(cluster: Cluster, *roles: str) -> list[str]:
    """Configures the nodes as Kafka's server.properties would. Returns the addresses of their controller listeners."""
    addresses = [cluster.free_address() for _ in roles]
    quorum = ",".join(f"{at + 1}@{addresses[at]}" for at, role in enumerate(roles) if "controller" in role)
    for node, role, address in zip(cluster.nodes, roles, addresses, strict=True):
        node.peers = lambda: ""
        node.settings |= {
            "process.roles": role,
            "controller.quorum.voters": quorum,
            "controller.listener.names": "CONTROLLER",
            "listeners": (f"PLAINTEXT://{node.address}," if "broker" in role else "") + f"CONTROLLER://{address}",
        }
    return addresses


def combined_roles(cluster: Cluster) -> None:
    inside = use_kafka_roles(cluster, *["broker,controller"] * 3)
    expect_nothing(cluster, cluster[1].address, inside[0])


def dedicated_controllers(cluster: Cluster) -> None:
    half = len(cluster.nodes) // 2
    inside = use_kafka_roles(cluster, *["controller"] * half, *["broker"] * half)
    expect_nothing(cluster, cluster.nodes[-1].address, inside[0])


run_test(one_node_with_two_disks, denied_files, size=1, start=False)
run_test(voters, size=2, start=False)
run_test(voters, size=5, start=False)
run_test(voters, features=[Feature.TLS, Feature.SASL], settings=ACLS, start=False)
run_test(racks_and_an_observer, size=4, start=False)
run_test(backup_in_a_bucket, standby, combined_roles, start=False)
run_test(dedicated_controllers, size=2, start=False)
run_test(dedicated_controllers, size=6, start=False)
run_test(segment_incident, settings={"log.roll.ms": 50})
run_test(healthy_then_frozen, settings={"broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500})
run_test(wrong_advertised_address, start=False)
run_test(clock_and_descriptors, hung_disk, features=[Feature.PRELOAD], settings={"num.network.threads": 1})
run_test(lagging_group, size=1, settings={"offsets.topic.num.partitions": 1})
