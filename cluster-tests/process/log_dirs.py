import json
import shutil

from harness import run_test, wait_for
from harness.common import run

SEGMENT_VALUES = [letter * 10000 for letter in "abcd"]  # each fills a segment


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

    start_with(node, first, second)
    cluster.stele("topic", "create", "other")
    cluster.stele("produce", "other", stdin="served\n")
    assert "segments.offline" in cluster.stele("doctor", check=False).stdout
    node.stop()
    assert f"move the copy in {first} out of log.dirs: it has no records" in node.log_text()
    assert f"the copy in {first} has only the records from offset 1 on" in node.log_text()
    run(cluster.programs / "stele", "log", "salvage", first / "t-1", second / "t-1", "--to", cluster.work / "merged")
    for path in first / "t-0", first / "t-1", second / "t-1":
        shutil.rmtree(path)
    (cluster.work / "merged").rename(first / "t-1")
    node.start()
    assert records(cluster) == ["new", "old0", "old1"]


def a_copy_by_hand_is_not_taken_for_the_newer_one(cluster):
    node, second = cluster[1], cluster.work / "second"
    cluster.start()
    cluster.create_topic("t", 1)
    cluster.stele("produce", "t", stdin="a\n")
    node.stop()
    start_with(node, node.data, second)
    node.stop()
    run("cp", "-r", node.data / "t-0", second)
    for _ in range(2):
        node.start()
        node.stop()
    assert node.log_text().count(f"move the copy in {second} out of log.dirs: it was not written last") == 2
    shutil.rmtree(second / "t-0")
    node.start()
    assert records(cluster) == ["a"]


def a_move_by_hand_keeps_records_deleted(cluster):
    node, second, third = cluster[1], cluster.work / "second", cluster.work / "third"
    cluster.start()
    cluster.create_topic("t", 1)
    cluster.stele("produce", "t", stdin="a\nb\n")
    cluster.stele("topic", "trim", "t/0", "--before", 1)
    node.stop()
    start_with(node, node.data, second, third)
    for source, target, listed in (node.data, second, [second, third]), (second, third, [third]):
        node.stop()
        (source / "t-0").rename(target / "t-0")
        start_with(node, node.data, *listed)
        assert records(cluster) == ["b"]


def a_move_finds_a_base_offset_in_a_gap(cluster):
    node, second = cluster[1], cluster.work / "second"
    node.settings["log.cleaner.backoff.ms"] = 50
    cluster.start()
    settings = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, "segment.bytes": 50000}
    cluster.create_topic("t", 1, settings=settings)
    for line in "a:1", "b:2", "c:old", "c:3", "d:" + "x" * 49900:
        cluster.stele("produce", "t", "-K", ":", "-X", "enable.idempotence=false", stdin=line + "\n")
    wait_for("compaction", lambda: "old" not in records(cluster))
    node.stop()
    with (node.data / "t-0" / f"{0:020}.log").open("r+b") as segment:
        second_batch = 12 + int.from_bytes(segment.read(12)[8:], "big")
        segment.seek(second_batch)
        segment.write((2).to_bytes(8, "big"))
    node.settings["log.cleaner.backoff.ms"] = 3600000
    start_with(node, node.data, second)
    assert "segments.corrupt" not in cluster.stele("doctor", check=False).stdout
    assert cluster.stele("partition", "move", "--node", node.id, "--wait", f"t/0={second}", check=False).returncode != 0
    assert not (second / "t-0").exists()
    assert "segments.corrupt" in cluster.stele("doctor", check=False).stdout


def a_salvage_that_leaves_records_out_says_so(cluster):
    node, stele = cluster[1], cluster.programs / "stele"
    early, late = cluster.work / "early", cluster.work / "late"
    cluster.create_topic("t", 1)
    cluster.stele("produce", "t", stdin="shared\n")
    node.stop()
    shutil.copytree(node.data, early)
    node.start()
    cluster.stele("produce", "t", stdin="acknowledged\n")
    node.stop()
    node.data.rename(late)
    early.rename(node.data)
    node.start()  # one more start, for a higher leader epoch
    cluster.leader("t")
    node.stop()
    node.start()
    cluster.stele("produce", "t", stdin="rival\n")
    node.stop()
    done = run(stele, "log", "salvage", late / "t-0", node.data / "t-0", "--dry-run", "-o", "json", check=False)
    report = json.loads(done.stdout)
    assert report["missing_offsets"] == 0 and len(report["left_out"]) == 1, report
    assert done.returncode == 6 and "stele dump --print-records" in done.stderr, done
    assert "acknowledged" in run(stele, "dump", "--print-records", *late.glob("t-0/*.log")).stdout


