"""Runs the commands of docs/operations.md as they are written, but with the test cluster's addresses."""

import os
import re
import signal
from collections.abc import Iterator
from contextlib import contextmanager

from harness import Cluster, Feature, Node, run_test, wait_for
from harness.common import ROOT, run
from harness.release import RELEASE_0_3, build_steled

PROCEDURES = {
    section.split("\n")[0]: [re.sub(r"\s+#.*", "", line) for block in blocks for line in block.splitlines()]
    for section in (ROOT / "docs/operations.md").read_text().split("\n### ")
    if (blocks := re.findall(r"<!-- procedure -->\n```sh\n(.*?)```", section, re.DOTALL))
}
RECORDS = [f"{n:01000}" for n in range(1000)]


class Procedure:
    """The commands under one heading. Each call takes the next, and checks that it is the expected kind."""

    def __init__(self, cluster: Cluster, lines: list[str]) -> None:
        self.cluster = cluster
        self.lines = list(lines)

    def _shell(self, start: str, node: Node | None) -> list[str]:
        line = self.lines.pop(0)
        assert line.startswith(start), f"the page has `{line}` where the test expects `{start}`"
        if node is not None:  # A command for node 1 stands for that of any node.
            line = re.sub(r"(node|--node |127.0.0.1:785)1\b", rf"\g<1>{node.id}", line)
        line = re.sub(r"127.0.0.1:78[56](\d)", lambda port: self.cluster[int(port[1])].address, line)
        variables = {
            "PATH": f"{self.cluster.programs}:{os.environ['PATH']}",
            "PEERS": ",".join(self.cluster[k].address for k in (1, 2, 3)),
            "STELE_BOOTSTRAP": self.cluster.bootstrap,
            "PID": node.pid if node is not None and node.is_running() else "none",
        }
        words = [f"{name}={value}" for name, value in variables.items()]
        return ["env", "-C", str(self.cluster.work), *words, "bash", "-c", "exec " + line.removesuffix("&")]

    def run(self, start: str, node: Node | None = None, code: int = 0, stdin: str = "") -> str:
        done = run(*self._shell(start, node), stdin=stdin, check=False, timeout=120)
        assert done.returncode == code, done
        return done.stdout

    def until_silent(self, start: str) -> None:
        command = self._shell(start, None)
        wait_for(f"`{start}` to print nothing", lambda: not run(*command).stdout)

    def start(self, node: Node, wait: bool = True) -> None:
        node.prefix = self._shell("steled --node ", node)  # bash ignores the harness's own command after it
        node.start(wait)
        node.prefix = []

    def stop(self, node: Node) -> None:
        self.run("kill $PID", node)
        assert node.wait_exit() == 0


tested: set[str] = set()


@contextmanager
def procedure(cluster: Cluster, heading: str) -> Iterator[Procedure]:
    steps = Procedure(cluster, PROCEDURES[heading])
    yield steps
    assert not steps.lines, f"not run: {steps.lines}"
    tested.add(heading)


