"""The cases of test_large_machine.sh."""

import contextlib
import json
import struct
from pathlib import Path
from subprocess import DEVNULL

from harness import Cluster, Failure, Node, run_test, wait_for, wire

LIMIT = 12


def greet(node: Node) -> wire.Connection:
    connection = wire.Connection(node.address, "test", {})
    connection.call(wire.API_VERSIONS, 0, b"")
    return connection


def fill(node: Node) -> list[wire.Connection]:
    held = [wait_for(f"room on {node}", lambda: greet(node)) for _ in range(LIMIT)]
    with contextlib.suppress(Failure):
        held.append(greet(node))
    assert len(held) == LIMIT
    return held


def limits_keep_out_only_clients(cluster: Cluster) -> None:
    """The other nodes alone have more connections than either limit allows."""
    cluster[1].settings["max.connections"] = cluster[2].settings["max.connections.per.ip"] = LIMIT
    cluster.start()
    cluster.create_topic("t", 24)
    cluster[3].stop()
    held = fill(cluster[1]) + fill(cluster[2])
    cluster[3].start()
    wait_for("node 3 in every ISR", lambda: cluster[3].get("/readyz/isr")[0] == 200)
    report = json.loads(cluster.stele("doctor", "-o", "json", via=cluster[1].address, check=False).stdout)
    rules = {finding["rule"] for finding in report["findings"]}
    assert "connections" in rules and "refuses_clients" not in rules, report
    assert "connections_per_ip" in rules, report
    for connection in held:
        connection.call(wire.API_VERSIONS, 0, b"")

    def change(node: Node, *words: object) -> None:
        cluster.stele("config", "set", *words, via=node.address)

    def blames_an_address() -> bool:
        return "connections_per_ip" in cluster.stele("doctor", via=cluster[3].address, check=False).stdout

    change(cluster[1], "--node", 2, "max.connections.per.ip=100", f"max.connections.per.ip.overrides=127.0.0.1:{LIMIT}")
    wait_for("a finding for the override", blames_an_address)
    change(cluster[2], "--node", "max.connections.per.ip.overrides=[fd00:1::1]:100,127.0.0.9:0")
    change(cluster[1], "--cluster", "max.connections=100")
    wait_for("room on both nodes", lambda: [greet(cluster[1]), greet(cluster[2])])
    assert not blames_an_address()


def an_excluded_address_gets_no_reserve(cluster: Cluster) -> None:
    cluster[1].settings |= {"max.connections.per.ip": 0, "max.connections.per.ip.overrides": "127.0.0.2:1"}
    cluster[1].start()
    doctor = cluster.spawn([cluster[1].program.with_name("stele"), "-b", cluster[1].address, "doctor"], stdout=DEVNULL)
    wait_for("a refusal", lambda: cluster[1].metric("stele_connections_over_max_per_ip_total"))
    doctor.kill()
    assert cluster[1].metric('stele_requests_total{api="hello"}') == 0


def budgets_do_not_shrink_with_shards(cluster: Cluster) -> None:
    """The memory for measuring lag has room for about 50 such groups, and a 64th of it for none."""
    partitions, groups = 150, 60
    cluster[1].settings |= {"num.network.threads": 64, "memory.limit": "24MiB", "group.lag.interval.ms": 100}
    cluster[1].settings |= {"offsets.topic.num.partitions": 4}
    cluster.start()
    cluster.create_topic("t", partitions)
    connection = greet(cluster[1])
    connection.call(wire.FIND_COORDINATOR, 0, wire.string("g"))
    offsets = wire.array([wire.string("t") + wire.array(struct.pack(">iqh", at, 0, 0) for at in range(partitions))])
    for number in range(groups):
        commit = wire.string(f"g{number}") + struct.pack(">ihq", -1, 0, -1) + offsets
        wait_for("a commit", lambda commit=commit: connection.call(wire.OFFSET_COMMIT, 2, commit)[-2:] == bytes(2))
    cluster.stele("produce", "t", stdin="x\n")

    def lags() -> list[str]:
        lines = cluster[1].get("/metrics")[1].splitlines()
        return [line.split()[1] for line in lines if line.startswith("stele_group_lag_records")]

    wait_for("every group's lag", lambda: lags() == ["1"] * groups)
    cluster[1].kill()
    cluster[1].settings["num.network.threads"] = 1
    cluster.start()
    wait_for("every group's lag from one shard, in slices", lambda: lags() == ["1"] * groups)


def freed_memory_goes_back(cluster: Cluster) -> None:
    """Connections that stay are allocated between the frames, so the end of the heap never becomes free."""
    node = cluster[1]
    cluster.start()

    def resident_mib() -> int:
        return int(Path(f"/proc/{node.pid}/status").read_text().split("RssAnon:")[1].split()[0]) >> 10

    before, senders, idle = resident_mib(), [], []
    for _ in range(400):
        senders.append(greet(node))
        senders[-1].socket.sendall(senders[-1].frame(wire.PRODUCE, 3, bytes(100000))[:-1])
        idle.append(greet(node))
    wait_for("the frames", lambda: resident_mib() > before + 35)
    for connection in senders:
        connection.close()
    wait_for("the memory to go back", lambda: resident_mib() < before + 20)


run_test(limits_keep_out_only_clients, settings={"num.network.threads": 16}, start=False)
run_test(an_excluded_address_gets_no_reserve, budgets_do_not_shrink_with_shards, size=1, start=False)
run_test(freed_memory_goes_back, size=1, settings={"num.network.threads": 1, "memory.limit": 0}, start=False)
