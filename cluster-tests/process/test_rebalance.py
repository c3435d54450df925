import re
import signal
import subprocess
from collections import Counter

from harness import run_test, wait_for

RECORDS = [f"{number:01000}" for number in range(2000)]


def assignment(cluster):
    return {name: row["replicas"] for name, row in cluster.partitions().items()}


def replica_counts(cluster):
    return Counter(node for replicas in assignment(cluster).values() for node in replicas)


def refused(cluster, status, text, *arguments):
    before = assignment(cluster)
    result = cluster.stele(*arguments, check=False)
    assert result.returncode == status and text in result.stderr, result
    assert assignment(cluster) == before


def throttles(cluster):
    settings = [row for of in ("--cluster", "--topic=t") for row in cluster.json("config", "describe", of)["settings"]]
    return {row["name"]: row["value"] for row in settings if "throttled" in row["name"] and row["value"]}


def check_records(cluster):
    cluster.wait_healthy()
    assert sorted(cluster.stele("consume", "t", "--to", "end").stdout.splitlines()) == sorted(RECORDS)


def start_a_slow_rebalance(cluster):
    """Returns the process, and the file that receives its standard error."""
    errors = cluster.work / "rebalance.errors"
    command = ["env", "--default-signal=HUP", *cluster.command("cluster", "rebalance", "--throttle", 1000)]
    with errors.open("w") as file:
        process = cluster.spawn(command, stdout=subprocess.DEVNULL, stderr=file)
    wait_for("a reassignment of t", lambda: any(cluster.partitions()["t", at]["adding"] for at in range(4)))
    return process, errors


def interrupt_a_throttled_rebalance(cluster, number, dying=None):
    process, errors = start_a_slow_rebalance(cluster)
    wait_for("the throttle", lambda: throttles(cluster).get("follower.replication.throttled.rate") == "1000")
    result = cluster.stele("node", "decommission", 1, check=False)
    assert result.returncode == 1 and "is being reassigned" in result.stderr, result
    if dying:
        dying.kill()
        wait_for("the warning", lambda: f"waits for node {dying.id}, which is not online" in errors.read_text())
        dying.start()
    process.send_signal(number)
    assert process.wait(timeout=60) == 1 and "run the command again" in errors.read_text(), errors.read_text()
    wait_for("no throttle", lambda: not throttles(cluster))
    cluster.wait_healthy()


def interrupt_without_a_controller(cluster):
    voters = list(cluster.nodes)
    cluster.add_node()
    cluster.start()
    process, errors = start_a_slow_rebalance(cluster)
    for node in voters[1:]:
        node.kill()
    process.send_signal(signal.SIGINT)
    assert process.wait(timeout=120) != 0
    assert "stele config unset --topic t leader.replication" in errors.read_text(), errors.read_text()


def remove_a_leftover_throttle(cluster):
    cluster.stele("config", "set", "--cluster", "follower.replication.throttled.rate=1")
    for topic in "t", "__consumer_offsets":
        cluster.stele("config", "set", "--topic", topic, "leader.replication.throttled.replicas=*")
    wait_for("the throttle", lambda: len(throttles(cluster)) == 2)
    wait_for("the finding", lambda: "unused_throttle" in cluster.stele("doctor", "-o", "json", check=False).stdout)
    result = cluster.stele("cluster", "rebalance", check=False)
    commands = [line.split()[1:] for line in result.stderr.splitlines() if line.startswith("  stele ")]
    assert result.returncode == 1 and len(commands) == 3, result
    for command in commands:
        cluster.stele(*command)
    wait_for("no throttle", lambda: not throttles(cluster))


def rebalance(cluster):
    before = assignment(cluster)
    plan = cluster.json("cluster", "rebalance", "--dry-run")
    assert [row["replicas_after"] for row in plan["nodes"]] == [6, 6, 6, 6] and assignment(cluster) == before
    remove_a_leftover_throttle(cluster)
    interrupt_a_throttled_rebalance(cluster, signal.SIGINT)
    interrupt_a_throttled_rebalance(cluster, signal.SIGHUP, dying=cluster[4])
    assert "reassigned" in cluster.stele("cluster", "rebalance", "--batch", 2).stderr
    check_records(cluster)
    assert replica_counts(cluster) == {1: 6, 2: 6, 3: 6, 4: 6} and not throttles(cluster)
    assert cluster.json("cluster", "rebalance")["moves"] == []


def rebalance_targets(cluster):
    """A decommission does not even out the preferred leaders, so the plan need not be empty after it."""
    return {node for move in cluster.json("cluster", "rebalance", "--dry-run")["moves"] for node in move["to"]}


