"""See test_host.sh."""

import fcntl
import json
import os
import resource
import signal
import socket
import subprocess

from harness import Cluster, run_test, wait_for


def sighup_stops_cleanly(cluster: Cluster) -> None:
    node = cluster[1]
    node.prefix = ["env", "--default-signal=HUP"]
    cluster.start()
    node.signal(signal.SIGHUP)
    assert node.wait_exit() == 0
    assert "stopped cleanly" in node.log_text()

    node.prefix = ["env", "--ignore-signal=HUP"]
    cluster.start()
    node.signal(signal.SIGHUP)
    cluster.create_topic("t")


def shards_follow_the_affinity(cluster: Cluster) -> None:
    node = cluster[1]
    node.prefix = ["taskset", "-c", str(min(os.sched_getaffinity(0)))]
    node.settings["num.network.threads"] = 0
    cluster.start()
    assert "log files on 1 data shard\n" in node.log_text()


def the_service_manager_is_told_when_the_node_serves(cluster: Cluster) -> None:
    node = cluster[1]
    for name in (str(cluster.work / "notify"), f"@{cluster.work}"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(name.replace("@", "\0"))
            manager.settimeout(60)
            node.environment["NOTIFY_SOCKET"] = name
            node.start(wait=False)
            assert manager.recv(200).startswith(b"STATUS=starting")
            assert b"READY=1" in manager.recv(200).split(b"\n")
            assert node.log.with_suffix(".out").read_text().startswith("ready ")
            node.stop()


def the_service_manager_does_not_wait_for_absent_peers(cluster: Cluster) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, socket.socket() as absent:
        manager.bind(str(cluster.work / "notify"))
        manager.settimeout(60)
        absent.bind(("127.0.0.1", 0))
        own = cluster[1].address
        peers = f"{own},127.0.0.1:{absent.getsockname()[1]}"
        notified = ["env", f"NOTIFY_SOCKET={cluster.work / 'notify'}", cluster.programs / "steled"]
        cluster.spawn([*notified, "--data", cluster.work / "first", "--listen", own, "--peers", peers, "--node", "1"])
        assert manager.recv(200).startswith(b"STATUS=starting")
        assert manager.recv(200) == b"READY=1"


def a_failed_lookup_is_no_invalid_setting(cluster: Cluster) -> None:
    """The resolver refuses a label of more than 63 bytes without a query."""
    command = [cluster.steled, "--check", "--data", cluster.work / "unused", "--peers", f"{'a' * 70}.invalid:1"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "cannot look up aaa" in done.stderr, done
    assert subprocess.run([*command, "--set", "nonsense=1"], capture_output=True, check=False).returncode == 2


def unread_standard_error(cluster: Cluster) -> None:
    reader, writer = os.pipe()
    os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)))
    command = [cluster.programs / "steled", "--data", cluster.work / "unread", "--listen", cluster[1].address]
    process = cluster.spawn(command, stdout=subprocess.DEVNULL, stderr=writer)
    cluster.stele("topic", "create", "t")
    process.terminate()
    assert process.wait(timeout=60) == 0
    os.close(reader)
    os.close(writer)


def no_room_to_preallocate(cluster: Cluster) -> None:
    node = cluster[1]
    node.prefix = ["env", "--ignore-signal=XFSZ"]
    cluster.start()
    node.limit(resource.RLIMIT_FSIZE, 64 << 20)
    created = cluster.stele("topic", "create", "p", "-c", "preallocate=true", check=False)
    assert created.returncode == 1 and "is waiting for disk space" in created.stderr, created
    assert f"cannot preallocate {node.data.resolve()}/p-0/00000000000000000000.log: File too large (EFBIG)" in node.log_text()


def changed_settings_are_logged(cluster: Cluster) -> None:
    cluster.start()
    cluster.create_topic("t")
    cluster.stele("config", "set", "--cluster", "num.partitions=2")
    cluster.stele("config", "set", "--topic", "t", "retention.ms=7d")
    lines = ("setting num.partitions of the cluster changed", "setting retention.ms of topic t changed")
    wait_for("both log lines", lambda: all(line in cluster[1].log_text() for line in lines))


def a_healthy_start_is_short(cluster: Cluster) -> None:
    node = cluster[1]
    cluster.start()
    cluster.create_topic("t", 20)
    node.stop()
    node.log.write_text("")
    node.start()
    wait_for("the node to be online", lambda: "this node, 1, is online" in node.log_text())
    text = node.log_text()
    assert f"INFO  data directory: {node.data}\n" in text and "fenced" not in text and text.count("\n") < 15, text


def the_log_as_json(cluster: Cluster) -> None:
    def entries() -> list[dict]:
        return [json.loads(line) for line in node.log.read_bytes().decode().split("\n")[:-1]]

    def logged(topic: str) -> set[str]:
        cluster.create_topic(topic)
        cluster.stele("produce", topic, stdin="x")
        return {entry["level"] for entry in entries() if entry["subject"] in (topic, f"{topic}-0")}

    node = cluster[1]
    node.settings |= {"log.retention.bytes": 0, "log.format": "json", "log.level": "warn"}
    cluster.start()
    assert logged("quiet") == set() and {entry["level"] for entry in entries()} == {"WARN"}
    cluster.stele("config", "set", "--cluster", "log.level=debug")
    assert "DEBUG" in logged("loud")
    cluster.stele("config", "set", "--node", 1, "log.level=info")
    assert "DEBUG" not in logged("usual")
    cluster.stele("consume", "usual", "-e", "--group", 'a"\n\x1b}ä')
    assert any(entry["event"] == "group_rebalanced" and 'a"\\x0a\\x1b}ä' in entry["message"] for entry in entries())
    cluster.stele("config", "unset", "--node", 1, "log.level")
    assert "DEBUG" in logged("loud-again")
    assert {tuple(entry) for entry in entries()} == {("time", "level", "event", "subject", "message")}

    refused = subprocess.run([cluster.steled, "--set", b"\xff\n=1", "--set", "log.format=json"], capture_output=True, check=False)
    assert refused.returncode == 2 and json.loads(refused.stderr)["level"] == "ERROR", refused


def client_errors_name_the_errno(cluster: Cluster) -> None:
    failed = cluster.stele("topic", "list", "-X", "request.timeout.ms=1000", check=False)
    assert "no connection could be made: Connection refused" in failed.stderr.splitlines()[-1], failed


run_test(
    sighup_stops_cleanly,
    shards_follow_the_affinity,
    the_service_manager_does_not_wait_for_absent_peers,
    the_service_manager_is_told_when_the_node_serves,
    a_failed_lookup_is_no_invalid_setting,
    unread_standard_error,
    no_room_to_preallocate,
    changed_settings_are_logged,
    a_healthy_start_is_short,
    the_log_as_json,
    client_errors_name_the_errno,
    size=1,
    start=False,
)
