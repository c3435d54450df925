import json
import shutil

from harness import run_test
from harness.common import run


def start_with(node, *directories, wait=True):
    node.settings["log.dirs"] = ",".join(map(str, directories))
    node.start(wait=wait)


def move(cluster, node, directory):
    cluster.stele("partition", "move", "--node", node.id, "--wait", *(f"t/{at}={directory}" for at in range(2)))


def records(cluster):
    return sorted(cluster.stele("consume", "t", "--to", "end").stdout.split())


def a_directory_is_left_out_once(cluster):
    node, first, second = cluster[1], cluster[1].data, cluster.work / "second"
    start_with(node, first, second)
    cluster.create_topic("t", 2)
    for at in range(2):
        cluster.stele("produce", "t", "-p", at, stdin=f"old{at}\n")
    move(cluster, node, second)
    node.stop()

    start_with(node, first)
    cluster.stele("produce", "t", "-p", 1, "--acks=1", stdin="new\n")
    finding = json.loads(cluster.stele("doctor", "-o", "json", check=False).stdout)["findings"][0]
    assert (finding["rule"], finding["subject_count"]) == ("files_missing", 2), finding
    node.stop()

    start_with(node, first, second, wait=False)
    assert node.wait_exit() != 0
    assert f"move the copy in {first} out of log.dirs: it has no records" in node.log_text()
    assert f"the copy in {first} has only the records from offset 1 on" in node.log_text()
    run(cluster.programs / "stele", "log", "salvage", first / "t-1", second / "t-1", "--to", cluster.work / "merged")
    for path in first / "t-0", first / "t-1", second / "t-1":
        shutil.rmtree(path)
    (cluster.work / "merged").rename(first / "t-1")
    node.start()
    assert records(cluster) == ["new", "old0", "old1"]


def the_first_directory_is_retired(cluster):
    node, second, new = cluster[1], cluster.work / "second", cluster.work / "new"
    node.settings["log.dirs"] = f"{node.data},{second}"
    cluster.start()
    cluster.create_topic("t", 2)
    cluster.stele("produce", "t", stdin="a\n")
    move(cluster, node, second)
    node.stop()
    run("cp", "-a", node.data, new)
    shutil.rmtree(node.data)
    start_with(node, new, second)
    cluster.wait_healthy()
    assert records(cluster) == ["a"] and "incomplete" not in node.log_text()
    assert "not_readmitted" not in cluster.stele("doctor", check=False).stdout


run_test(a_directory_is_left_out_once, size=1, start=False)
run_test(the_first_directory_is_retired, start=False)