def decommission_running(cluster, node):
    check = ("node", "check-drained", node.id)
    refused(cluster, 1, f"node {node.id} has 6 replicas", *check)
    assert cluster.json("node", "decommission", node.id)["unregistered"] is False
    assert cluster.json(*check) == {"nodes": [{"node": node.id}]}
    assert f"Node {node.id} is cordoned" in cluster.stele("cluster", "status").stdout
    assert node.id not in rebalance_targets(cluster)
    cluster.stele("node", "uncordon", node.id)
    assert node.id in rebalance_targets(cluster)
    refused(cluster, 1, f"node {node.id} is not cordoned", *check)
    cluster.stele("node", "cordon", node.id)
    cluster.stele("topic", "create", "late", "-p4", "-r1")
    assert node.id not in replica_counts(cluster)
    cluster.stele("topic", "delete", "late")
    node.stop()
    cluster.nodes.remove(node)
    assert node.id not in replica_counts(cluster)
    wait_for("the unregistration", lambda: cluster.json("node", "decommission", node.id)["unregistered"])
    refused(cluster, 3, f"there is no node {node.id}", "node", "decommission", node.id)


def decommission_dead(cluster, node):
    node.kill()
    cluster.nodes.remove(node)
    wait_for("the fencing", lambda: all(node.id not in row["isr"] for row in cluster.partitions().values()))
    refused(cluster, 1, f"node {node.id} is not online", "cluster", "rebalance")
    assert "is decommissioned" in cluster.stele("node", "decommission", node.id).stdout


def grow_and_shrink(cluster):
    cluster.create_topic("t", 4)
    for start in range(0, len(RECORDS), 100):  # small batches, so that one fetch does not copy a whole partition
        cluster.stele("produce", "t", "-p", start // 100 % 4, stdin="\n".join(RECORDS[start : start + 100]))
    cluster.stele("consume", "t", "--group", "g", "--from", "beginning", "--to", "end")
    cluster.wait_healthy()
    refused(cluster, 1, "add a node first", "node", "decommission", 3)
    refused(cluster, 1, "the cluster has 3", "cluster", "rebalance", "--min-replicas", 4)
    refused(cluster, 2, "not a node id", "node", "decommission", "x")

    cluster.add_node()
    cluster.start()
    rebalance(cluster)
    cluster.stele("quorum", "add", 4)
    decommission_running(cluster, cluster.controller())
    check_records(cluster)

    new = cluster.add_node()
    cluster.start()
    wait_for("a new voter", lambda: cluster.stele("quorum", "add", new.id))
    refused(cluster, 1, f"node {new.id} is a voter", "node", "check-drained", "--above", new.id - 1)
    assert cluster.json("node", "check-drained", "--above", new.id) == {"nodes": []}
    refused(cluster, 3, "there is no node 9", "node", "check-drained", 9)
    refused(cluster, 2, "either NODE or --above", "node", "check-drained")
    decommission_dead(cluster, cluster.nodes[0])
    check_records(cluster)
    assert replica_counts(cluster) == dict.fromkeys(cluster.node_ids(), 8)
    assert [row["node"] for row in cluster.json("cluster", "status")["nodes"]] == cluster.node_ids()
    assert cluster.stele("consume", "t", "--group", "g", "--from", "beginning", "--to", "end").stdout == ""
    interrupt_without_a_controller(cluster)


def changes_after_the_fencing(controller, node):
    """The partitions of t that the controller's log names, and whether with a new leader."""
    text = re.split(rf"node {node.id}, broker epoch \d+, is fenced: ", controller.log_text())[1:]
    lines = re.findall(rf"partitions?: (same )?leader.*ISR loses node {node.id}: t-([\d,]+)", "".join(text))
    return {int(number): not same for same, numbers in lines for number in numbers.split(",")}


def remove_two_dead_nodes(cluster):
    dead = [cluster.add_node(), cluster.add_node()]
    cluster.start()
    cluster.create_topic("t", 10)
    cluster.stele("produce", "t", stdin="\n".join(RECORDS))
    cluster.wait_healthy()
    refused(cluster, 3, "there is no node 9", "node", "decommission", 4, 9)
    refused(cluster, 1, "add a node first", "node", "decommission", 3, 4, 5)
    refused(cluster, 1, "without these nodes", "node", "decommission", 1, 2, 3)
    plan = cluster.json("node", "decommission", 4, 5, 4, "--dry-run")
    assert {node for move in plan["moves"] for node in move["to"]} == {1, 2, 3}

    changes = {number: row["leader"] == 4 for (_, number), row in cluster.partitions().items() if 4 in row["isr"]}
    for node in dead:
        node.kill()
        cluster.nodes.remove(node)
        wait_for("the log", lambda: any(changes_after_the_fencing(each, dead[0]) == changes for each in cluster.nodes))
    wait_for("the advice", lambda: 'node decommission 4 5"' in cluster.stele("doctor", "-ojson", check=False).stdout)
    assert cluster.json("node", "decommission", 4, 5)["unregistered"]
    check_records(cluster)
    assert replica_counts(cluster) == {1: 10, 2: 10, 3: 10}
    assert [row["node"] for row in cluster.json("cluster", "status")["nodes"]] == [1, 2, 3]


run_test(remove_two_dead_nodes)
run_test(grow_and_shrink, settings={"offsets.topic.num.partitions": 4, "replica.fetch.max.bytes": 65536})
