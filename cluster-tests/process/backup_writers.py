"""stele backup now and resume, and what status, the doctor and topic delete say of the bucket.

The upload interval keeps its default of minutes, so nothing reaches the bucket unless a command or a stop asks for it.
"""

import json
import shutil
import subprocess
import time
from pathlib import Path
from typing import Any

from confluent_kafka.admin import AdminClient
from harness import Cluster, run_test, wait_for

SETTINGS: dict[str, object] = {"log.retention.check.interval.ms": 100, "transaction.state.log.num.partitions": 1}
BACKUP = SETTINGS | {"remote.backup.enable": "true"}
TIERED: dict[str, object] = {"remote.storage.enable": "true", "local.retention.ms": 1}


def start(cluster: Cluster, bucket: Path | None = None) -> Path:
    bucket = bucket or cluster.work / "bucket"
    bucket.mkdir(exist_ok=True)
    for node in cluster.nodes:
        node.settings["remote.storage.url"] = f"file://{bucket}"
    cluster.start()
    return bucket


def produce(cluster: Cluster, topic: str, values: range) -> None:
    cluster.stele("produce", topic, stdin="".join(f"{value}\n" for value in values))


def read(cluster: Cluster, topic: str) -> list[int]:
    return [int(line) for line in cluster.stele("consume", topic, "--from", "beginning", "--to", "end").stdout.split()]


def refused(cluster: Cluster, *arguments: object, stdin: str = "") -> str:
    done = cluster.stele(*arguments, stdin=stdin, check=False)
    assert done.returncode == 1, done
    return done.stdout + done.stderr


def status(cluster: Cluster) -> Any:
    return json.loads(cluster.stele("backup", "status", "-o", "json", check=False).stdout)


def findings(cluster: Cluster) -> list[tuple[str, str]]:
    report = json.loads(cluster.stele("doctor", "-o", "json", check=False).stdout)
    return [(row["rule"], row["severity"]) for row in report["findings"] if row["check"] == "bucket"]


def restorable(cluster: Cluster, bucket: Path, bucket_id: str) -> dict[str, int]:
    report = cluster.json("backup", "restore", f"file://{bucket}", "--cluster", bucket_id, "--dry-run")
    return {row["topic"]: row["offsets"] for row in report["topics"]}


def objects(directory: Path) -> set[Path]:
    return {path for path in directory.rglob("*") if path.is_file()}


def wait_for_writer(cluster: Cluster, state: str) -> None:
    wait_for(f"the writer state {state}", lambda: status(cluster)["writer_state"] == state)
    assert findings(cluster) == [("other_writer", "critical")]
    assert "another writer" in refused(cluster, "backup", "status")
    assert status(cluster)["other_writer_ms"] > 0


def wait_until_only_in_bucket(cluster: Cluster, topic: str, end: int) -> None:
    wait_for("the local retention", lambda: cluster.partitions()[topic, 0]["local_start_offset"] == end)


