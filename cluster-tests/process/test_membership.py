"""See test_membership.sh. The procedures that succeed are in operations.py."""

import json
import shutil
import subprocess
from pathlib import Path

from harness import Cluster, Node, run_test, wait_for
from harness.common import ROOT, run

RECORDS = [str(n) for n in range(1000)]


def fill(cluster: Cluster) -> None:
    cluster.create_topic("t", partitions=3)
    cluster.stele("produce", "t", stdin="\n".join(RECORDS))


def check_records(cluster: Cluster, *what: object) -> None:
    assert sorted(cluster.stele("consume", *what or ["t"], "--to", "end").stdout.split(), key=int) == RECORDS


def all_move(cluster: Cluster) -> None:
    fill(cluster)
    for node in cluster.nodes:
        node.kill()
        cluster.move(node)
    cluster.start()
    dead = cluster.controller()
    dead.kill()
    wait_for("a failover", lambda: all(row["leader"] not in (None, dead.id) for row in cluster.partitions().values()))
    check_records(cluster)


def copy_exits(cluster: Cluster) -> None:
    fill(cluster)
    copy = cluster.work / "copy"
    cluster[3].stop()
    shutil.copytree(cluster[3].data, copy)
    cluster.start()
    done = run(cluster.steled, "--node", 3, "--data", copy, "--listen", "127.0.0.1:0", check=False)
    assert done.returncode != 0, done
    cluster.wait_healthy()
    assert cluster[3].address in cluster.stele("quorum", "status").stdout
    check_records(cluster)


def join(cluster: Cluster) -> None:
    observer = cluster.add_node()
    observer.peers = lambda: cluster[2].address
    cluster.start()

    cluster[1].kill()
    cluster[1].wipe()
    cluster.move(cluster[1])
    log = cluster.work / "positional.log"
    command = [cluster.steled, "--data", cluster[1].data, "--listen", cluster[1].address, "--peers", cluster.bootstrap]
    with log.open("w") as stderr:
        positional = cluster.spawn(command, stderr=stderr)
    wait_for("the refusal of an id by position", lambda: "choose the id with --node" in log.read_text())
    positional.kill()
    positional.wait()

    cluster[1].peers = lambda: observer.address
    cluster.start()
    cluster.stele("quorum", "readmit", 1)

    cluster[2].kill()
    cluster[2].wipe()
    cluster[2].peers = lambda: ",".join(node.address for node in reversed(cluster.nodes))
    cluster.start()
    assert "this node's id" not in cluster[2].log_text()


def recover(cluster: Cluster, *arguments: object, stdin: str = "", code: int = 0) -> subprocess.CompletedProcess[str]:
    done = cluster.stele("quorum", "recover", *arguments, stdin=stdin, check=False)
    assert done.returncode == code, done
    return done


def files_of(node: Node) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in node.data.rglob("*") if path.is_file()}


def recovery(cluster: Cluster) -> None:
    fill(cluster)
    cluster.stele("topic", "create", "solo", "-p", 3, "-r", 1)
    cluster.wait_healthy()
    saved, gone = (next(p for p in range(3) if cluster.leader_id("solo", p) == node) for node in (2, 3))
    for partition in (saved, gone):
        cluster.stele("produce", "solo", "-p", partition, stdin="\n".join(RECORDS))
    survivor, data = cluster[1], cluster[1].data
    assert "stop its node first" in recover(cluster, data, "--yes", code=1).stderr
    survivor.stop()
    before = files_of(survivor)
    wait_for("a controller among the others", lambda: cluster.controller() is not survivor)
    assert "the quorum is not lost" in recover(cluster, data, "--yes", code=1).stderr
    for node in cluster.others(survivor):
        node.kill()

    assert "no meta.properties" in recover(cluster, cluster.work / "typo", code=3).stderr
    assert "does not belong to node 1" in recover(cluster, data, cluster[2].data, code=1).stderr
    declined = recover(cluster, data, stdin="yes\n", code=1)
    assert f"MISSING in solo: {min(saved, gone)},{max(saved, gone)}\n" in declined.stdout, declined
    assert "nothing was changed" in declined.stderr
    assert files_of(survivor) == before

    shutil.copytree(cluster[2].data / f"solo-{saved}", data / f"solo-{saved}")
    report = json.loads(recover(cluster, data, "--yes", "-o", "json").stdout)
    missing = {row["topic"]: row["missing_partitions"] for row in report["topics"]}
    assert missing == {"t": [], "solo": [gone]}, report
    assert report["cluster_id"] != report["old_cluster_id"]
    assert "Nothing was changed" in recover(cluster, data).stdout
    survivor.start()
    wait_for("every partition's leader", lambda: all(row["leader"] for row in cluster.partitions().values()))

    assert "already recovered" in recover(cluster, cluster[2].data, "--yes", code=1).stderr
    for node in cluster.others(survivor):
        node.start(wait=False)
    for node in cluster.others(survivor):
        assert node.wait_exit() == 3 and "replaced by stele quorum recover" in node.log_text()
    check_records(cluster)
    check_records(cluster, "solo", "-p", saved)
    cluster.stele("produce", "solo", "-p", gone, stdin="\n".join(RECORDS))
    check_records(cluster, "solo", "-p", gone)