def a_salvage_ignores_the_manifest_of_an_earlier_topic(cluster):
    node, copy = cluster[1], cluster.work / "copy"
    cluster.create_topic("t", 1)
    cluster.stele("produce", "t", stdin="a\nb\n")
    cluster.stele("topic", "trim", "t/0", "--before", 2)
    node.stop()
    copy.mkdir()
    for path in node.data / "stele-manifest", *node.data.glob("*-offset-checkpoint"):
        shutil.copy(path, copy)
    node.start()
    cluster.stele("topic", "delete", "t")
    fill_segments(cluster)
    node.stop()
    directory = (node.data / "t-0").rename(copy / "t-0")
    intact = shutil.copytree(directory, cluster.work / "intact")
    done = run(cluster.programs / "stele", "log", "salvage", directory, "--to", node.data / "t-0", check=False)
    assert done.returncode == 6, done
    node.start()
    assert cluster.stele("consume", "t", "-p", 0, "--to", "end").stdout.split() == SEGMENT_VALUES
    assert "another topic id in the manifest" in warning_of_whole_salvage(cluster, "foreign_manifest", directory)
    (directory / "partition.metadata").unlink()
    assert "a lost tail" in warning_of_whole_salvage(cluster, "foreign_manifest", directory, intact)
    assert "add the partition.metadata" in warning_of_whole_salvage(cluster, "conflicting_ids", directory)


def start_with_segments(cluster, *directories):
    cluster[1].settings["log.retention.check.interval.ms"] = "100"
    start_with(cluster[1], cluster[1].data, *directories)
    fill_segments(cluster)


def fill_segments(cluster):
    cluster.stele("topic", "create", "t", "-p", 2, "-c", "segment.bytes=16384")
    for at in range(2):
        for value in SEGMENT_VALUES:
            cluster.stele("produce", "t", "-p", at, "--compression", "none", stdin=value + "\n")


def state_after_trim(cluster, directory):
    cluster.stele("topic", "trim", directory.name.replace("-", "/"), "--before", 2)
    wait_for("the deletion of two segments", lambda: len(list(directory.glob("*.log"))) == 2)
    return (directory / "stele-log-state").read_bytes()


def warning_of_whole_salvage(cluster, reason, *inputs):
    done = run(cluster.programs / "stele", "log", "salvage", *inputs, "--dry-run", "-o", "json", check=False)
    report = json.loads(done.stdout)
    assert (report["log_start_offset"], report["missing"], report["left_out"]) == (0, [], []), done
    assert done.returncode == 6 and report["ignored"] == [{"directory": str(inputs[0]), "reason": reason}], done
    (warning,) = (line for line in done.stderr.splitlines() if "warning" in line)
    return warning


def check_salvage_ignores_state(cluster, reason, *inputs):
    assert f"{inputs[0]}/stele-log-state" in warning_of_whole_salvage(cluster, reason, *inputs)


def check_state_is_ignored(cluster, directory, state, reason_without_id):
    node, intact, copy = cluster[1], cluster.work / "intact", cluster.work / "copy"
    node.stop()
    shutil.copytree(directory, intact)
    (directory / "stele-log-state").write_bytes(state)
    for reason in "foreign_state", reason_without_id:
        check_salvage_ignores_state(cluster, reason, directory)
        findings = run(cluster.programs / "stele", "dump", "--verify", directory.parent).stdout
        assert f"leftover {directory}/stele-log-state" in findings, findings
        (directory / "partition.metadata").unlink(missing_ok=True)
    shutil.copytree(directory, copy)
    node.start()
    assert cluster.stele("consume", "t", "-p", 0, "--to", "end").stdout.split() == SEGMENT_VALUES
    assert "an earlier topic" in node.log_text()
    return copy, intact


def the_log_state_of_an_earlier_topic_deletes_nothing(cluster):
    directory = cluster[1].data / "t-0"
    start_with_segments(cluster)
    state = state_after_trim(cluster, directory)
    cluster.stele("topic", "delete", "t")
    fill_segments(cluster)
    copy, intact = check_state_is_ignored(cluster, directory, state, "conflicting_ids")
    check_salvage_ignores_state(cluster, "foreign_state", copy, intact)  # only the second input has the topic id


def the_log_state_of_a_moved_partition_deletes_nothing_of_another(cluster):
    node, second = cluster[1], cluster.work / "second"
    start_with_segments(cluster, second)
    move(cluster, node, node.data)
    move(cluster, node, second)
    check_state_is_ignored(cluster, second / "t-0", state_after_trim(cluster, second / "t-1"), "foreign_state")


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
run_test(a_copy_by_hand_is_not_taken_for_the_newer_one, size=1, start=False)
run_test(a_move_by_hand_keeps_records_deleted, size=1, start=False)
run_test(a_move_finds_a_base_offset_in_a_gap, size=1, start=False)
run_test(a_salvage_that_leaves_records_out_says_so, size=1)
run_test(a_salvage_ignores_the_manifest_of_an_earlier_topic, size=1)
run_test(the_log_state_of_an_earlier_topic_deletes_nothing, size=1, start=False)
run_test(the_log_state_of_a_moved_partition_deletes_nothing_of_another, size=1, start=False)
run_test(the_first_directory_is_retired, start=False)