def begin(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.data = node.data.parent  # the page's node1, node2 and node3
    cluster.start()
    cluster.create_topic("orders", partitions=3)
    cluster.stele("produce", "orders", stdin="\n".join(RECORDS))


def check_whole(cluster: Cluster) -> None:
    cluster.wait_healthy()
    wait_for("a quiet doctor", lambda: cluster.stele("doctor"))
    assert sorted(cluster.stele("consume", "orders", "--to", "end").stdout.split()) == RECORDS


def voters(cluster: Cluster) -> list[int]:
    return sorted(row["node"] for row in cluster.json("quorum", "status")["members"] if row["role"] != "observer")


def doctor_says(cluster: Cluster, rule: str) -> None:
    wait_for(rule, lambda: f"[{rule}]" in cluster.stele("doctor", check=False).stdout)


def restart_add_and_remove(cluster: Cluster) -> None:
    begin(cluster)
    check_whole(cluster)
    with procedure(cluster, "Diagnosing a cluster") as steps:
        assert steps.run("stele doctor").startswith("No problems found")
    with procedure(cluster, "Restarting a node") as steps:
        steps.stop(cluster[3])
        steps.start(cluster[3])
        steps.until_silent("stele topic describe --unhealthy")
    with procedure(cluster, "Moving a node to another address") as steps:
        steps.stop(cluster[3])
        cluster.move(cluster[3])
        steps.start(cluster[3])
        steps.run("stele quorum status")
    cluster.wait_healthy()
    assert cluster[3].address in cluster.stele("quorum", "status").stdout
    with procedure(cluster, "Adding a node") as steps:
        steps.start(cluster.add_node())
        steps.run("stele quorum add")
    assert voters(cluster) == [1, 2, 3, 4]
    cluster.wait_healthy()
    with procedure(cluster, "Rebalancing a cluster") as steps:
        assert "orders" in steps.run("stele cluster rebalance --dry-run")
        steps.run("stele cluster rebalance")
    assert any(4 in row["replicas"] for row in cluster.partitions().values())
    with procedure(cluster, "Removing a node") as steps:
        steps.run("stele node decommission")
        steps.stop(cluster[3])
        cluster.nodes.remove(cluster[3])
        wait_for("the fencing", lambda: "fenced" in cluster.stele("cluster", "status").stdout)
        steps.run("stele node decommission")
    assert voters(cluster) == [1, 2, 4]
    check_whole(cluster)


def replace_disk_then_node(cluster: Cluster) -> None:
    begin(cluster)
    cluster[3].kill()
    cluster[3].wipe()
    with procedure(cluster, "Replacing a node's disk") as steps:
        steps.start(cluster[3])
        doctor_says(cluster, "quorum.not_readmitted")
        steps.run("stele quorum readmit")
    check_whole(cluster)

    cluster[3].kill()
    doctor_says(cluster, "isr.under_replicated")
    with procedure(cluster, "Replacing a node") as steps:
        steps.start(cluster.add_node())
        wait_for("node 4 to be unfenced", lambda: cluster.json("cluster", "status")["nodes"][3]["state"] == "well")
        steps.run("stele quorum add")
        steps.run("stele node decommission")
    cluster.nodes.remove(cluster[3])
    assert voters(cluster) == [1, 2, 4]
    check_whole(cluster)


def lost_quorum_then_backup(cluster: Cluster) -> None:
    begin(cluster)
    cluster[2].kill()
    cluster[3].kill()
    wait_for("the loss", lambda: cluster[1].get("/readyz")[0] == 503)
    with procedure(cluster, "Restoring a lost quorum") as steps:
        report = steps.run("stele doctor", code=7)
        assert "[quorum.lost]" in report and cluster[2].address in report, report
        assert cluster[2].address in steps.run("stele -b")
        steps.start(cluster[2])
        steps.run("stele quorum status")
    cluster.start()
    check_whole(cluster)

    cluster.stele("config", "set", "--cluster", "offsets.topic.num.partitions=1")
    cluster.stele("group", "reset-offsets", "billing", "orders/0", "--create", "--to", "latest")
    offsets = cluster.json("group", "describe", "billing")["groups"][0]["partitions"]
    stop_all(cluster)
    for node in cluster.nodes:
        with procedure(cluster, "Archiving a stopped cluster") as steps:
            steps.run("stele dump --verify", node)
            steps.run("tar", node)
    cluster.start()
    cluster.stele("topic", "delete", "orders")
    stop_all(cluster)
    restores = {node: Procedure(cluster, PROCEDURES["Restoring an archive"]) for node in cluster.nodes}
    for node, steps in restores.items():
        steps.run("mv", node)
        steps.run("tar", node)
    for node, steps in restores.items():
        steps.start(node, wait=False)
        assert not steps.lines
    tested.add("Restoring an archive")
    check_whole(cluster)
    restored = cluster.json("group", "describe", "billing")["groups"][0]["partitions"]
    assert [row["offset"] for row in restored] == [row["offset"] for row in offsets]
    cluster.stele("produce", "orders", stdin="after the restore")


def add_two_voters(steps: Procedure) -> None:
    steps.start(steps.cluster[2])
    steps.start(steps.cluster[3])
    steps.cluster.wait_healthy()
    steps.run("stele quorum add 2")
    steps.run("stele quorum add 3")
    steps.run("stele cluster rebalance")
    check_whole(steps.cluster)
    assert voters(steps.cluster) == [1, 2, 3]
    replicas = {key: len(row["replicas"]) for key, row in steps.cluster.partitions().items()}
    assert set(replicas.values()) == {3} and ("__consumer_offsets", 0) in replicas, replicas


def grow_then_recover(cluster: Cluster) -> None:
    def committed() -> list[int]:
        return [row["offset"] for row in cluster.json("group", "describe", "billing")["groups"][0]["partitions"]]

    for node in cluster.nodes:
        node.data = node.data.parent
    cluster[1].peers = lambda: ""
    cluster[1].start()
    cluster.stele("topic", "create", "orders", "-p", 3)
    cluster.stele("produce", "orders", stdin="\n".join(RECORDS))
    cluster.stele("config", "set", "--cluster", "offsets.topic.num.partitions=2")
    cluster.stele("group", "reset-offsets", "billing", "orders", "--create", "--to", "latest")
    with procedure(cluster, "Growing a single node into a cluster") as steps:
        steps.stop(cluster[1])
        steps.start(cluster[1])
        add_two_voters(steps)

    for node in cluster.others(cluster[1]):
        node.kill()
    for node in cluster.others(cluster[1]):
        node.wipe()
        node.data.mkdir()
        node.start(wait=False)
    wait_for("the doctor's advice", lambda: "stele quorum recover" in cluster.stele("doctor", check=False).stdout)
    for node in cluster.others(cluster[1]):
        node.kill()
    with procedure(cluster, "Recovering from one survivor") as steps:
        steps.stop(cluster[1])
        assert "is lost" in steps.run("stele quorum recover", stdin="recover\n")
        steps.start(cluster[1])
        assert sorted(cluster.stele("consume", "orders", "--to", "end").stdout.split()) == RECORDS
        steps.run("mv node2")
        steps.run("mv node3")
        add_two_voters(steps)
    cluster[1].kill()
    assert sum(wait_for("the committed offsets", committed)) == len(RECORDS)


def stop_all(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.signal(signal.SIGTERM)
    for node in cluster.nodes:
        assert node.wait_exit() == 0


def upgrade(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.program = build_steled(RELEASE_0_3)
    begin(cluster)
    for node in cluster.nodes:
        report = cluster.json("doctor")
        assert any(f"node {node.id}, which runs release 0.3" in row["reason"] for row in report["not_checked"]), report
        node.stop()
        node.program = cluster.programs / "steled"
        cluster.start()
    with procedure(cluster, "Upgrading a cluster") as steps:
        assert " 0.3." not in steps.run("stele cluster status")
        steps.run("stele cluster level")
    assert cluster.json("cluster", "status")["level"] == 9
    check_whole(cluster)


def full_disk(cluster: Cluster) -> None:
    cluster.create_topic("orders")
    cluster.stele("produce", "orders", stdin="\n".join(RECORDS * 24))
    leader = cluster.leader("orders")
    leader.volume.fill(leave_bytes=4 << 20)
    doctor_says(cluster, "disks.full")
    with procedure(cluster, "Freeing a full disk") as steps:
        assert "largest topic there is orders" in " ".join(steps.run("stele doctor", code=7).split())
        steps.run("stele topic trim")
    wait_for("free space", lambda: "[disks.full]" not in cluster.stele("doctor", check=False).stdout)
    cluster.stele("produce", "orders", stdin="there is room again")


QUICK_STOP = {"controlled.shutdown.max.wait.ms": 2000}
SMALL_RESERVE = {"log.dir.reserve.bytes": 8 << 20}
run_test(restart_add_and_remove, replace_disk_then_node, lost_quorum_then_backup, start=False, settings=QUICK_STOP)
run_test(grow_then_recover, start=False, settings=QUICK_STOP)
run_test(upgrade, start=False)
run_test(full_disk, features=[Feature.VOLUMES], settings=SMALL_RESERVE)
assert tested == set(PROCEDURES), f"no test runs {set(PROCEDURES) - tested}"