def now_a_deletion_and_a_clean_stop(cluster: Cluster) -> None:
    bucket = start(cluster)
    cluster.create_topic("orders", 3)
    produce(cluster, "orders", range(100))
    bucket_id = cluster.json("backup", "now")["bucket_id"]
    assert restorable(cluster, bucket, bucket_id) == {"orders": 100}
    report = cluster.json("backup", "status")
    assert report["history_ms"] == 86400000 and report["oldest_snapshot_ms"] <= report["snapshot_ms"], report

    cluster.stele("topic", "create", "ledger")
    command = cluster.command("produce", "ledger", "--transactional-id", "open")
    producer = cluster.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0)
    assert producer.stdin is not None
    producer.stdin.write(b"1\n")
    wait_for("the open transaction", lambda: cluster.partitions()["ledger", 0]["high_watermark"] == 1)
    assert "ledger-0: an open transaction" in refused(cluster, "backup", "now", "--timeout", 100)
    waiting = cluster.spawn(cluster.command("backup", "now", "--timeout", 40000), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    assert waiting.stderr is not None and b"waiting for ledger-0: an open transaction" in waiting.stderr.readline()
    producer.stdin.close()
    assert producer.wait(60) == 0 and waiting.wait(60) == 0
    cluster.stele("backup", "now")

    produce(cluster, "ledger", range(7))
    before_ms = time.time() * 1000
    done = cluster.stele("topic", "delete", "ledger", "-o", "json")
    (row,) = json.loads(done.stdout)["topics"]
    assert "can be undone until" in done.stderr and "stele backup list" in done.stderr, done
    assert row["unsaved_offsets"] == 0 and row["undo_until_ms"] >= before_ms + 86400000, row
    cluster.stele("backup", "now")
    assert "topic ledger: deleted; the backup has 9 offsets" in cluster.stele("backup", "list").stdout
    report = cluster.json("backup", "status")
    (ledger,) = report["history_topics"]
    assert ledger["topic"] == "ledger" and 0 < ledger["bytes"] < report["history_bytes"] < report["stored_bytes"], report
    assert "(ledger: " in cluster.stele("backup", "status").stdout

    # The backup has the topic's records, and lacks only a commit.
    cluster.stele("topic", "create", "jobs")
    produce(cluster, "jobs", range(3))
    cluster.stele("backup", "now")
    cluster.stele("consume", "jobs", "--group", "workers", "--from", "beginning", "--to", "end")
    assert "lack" not in cluster.stele("topic", "delete", "jobs").stderr
    (offsets,) = (row for row in status(cluster)["topics"] if row["topic"] == "__consumer_offsets")
    assert offsets["saved_offsets"] > 0, offsets

    produce(cluster, "orders", range(100, 150))
    cluster[1].stop()
    topics = restorable(cluster, bucket, bucket_id)
    assert topics.pop("__consumer_offsets") > 0 and topics == {"orders": 150}, topics


def a_kafka_client_deletes_topics(cluster: Cluster) -> None:
    start(cluster)
    cluster.create_topic("orders", 3)
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    produce(cluster, "orders", range(30))
    admin.delete_topics(["orders"], operation_timeout=30)["orders"].result()
    cluster.stele("backup", "now")
    assert "topic orders: deleted; the backup has 30 offsets" in cluster.stele("backup", "list").stdout


def a_cloned_disk_takes_a_new_identity(cluster: Cluster) -> None:
    bucket = start(cluster)
    cluster.create_topic("clicks", 1, TIERED)
    cluster.create_topic("orders")
    for topic in "clicks", "orders":
        produce(cluster, topic, range(10))
    wait_until_only_in_bucket(cluster, "clicks", 10)
    cluster[1].stop()
    with Cluster(cluster.programs, 1, BACKUP) as clone:
        shutil.copytree(cluster[1].data, clone[1].data)
        cluster.start()
        produce(cluster, "orders", range(10, 20))
        old_id = cluster.json("backup", "now")["bucket_id"]

        start(clone, bucket)
        wait_for_writer(clone, "stopped")
        assert "stele backup resume" in refused(clone, "backup", "now")
        wait_for("the notice", lambda: list(bucket.glob("*/writers/stopped-*")))
        assert "warning" in cluster.stele("backup", "now").stderr
        wait_for_writer(cluster, "contested")

        assert clone.stele("backup", "resume", "--yes", check=False).returncode == 2
        clone.create_topic("unsaved")
        produce(clone, "unsaved", range(3))
        assert "may lack records of 'unsaved'" in clone.stele("topic", "delete", "unsaved").stderr
        assert "nothing was changed" in refused(clone, "backup", "resume", "--new-identity", stdin="no\n")
        assert status(clone)["bucket_id"] == old_id
        pieces = set((bucket / old_id).rglob("*.log"))
        done = clone.stele("backup", "resume", "--new-identity", stdin="resume\n")
        produce(clone, "clicks", range(10, 15))
        new_id = clone.json("backup", "now")["bucket_id"]
        assert new_id != old_id and new_id in done.stdout, done
        assert f"a new identity of {old_id}" in clone.stele("backup", "list").stdout
        assert read(clone, "clicks") == list(range(15)) and findings(clone) == []
        assert restorable(clone, bucket, new_id) == {"clicks": 15, "orders": 10}
        assert set((bucket / old_id).rglob("*.log")) == pieces

    assert cluster.json("backup", "resume", "--other-writer-gone", "--yes")["bucket_id"] == old_id
    cluster.stele("backup", "now")
    assert cluster.json("backup", "status")["writer_state"] == "sole"
    assert restorable(cluster, bucket, old_id) == {"clicks": 10, "orders": 20}
    assert not cluster.json("backup", "resume", "--other-writer-gone")["changed"]


def a_rolled_back_disk_with_tiering_alone(cluster: Cluster) -> None:
    bucket = start(cluster)
    cluster.create_topic("clicks", 1, TIERED)
    produce(cluster, "clicks", range(10))
    wait_until_only_in_bucket(cluster, "clicks", 10)
    assert "--check" in refused(cluster, "backup", "now")
    cluster[1].stop()
    shutil.copytree(cluster[1].data, cluster.work / "archive")
    cluster.start()
    produce(cluster, "clicks", range(100, 110))
    wait_until_only_in_bucket(cluster, "clicks", 20)
    cluster[1].stop()
    cluster[1].wipe()
    (cluster.work / "archive").rename(cluster[1].data)
    stored = objects(bucket)
    cluster.start()
    wait_for_writer(cluster, "stopped")
    assert objects(bucket) >= stored
    assert "DELETE" in cluster.stele("backup", "resume", "--other-writer-gone", "--yes").stderr
    produce(cluster, "clicks", range(10, 15))
    wait_until_only_in_bucket(cluster, "clicks", 15)
    assert read(cluster, "clicks") == list(range(15)) and findings(cluster) == []
    assert "has not waited for uploads" in cluster.stele("backup", "now", "--check").stdout
    assert cluster.stele("topic", "delete", "clicks").stderr == ""


def missing_objects(cluster: Cluster) -> None:
    bucket = start(cluster)
    cluster.create_topic("orders")
    cluster.create_topic("clicks", 1, TIERED)
    for values in range(10), range(10, 20):
        for topic in "clicks", "orders":
            produce(cluster, topic, values)
        bucket_id = cluster.json("backup", "now")["bucket_id"]
    wait_until_only_in_bucket(cluster, "clicks", 20)
    for partition in bucket.glob("*/*/0"):
        min(partition.rglob("*.log")).unlink()
    cluster.stele("backup", "now", "--check", "--timeout", 100, check=False)

    def only_the_tiered_topic_lacks_objects() -> bool:
        return bool(status(cluster)["missing_objects"] == [expected])

    expected = {"topic": "clicks", "partition": 0, "first_offset": 0, "last_offset": 9, "on_disk": False}
    wait_for("the check", only_the_tiered_topic_lacks_objects)
    (row,) = (row for row in status(cluster)["topics"] if row["topic"] == "clicks")
    assert (row["state"], row["lost_offsets"]) == ("failing", 10), row
    assert "clicks-0, offsets 0 to 9" in refused(cluster, "backup", "status")
    assert "clicks-0: offsets 0 to 9" in refused(cluster, "backup", "now", "--timeout", 100)
    assert ("object_missing", "critical") in findings(cluster)

    cluster.stele("topic", "trim", "clicks/0", "--before", 10)
    assert "none is missing now" in cluster.stele("backup", "now", "--check").stdout
    cluster.stele("backup", "verify")
    assert restorable(cluster, bucket, bucket_id) == {"clicks": 10, "orders": 20}


def an_idle_partition_loses_its_objects(cluster: Cluster) -> None:
    bucket = start(cluster)
    cluster.create_topic("orders")
    produce(cluster, "orders", range(5))
    bucket_id = cluster.json("backup", "now")["bucket_id"]
    (folder,) = bucket.glob("*/*/0")
    shutil.rmtree(folder)
    assert "were not asked" in cluster.stele("backup", "now", "--skip-audit").stdout
    cluster.stele("backup", "now")
    assert cluster.json("backup", "verify")["valid"]

    shutil.rmtree(folder)
    assert "now looks for missing objects" in refused(cluster, "backup", "verify")
    wait_for("the repair", lambda: cluster.json("backup", "verify", f"file://{bucket}")["valid"])

    cluster.stele("topic", "delete", "orders")
    cluster.stele("backup", "now")
    cluster[1].kill()
    cluster[1].wipe()
    cluster.start()  # a second cluster with this URL
    cluster.stele("backup", "now")
    assert f"Z --cluster={bucket_id}\n" in cluster.stele("backup", "list", f"file://{bucket}", f"--cluster={bucket_id}").stdout


run_test(an_idle_partition_loses_its_objects, size=1, settings=BACKUP, start=False)
run_test(now_a_deletion_and_a_clean_stop, size=1, settings=BACKUP, start=False)
run_test(a_kafka_client_deletes_topics, settings=BACKUP, start=False)
run_test(a_cloned_disk_takes_a_new_identity, size=1, settings=BACKUP, start=False)
run_test(a_rolled_back_disk_with_tiering_alone, size=1, settings=SETTINGS, start=False)
run_test(missing_objects, size=1, settings=BACKUP, start=False)