def recovery_keeps_new_records_below_a_former_start(cluster: Cluster) -> None:
    cluster.stele("topic", "create", "t", "-p", 1, "-r", 2, "-c", "min.insync.replicas=1")
    survivor, first, last = cluster[1], cluster.add_node(), cluster.add_node()
    cluster.start()
    cluster.stele("partition", "reassign", "--wait", f"t/0={first.id},{last.id}")
    cluster.stele("produce", "t", stdin="\n".join(RECORDS[:100]))
    cluster.stele("topic", "trim", "t/0", "--before", 50)
    first.stop()
    last.stop()
    first.start()
    wait_for("an election that records the start", lambda: cluster.stele("partition", "elect", "--unclean", "t/0"))
    wait_for("the election on the survivor", lambda: leader_known_to(cluster, survivor) == first.id)
    for node in cluster.nodes:
        node.kill()
    recover(cluster, survivor.data, "--yes")
    cluster.nodes[:] = [survivor]
    cluster.start()
    cluster.stele("produce", "t", stdin="\n".join(RECORDS))
    new = cluster.add_node()
    cluster.start()
    cluster.stele("partition", "reassign", "--wait", f"t/0=1,{new.id}")
    check_records(cluster)


def leader_known_to(cluster: Cluster, node: Node) -> int:
    return cluster.json("topic", "describe", "t", via=node.address)["topics"][0]["partitions"][0]["leader"]


def a_refused_growth_exits_with_its_code(cluster: Cluster) -> None:
    command = [cluster.steled, "--node", 4, "--data", cluster.work / "single", "--listen", cluster.free_address()]
    single = cluster.spawn(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert single.stdout.readline().startswith(b"ready")
    single.terminate()
    single.wait()
    done = run(*command, "--peers", f"{command[-1]},{cluster[2].address}", check=False)
    assert done.returncode == 3, done


def an_election_among_many_nodes(cluster: Cluster) -> None:
    """The controller keeps connections to only 16 nodes."""
    voters = cluster.bootstrap
    for _ in range(16):
        node = cluster.add_node()
        node.peers = lambda: voters
        node.start()
    cluster.stele("topic", "create", "t", "-p", 1, "-r", 2, "-c", "min.insync.replicas=1")
    cluster.wait_healthy()
    cluster.stele("partition", "reassign", "--wait", "t/0=18,19")
    cluster.stele("produce", "t", stdin="\n".join(RECORDS))
    cluster[18].stop()
    cluster[19].stop()
    cluster[18].start()
    wait_for("the election", lambda: cluster.stele("partition", "elect", "--unclean", "t/0"))
    check_records(cluster)


def old_single_node_grows(cluster: Cluster) -> None:
    run("tar", "-C", cluster.work, "--zstd", "-xf", ROOT / "cluster-tests/golden/v0.1.tar.zst")
    single = cluster[1]
    single.data = cluster.work / "clean"
    single.start(wait=False)
    assert single.wait_exit() == 3 and "start it once without --peers" in single.log_text()
    single.peers = lambda: ""
    single.start()
    before = cluster.stele("consume", "codec-gzip", "--to", "end", "-o", "json").stdout
    single.stop()
    single.peers = lambda: cluster.bootstrap
    cluster.start()
    cluster.stele("partition", "reassign", "--wait", "codec-gzip/0=2,3")
    assert before and cluster.stele("consume", "codec-gzip", "--to", "end", "-o", "json").stdout == before


def a_list_with_ids_needs_the_feature_level(cluster: Cluster) -> None:
    run("tar", "-C", cluster.work, "--zstd", "-xf", ROOT / "cluster-tests/golden/v0.1.tar.zst")
    single, with_ids = cluster[1], f"1@{cluster[1].address},5@{cluster[2].address}"
    single.data = cluster.work / "clean"
    single.peers = lambda: ""
    single.start()
    cluster.stele("cluster", "level", 5)
    single.stop()
    single.peers = lambda: with_ids
    single.start(wait=False)
    assert single.wait_exit() == 3 and "stele cluster level 6" in single.log_text()
    single.peers = lambda: ""
    single.start()
    cluster.stele("cluster", "level", 6)
    single.kill()
    single.peers = lambda: with_ids
    single.start()
    assert cluster.stele("consume", "codec-gzip", "--to", "end").stdout


run_test(all_move, copy_exits, join, recovery)
run_test(recovery_keeps_new_records_below_a_former_start, a_refused_growth_exits_with_its_code)
run_test(an_election_among_many_nodes)
run_test(old_single_node_grows, a_list_with_ids_needs_the_feature_level, start=False)
