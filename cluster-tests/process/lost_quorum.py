"""Every place that reports a lost quorum."""

import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import wire
from harness import Cluster, Node, run_test, wait_for

LOST = "has found no leader of the metadata quorum"
BACK = "the metadata quorum is available again"


def reports(node: Node, missing: str) -> bool:
    status, body = node.get("/readyz")
    return status == 503 and LOST in body and f"voters {missing} do not respond" in body


def check_commands(cluster: Cluster, survivor: Node, missing: str) -> None:
    stale = [("topic", "list"), ("config", "describe", "--topic", "t"), ("cluster", "status", "--local")]
    failing = [("topic", "create", "u"), ("quorum", "status"), ("config", "set", "--topic", "t", "segment.ms=9999999")]
    with ThreadPoolExecutor(len(stale + failing)) as pool:  # those that fail wait for their timeout
        runs = pool.map(lambda words: cluster.stele(*words, via=survivor.address, check=False), stale + failing)
    for words, done in zip(stale + failing, runs):
        assert (done.returncode == 0) == (words in stale), done
        assert done.stderr.count(LOST) == 1 and f"voters {missing} do not respond" in done.stderr, done
        assert "is steled running" not in done.stderr and LOST not in done.stdout, done


def dead_and_frozen_voters(cluster: Cluster) -> None:
    cluster.create_topic("t")
    survivor = cluster.controller()
    dead, frozen = cluster.others(survivor)
    missing = f"{dead.id}, {frozen.id}"
    observer = cluster.add_node()
    observer.start()
    assert survivor.get("/readyz")[0] == 200 and "\nstele_quorum_lost 0\n" in survivor.get("/metrics")[1]
    assert cluster.stele("topic", "list").stderr == ""

    dead.kill()
    frozen.pause()
    with ThreadPoolExecutor(1) as pool:  # this command connects before the loss is known
        early = pool.submit(cluster.stele, "topic", "create", "early", via=survivor.address, check=False)
        for node in (survivor, observer):
            wait_for(f"/readyz of {node}", lambda node=node: reports(node, missing))
            metrics = node.get("/metrics")[1]
            assert "\nstele_quorum_lost 1\n" in metrics and "\nstele_quorum_missing_voters 2\n" in metrics
            assert node.get("/healthz")[0] == 200
        check_commands(cluster, survivor, missing)
    assert early.result().returncode != 0 and LOST in early.result().stderr, early.result()
    assert "is steled running" not in early.result().stderr, early.result()

    frozen.resume()
    for node in (survivor, observer):
        wait_for(f"{node} to be ready", lambda node=node: node.get("/readyz")[0] == 200)
        wait_for(f"the log line of {node}", lambda node=node: BACK in node.log_text())
        assert "\nstele_quorum_lost 0\n" in node.get("/metrics")[1]
    assert cluster.stele("topic", "list", via=survivor.address).stderr == ""


def restart_without_a_quorum(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.kill()
    cluster[1].start(wait=False)
    wait_for("/readyz", lambda: reports(cluster[1], "2, 3"))
    process = cluster.spawn(cluster.command("topic", "list"), stderr=(cluster.work / "errors").open("w"))
    wait_for("the warning", lambda: "voters 2, 3 do not respond" in (cluster.work / "errors").read_text())
    process.kill()

    report = cluster.stele("doctor", via=cluster[1].address, check=False)
    assert report.returncode == 7 and "[quorum.lost]" in report.stdout and cluster[3].address in report.stdout, report


def a_waiting_node_answers_a_fetch_of_the_metadata_log(cluster: Cluster) -> None:
    node = cluster[1]
    node.start(wait=False)
    wait_for("the start", lambda: "waits for its peers" in node.log_text())
    as_admin = wire.frame(wire.HELLO, 1, 105, wire.number(3, 2))
    partition = wire.text(1, bytes(15) + b"\1") + wire.number(4, 1000)
    fetch = wire.frame(1, 2, 101, wire.number(4, 1000) + wire.text(6, partition))
    host, port = node.address.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=60) as connection, connection.makefile("rb") as reader:
        for request in as_admin, fetch:
            connection.sendall(request)
            assert reader.read(int.from_bytes(reader.read(4), "big")), "the node closed the connection"
    node.stop()


def a_first_start_names_the_missing_peer(cluster: Cluster) -> None:
    waiting = "this node is waiting for node 3, because"
    for node in (cluster[1], cluster[2]):
        node.start(wait=False)
    for node in (cluster[1], cluster[2]):
        wait_for(f"/readyz of {node}", lambda node=node: waiting in node.get("/readyz")[1])
    report = " ".join(cluster.stele("doctor", via=f"{cluster[1].address},{cluster[2].address}", check=False).stdout.split())
    assert waiting in report and "2 nodes of a cluster that has not formed" in report, report
    assert "cluster not formed yet: node 1 waits" in cluster[1].log_text()

    wrong_port = cluster.command("topic", "list", "-X", "request.timeout.ms=3600000", via=cluster[1].http_address)
    command = cluster.spawn(wrong_port, stderr=subprocess.PIPE, text=True)
    assert "this is an HTTP port" in command.stderr.readline()
    command.kill()

    cluster[3].start()
    new = cluster.add_node()
    new.start()
    assert "run stele quorum add" in new.log_text()

    # A readmission that comes too early waits for the node.
    voter = next(node for node in cluster.others(cluster.controller()) if node is not new)
    voter.kill()
    voter.wipe()
    early = cluster.spawn(cluster.command("quorum", "readmit", voter.id, "-X", "request.timeout.ms=60000"))
    voter.start()
    assert early.wait(90) == 0


run_test(dead_and_frozen_voters, restart_without_a_quorum)
run_test(a_waiting_node_answers_a_fetch_of_the_metadata_log, start=False)
run_test(a_first_start_names_the_missing_peer, start=False)
