import json
import shutil
import subprocess

from harness import Cluster, run_test, wait_for

PIPES = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")


def replicas(cluster, topic):
    return cluster.partitions()[topic, 0]["replicas"]


def place(cluster, **nodes):
    cluster.stele("partition", "reassign", "--wait", *(f"{topic}/0={ids}" for topic, ids in nodes.items()))
    cluster.wait_healthy()


def start_slowly(cluster, *words):
    """The throttle holds the command at its first move, that of a/0, until `finish`."""
    process = cluster.spawn(cluster.command(*words, "--throttle", 1), **PIPES)
    wait_for("the first move", lambda: cluster.partitions()["a", 0]["adding"])
    return process


def finish(cluster, process):
    cluster.stele("config", "unset", "--cluster", *RATES)
    out, said = process.communicate(timeout=120)
    cluster.wait_healthy()
    return process.returncode, out, said


def await_prompt(process):
    said = ""
    while not said.endswith("to continue: "):
        character = process.stderr.read(1)
        assert character, said
        said += character


def recreate(cluster, topic):
    cluster.stele("topic", "delete", topic)
    cluster.stele("topic", "create", topic, "-r3")


def a_rebalance_skips_what_has_changed(cluster):
    process = start_slowly(cluster, "cluster", "rebalance", "--min-replicas", 2, "--batch", 1, "-o", "json")
    recreate(cluster, "b")
    cluster.stele("partition", "reassign", "--wait", "c/0=1,2,3")
    cluster.stele("topic", "delete", "d")
    code, out, said = finish(cluster, process)
    assert code == 1 and "skipped b/0: its topic was deleted and created again" in said, said
    assert [row["topic"] for row in json.loads(out)["skipped"]] == ["b", "c", "d"]
    assert [len(replicas(cluster, topic)) for topic in "abce"] == [2, 3, 3, 2]


def a_wait_ends_when_its_move_is_cancelled(cluster):
    place(cluster, a=1)
    process = start_slowly(cluster, "partition", "reassign", "--wait", "a/0=2")
    cluster.stele("partition", "reassign", "--cancel", "a/0")
    code, _, said = finish(cluster, process)
    assert code == 1 and "a/0 did not get the requested replicas" in said, said


def a_decommission_plans_again_or_stops(cluster):
    place(cluster, a=3, b=3, c=1, e=1)
    process = start_slowly(cluster, "node", "decommission", 3, "--batch", 1)
    cluster.stele("node", "uncordon", 3)
    code, _, said = finish(cluster, process)
    assert code == 1 and "uncordoned meanwhile" in said and replicas(cluster, "b") == [3], said

    place(cluster, a=3)
    process = start_slowly(cluster, "node", "decommission", 3, "--batch", 1)
    cluster.stele("partition", "reassign", "--wait", "b/0=1,2")
    code, _, said = finish(cluster, process)
    assert code == 0 and "planning again" in said and replicas(cluster, "b") == [1, 2], said


def racks_are_repaired(cluster):
    def findings():
        return [row["rule"] for row in json.loads(cluster.stele("doctor", "-o", "json", check=False).stdout)["findings"]]

    cluster.stele("node", "uncordon", 3)
    cluster.stele("quorum", "add", 3)
    wait_for("the finding", lambda: "single_rack" in findings())
    cluster.stele("cluster", "rebalance")
    wait_for("no finding", lambda: "single_rack" not in findings())
    assert 3 in replicas(cluster, "b")
    assert "into fewer racks, such as b/0" in cluster.stele("node", "decommission", 3, "--dry-run").stderr


def the_quorum_returns_during_the_prompt_of_a_recovery(cluster):
    for node in cluster.nodes:
        node.kill()
    process = cluster.spawn(cluster.command("quorum", "recover", cluster[1].data), **PIPES)
    await_prompt(process)
    for node in cluster.others(cluster[1]):
        node.start(wait=False)
    for node in cluster.others(cluster[1]):
        node.wait_ready()
    _, said = process.communicate("recover\n", timeout=120)
    assert process.returncode == 1 and "the quorum is not lost" in said, said


def changing_cluster(cluster):
    for node in cluster.nodes:
        node.settings["broker.rack"] = "y" if node.id == 3 else "x"
    cluster.start()
    for topic in "abcde":
        cluster.stele("topic", "create", topic, "-r1")
    cluster.stele("produce", "a", "-Xbatch.size=1000", stdin=f"{0:0900}\n" * 200)
    cluster.wait_healthy()
    a_rebalance_skips_what_has_changed(cluster)
    a_wait_ends_when_its_move_is_cancelled(cluster)
    a_decommission_plans_again_or_stops(cluster)
    racks_are_repaired(cluster)
    the_quorum_returns_during_the_prompt_of_a_recovery(cluster)


def diverge(cluster, source):
    """Restores the source from a backup that lacks the copy's last record."""

    def has_diverged():
        return "diverged" in cluster.stele("mirror", "status", "m", check=False).stdout

    node, backup = source[1], source.work / "backup"
    source.stele("produce", "old", stdin="kept\n")
    node.stop()
    shutil.copytree(node.data, backup)
    source.start()
    source.stele("produce", "old", stdin="lost\n")
    cluster.stele("mirror", "create", "m", "--from", source.bootstrap, "--topics", ".*")
    cluster.stele("consume", "old", "--from", 0, "-n", 2)
    node.stop()
    shutil.rmtree(node.data)
    backup.rename(node.data)
    source.start()
    wait_for("the divergence", has_diverged)


def a_topic_joins_a_mirror_during_the_prompt(cluster):
    with Cluster(cluster.programs, 1) as source:
        source.start()
        source.create_topic("old", 1)
        diverge(cluster, source)
        for verb in "truncate", "failover":
            process = cluster.spawn(cluster.command("mirror", verb, "m"), **PIPES)
            await_prompt(process)
            source.create_topic(verb)
            wait_for("the copy", lambda topic=verb: (topic, 0) in cluster.partitions())
            _, said = process.communicate(f"{verb}\n", timeout=120)
            assert process.returncode == 1 and f"topic {verb} was created or joined the mirror" in said, said
        assert cluster.stele("consume", "old", "--to", "end").stdout == "kept\nlost\n"


run_test(a_topic_joins_a_mirror_during_the_prompt, size=1, settings={"mirror.poll.interval.ms": 100})
run_test(changing_cluster, settings={"replica.fetch.max.bytes": 8192}, start=False)
