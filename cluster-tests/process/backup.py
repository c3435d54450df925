"""stele backup status, list, verify and restore, with a directory as the bucket."""

import json
import os
import re
import select
import shlex
import shutil
import subprocess
from pathlib import Path

from harness import Cluster, run_test, wait_for

SETTINGS = {
    "remote.backup.enable": "true",
    "remote.upload.interval.ms": 100,
    "log.retention.check.interval.ms": 100,
    "offsets.topic.num.partitions": 2,
    "group.consumer.heartbeat.interval.ms": 200,
    "transaction.state.log.num.partitions": 1,
}


def start_with_bucket(cluster: Cluster) -> tuple[Path, str]:
    bucket = cluster.work / "bücket"
    bucket.mkdir()
    for node in cluster.nodes:
        node.settings["remote.storage.url"] = f"file://{bucket}"
    cluster.start()
    return bucket, f"file://{bucket}"


def wait_for_backup(cluster: Cluster) -> None:
    def is_current() -> bool:
        return all(row["state"] == "current" for row in cluster.json("backup", "status")["topics"])

    wait_for("a backup that would lose nothing", is_current)


def produce(cluster: Cluster, topic: str, values: range) -> None:
    cluster.stele("produce", topic, stdin="".join(f"{value}\n" for value in values))


def read(cluster: Cluster, topic: str, isolation: str = "read_committed") -> list[tuple[int, int]]:
    """The offsets and values."""
    options = "--from", "beginning", "--to", "end", "--isolation-level", isolation, "-f", "%o %s\n"
    lines = cluster.stele("consume", topic, *options).stdout.splitlines()
    return [(int(line.split()[0]), int(line.split()[1])) for line in lines]


def objects(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def copier(cluster: Cluster, *options: str) -> subprocess.Popen[bytes]:
    command = [cluster.programs / "copy_once", cluster.bootstrap, "orders", "copies", "copiers", "copier"]
    options += "--records", "10", "--abort-percent", "25", "-X", "fetch.max.wait.ms=10", "-X", "session.timeout.ms=3000"
    return cluster.spawn([*command, *options], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def committed_offset(cluster: Cluster) -> int:
    return int(cluster.json("group", "describe", "copiers")["groups"][0]["partitions"][0]["offset"])


def work(cluster: Cluster, topic: str, count: int) -> list[int]:
    """The values that a worker of the share group accepts."""
    return [int(line) for line in cluster.stele("consume", topic, "--share-group", "workers", "-n", count).stdout.split()]


def fill(cluster: Cluster) -> None:
    tiered = {"remote.storage.enable": "true", "local.retention.ms": 1}
    for topic, settings in ("orders", {}), ("copies", {}), ("clicks", tiered), ("users", {"cleanup.policy": "compact"}):
        cluster.create_topic(topic, 1, settings)
    produce(cluster, "clicks", range(100))
    cluster.stele("produce", "users", "-K", ":", "-Z", stdin="a:1\nb:2\na:\n")
    cluster.stele("user", "create", "alice", stdin="alice-secret\n")
    cluster.stele("config", "set", "--group", "workers", "share.auto.offset.reset=earliest")
    assert work(cluster, "clicks", 60) == list(range(60))
    produce(cluster, "orders", range(200))
    assert copier(cluster, "--stop-at-end").wait(120) == 0
    wait_for_backup(cluster)


def lose_all_disks_under_a_copier(cluster: Cluster) -> None:
    bucket, url = start_with_bucket(cluster)
    fill(cluster)
    assert "can be restored" in cluster.stele("backup", "verify").stdout
    running = copier(cluster)
    produce(cluster, "orders", range(200, 3000))
    wait_for("the copier", lambda: len(read(cluster, "copies")) >= 400)

    # The bucket goes first. What the cluster has in the end is then the truth about all that the bucket has.
    bucket.rename(cluster.work / "aside")
    produce(cluster, "orders", range(3000, 3010))
    running.kill()
    running.wait()
    cluster.stele("txn", "abort", "copier", check=False)
    wait_for("the outage", lambda: "does not exist" in cluster.stele("backup", "status", check=False).stderr)
    status = json.loads(cluster.stele("backup", "status", "-o", "json", check=False).stdout)
    assert {row["topic"]: row for row in status["topics"]}["orders"]["lost_offsets"] >= 10, status
    wait_for("a failed snapshot", lambda: "[bucket.backup_fails]" in cluster.stele("doctor", check=False).stdout)
    before = {topic: read(cluster, topic) for topic in ("orders", "copies")}
    for node in cluster.nodes:
        node.kill()
        node.wipe()
    (cluster.work / "aside").rename(bucket)

    stored = objects(bucket)
    report = cluster.json("backup", "restore", url, "--to", cluster[1].data, "--yes")
    assert objects(bucket) == stored and report["cluster_id"] != report["backup_cluster_id"], report
    cluster.start()
    wait_for("a snapshot", lambda: cluster.json("backup", "verify", url)["backup_cluster_id"] == report["cluster_id"])
    first = cluster.json("backup", "restore", url, "--dry-run", "--cluster", report["cluster_id"])
    assert all(new["offsets"] >= old["offsets"] for old, new in zip(report["topics"], first["topics"], strict=True)), first
    check_restored(cluster, before, {row["topic"]: row["ranges"][0]["end_offset"] for row in report["topics"]})
    assert all(path.read_bytes() == content for path, content in stored.items())

    for node in cluster[2], cluster[3]:
        wait_for(f"the vote of {node}", lambda node=node: cluster.stele("quorum", "add", node.id))
    cluster.stele("cluster", "rebalance", "--min-replicas", 3)
    wait_for("three replicas", lambda: len(cluster.partitions()["clicks", 0]["isr"]) == 3)
    wait_for_backup(cluster)
    again = cluster.json("backup", "verify", url)
    assert again["backup_cluster_id"] == report["cluster_id"] and again["inherited_objects"] > 0, again


def check_restored(cluster: Cluster, before: dict[str, list[tuple[int, int]]], ends: dict[str, int]) -> None:
    """Each record is at its old offset, or lies beyond the end that the restore reported."""
    restored = {topic: read(cluster, topic) for topic in before}
    for topic, records in before.items():
        assert restored[topic] == [record for record in records if record[0] < ends[topic]], topic
        assert len(restored[topic]) >= 200
    assert len(read(cluster, "copies", "read_uncommitted")) > len(restored["copies"])
    assert cluster.stele("consume", "users", "--to", "end", "-Z", "-f", "%k=%s ").stdout == "a=1 b=2 a=NULL "
    assert "alice" in cluster.stele("user", "list").stdout
    produce(cluster, "clicks", range(100, 110))
    assert read(cluster, "clicks") == [(value, value) for value in range(110)]
    assert sorted(work(cluster, "clicks", 50)) == list(range(60, 110))
    assert work(cluster, "users", 1) == [1], "the group's config makes it start at the beginning"

    # The group resumes. Its offset and the copies were uploaded at different moments, so they may overlap or not meet.
    resumed = wait_for("the group", lambda: committed_offset(cluster))
    assert 200 <= resumed <= ends["orders"]
    produce(cluster, "orders", range(5000, 5020))
    assert copier(cluster, "--stop-at-end").wait(120) == 0
    expected = [value for _, value in restored["copies"] + restored["orders"][resumed:]] + list(range(5000, 5020))
    wait_for("the last markers", lambda: [value for _, value in read(cluster, "copies")] == expected)


def refusals_and_damage(cluster: Cluster) -> None:
    bucket, url = start_with_bucket(cluster)
    target = cluster.work / "restored copy"

    def restore(*words: object, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return cluster.stele("backup", "restore", url, *words, stdin=stdin, check=False)

    for setting in "remote.backup.enable=true", "remote.storage.url=logs", "remote.storage.url=s3://id:hush@logs":
        done = subprocess.run([cluster.steled, "--check", "--set", setting], capture_output=True, text=True, check=False)
        assert done.returncode == 2 and "bucket" in done.stderr and "hush" not in done.stderr, done
    cluster.create_topic("orders")
    for first in 0, 10, 20:
        produce(cluster, "orders", range(first, first + 10))
        wait_for_backup(cluster)
    assert restore().returncode == 2 and restore("--to", target, "-o", "json").returncode == 2
    assert restore("--to", target, stdin="no\n").returncode != 0 and not target.exists()
    assert "These are lost" in restore("--to", target, "--dry-run").stdout and not target.exists()
    assert restore("--to", cluster[1].data, "--yes").returncode == 4
    done = restore("--to", cluster.steled, "--dry-run")
    assert done.returncode == 1 and "no directory" in done.stderr, done
    done = restore("--to", target, "--region", "eu-west-1", stdin="restore\n")
    assert done.returncode == 0, "a rehearsal"
    (start,) = (shlex.split(line) for line in done.stdout.splitlines() if line.startswith("  steled "))
    assert {str(target), "remote.storage.region=eu-west-1", "remote.backup.enable=true"} < set(start), start
    subprocess.run([cluster.steled, "--check", *start[1:]], capture_output=True, check=True)
    shutil.rmtree(target / "__cluster_metadata-0")  # which a restore writes last
    words = [cluster.steled, "--listen", "127.0.0.1:0", *start[1:]]
    done = subprocess.run(words, capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 3 and "interrupted stele backup restore" in done.stderr, done

    old_id = cluster.json("backup", "status")["cluster_id"]
    (middle,) = bucket.glob(f"*/*/0/*/{10:020}.log")
    middle.unlink()
    for words in (url,), (url, "--quick"):  # without the URL, the cluster would repair it
        done = cluster.stele("backup", "verify", *words, check=False)
        assert done.returncode == 1 and "orders-0, offsets 10 to " in done.stdout and "is missing" in done.stdout, done
        assert "stele backup now --check" in done.stdout, done
    cluster[1].kill()
    cluster[1].wipe()
    cluster.start()  # an empty cluster with the same URL
    wait_for_backup(cluster)
    text = cluster.stele("backup", "verify").stdout
    assert "\nSeveral clusters" in text and "one of the other ids" in text and old_id in text, text
    assert "This point of the backup has no records" in text, text
    text = cluster.stele("backup", "list").stdout
    assert "newest point has no records" in text and "--at" in text, text
    cluster[1].kill()
    cluster[1].wipe()
    done = restore("--to", cluster[1].data, "--yes")
    assert done.returncode == 1 and "--cluster" in done.stderr and old_id in done.stderr, done
    done = restore("--to", cluster[1].data, "--yes", "--cluster", old_id, "-o", "json")
    (damage,) = json.loads(done.stdout)["damage"]
    assert done.returncode == 1 and damage["first_offset"] == 10, done
    cluster.start()
    assert read(cluster, "orders") == [(n, n) for n in range(30) if not 10 <= n <= damage["last_offset"]]


def a_leader_without_the_bucket(cluster: Cluster) -> None:
    """The controller's snapshots go on."""
    bucket, _ = start_with_bucket(cluster)
    cluster.create_topic("orders")
    produce(cluster, "orders", range(10))
    wait_for_backup(cluster)
    assert cluster.json("backup", "status")["superseded"] == []
    (directory,) = bucket.glob("*/*/0")
    directory.rename(cluster.work / "aside")
    directory.touch()
    produce(cluster, "orders", range(10))
    wait_for("the failure", lambda: "orders-0, offsets " in cluster.stele("backup", "status", check=False).stderr)


def a_log_that_lacks_backed_up_records(cluster: Cluster) -> None:
    _, url = start_with_bucket(cluster)
    accepted = cluster.work / "accepted.json"

    def status(*words: object) -> subprocess.CompletedProcess[str]:
        return cluster.stele("backup", "status", "-o", "json", *words, check=False)

    def lose_records() -> None:
        """As in a power failure."""
        produce(cluster, "orders", range(4, 10))
        wait_for("the upload", lambda: json.loads(status().stdout)["topics"][0]["saved_offsets"] == 10)
        cluster[1].kill()
        os.truncate(segment, size)
        cluster.start()
        wait_for("the loss", lambda: "are lost in 1 of" in status("--accept-loss", accepted).stderr)
        wait_for("the new backup", lambda: cluster.json("backup", "verify", url)["topics"][0]["offsets"] == 4)
        wait_for("the date", lambda: cluster.json("backup", "verify", url)["superseded"][0]["kept_until_ms"])

    cluster.create_topic("orders")
    produce(cluster, "orders", range(4))
    segment = cluster[1].data / "orders-0" / f"{0:020}.log"
    size = segment.stat().st_size
    done = status("--accept-loss", accepted)
    assert done.returncode == 1 and "cannot open" in done.stderr, done
    accepted.write_text("[1]")
    done = status("--accept-loss", accepted)
    assert done.returncode == 1 and "is not the output" in done.stderr, done
    accepted.write_text(status().stdout)
    for _ in "the first loss", "another at the same offsets":
        lose_records()
        done = status()
        assert done.returncode == 1 and "--accept-loss" in done.stderr, done
        accepted.write_text(done.stdout)
        (loss,) = cluster.json("backup", "status", "--accept-loss", accepted)["superseded"]
        assert (loss["log_end_offset"], loss["backup_end_offset"], loss.pop("accepted")) == (4, 10, True), loss
    assert cluster.json("backup", "verify", url)["superseded"] == [loss]
    assert "superseded backup" in cluster.stele("backup", "restore", url, "--dry-run").stdout


def printed_commands(heading: str, replacements: dict[str, object]) -> list[list[str]]:
    """The commands of that section of the manual."""
    page = (Path(__file__).parents[2] / "docs/restore.md").read_text()
    text = "".join(re.findall(r"```sh\n(.*?)```", page.split(f"\n## {heading}\n")[1].split("\n## ")[0], re.DOTALL))
    for old, new in replacements.items():
        assert old in text, old
        text = text.replace(old, str(new))
    return [shlex.split(line) for line in text.splitlines()]


def group_offsets(cluster: Cluster) -> dict[str, int]:
    rows = cluster.json("group", "describe", "readers")["groups"][0]["partitions"]
    return {row["topic"]: row["offset"] for row in rows}


def bringing_topics_back(cluster: Cluster) -> None:
    """Three topics are deleted, and the only disk of another is replaced."""
    _, url = start_with_bucket(cluster)
    tiered: dict[str, object] = {"remote.storage.enable": "true", "local.retention.ms": 1}
    cluster.create_topic("plain")
    cluster.create_topic("tiered", 1, tiered)
    cluster.create_topic("compacted", 1, {"cleanup.policy": "compact"})
    cluster.create_topic("other")
    cluster.stele("topic", "create", "lone", "-p", 1, "-r", 1)
    deleted, topics = ["plain", "tiered", "compacted"], ["plain", "tiered", "compacted", "lone"]
    for topic in topics:
        cluster.stele("produce", topic, "-K", ":", stdin="".join(f"{value}:{value}\n" for value in range(20)))
        cluster.stele("group", "reset-offsets", "readers", topic, "--to", 7, "--create")
    wait_for_backup(cluster)
    before = cluster.json("backup", "list")["newest_ms"]
    for topic in deleted:
        cluster.stele("topic", "delete", topic)
    cluster.replace_disk(cluster.leader("lone"))
    produce(cluster, "lone", range(100, 103))

    def listed() -> set[tuple[str, str]]:
        spans = cluster.json("backup", "list", url)["deletions"]
        return {(row["kind"], row["name"]) for span in spans for row in span["deleted"]}

    wait_for("the list", lambda: listed() == {("topic", topic) for topic in deleted} | {("superseded", "lone")})
    address, target = cluster.free_address(), cluster.work / "undo"
    restore, start, delete, *mirror = printed_commands(
        "Bringing one topic back",
        {
            "s3://logs/prod": url,
            "/var/tmp/undo": target,
            "2027-01-31T09:30": f"@{before}",
            "10.0.0.9:7900": address,
            "--topics orders": "--topics plain,lone,'.*ed'",
            "delete orders": "delete lone",
        },
    )
    assert "WARNING: tiered topics" in cluster.stele(*restore[1:]).stdout and not (target / "other-0").exists()
    copy = cluster.spawn([cluster.steled, *start[1:]], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert copy.stdout is not None and b"ready" in copy.stdout.readline()
    for words in delete, *mirror:
        cluster.stele(*words[1:])
    copy.kill()
    for topic in topics:
        cluster.stele("produce", topic, "-K", ":", stdin="20:20\n")
        assert read(cluster, topic) == [(value, value) for value in range(21)], topic
    assert group_offsets(cluster) == dict.fromkeys(topics, 7)
    assert cluster.json("backup", "verify", url)["other_clusters"] == 0


def history_and_choices(cluster: Cluster) -> None:
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster[1].settings |= {"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"}
    cluster[1].settings["log.retention.hours"] = 8760
    acl = "--allow", "User:alice", "--topic", "people", "--operation", "read"
    bucket, url = start_with_bucket(cluster)

    def backup(*words: object) -> subprocess.CompletedProcess[str]:
        return cluster.stele("backup", *words, check=False)

    for topic in "people", "ledger":
        cluster.create_topic(topic, 1, {"remote.storage.enable": "true"})
        produce(cluster, topic, range(10))
    cluster.stele("user", "create", "alice", stdin="alice-secret\n")
    cluster.stele("acl", "add", *acl)
    cluster.stele("backup", "now")
    cluster.stele("acl", "remove", *acl)
    cluster.stele("user", "delete", "alice")
    cluster.stele("topic", "trim", "ledger/0", "--before", 4)
    cluster.stele("config", "set", "--topic", "ledger", "retention.ms=30d")
    expected = "user alice: credentials deleted", "ledger: 4 offsets trimmed", "retention.ms changed from the default"
    wait_for("the list", lambda: all(text in backup("list").stdout for text in expected))
    assert "acl User:alice: removed: allow " in backup("list").stdout
    spans = cluster.json("backup", "list")["deletions"]
    (trim,) = (span for span in spans if any(row["kind"] == "records" for row in span["deleted"]))
    report = cluster.json("backup", "verify", "--at", f"@{trim['before_ms']}")
    assert [row["offsets"] for row in report["topics"]] == [10, 10] and report["snapshot_ms"] == trim["before_ms"], report
    done = backup("restore", url, "--dry-run", "--at", "-1d")
    assert done.returncode == 3 and "oldest point is" in done.stderr, done
    done = backup("restore", url, "--dry-run", "--topics", "people,legder")
    assert done.returncode == 3 and "'legder'" in done.stderr, done
    assert backup("verify", "--at", "noon").returncode == 2
    assert "in the future" in backup("verify", "--at", "2200-01-01T09:30").stderr
    report = cluster.json("backup", "restore", url, "--to", cluster.work / "all", "--topics", "people,ledger", "--yes")
    whole = cluster.json("backup", "restore", url, "--to", cluster.work / "whole", "--yes")
    assert report["cluster_id"][:10] != whole["cluster_id"][:10], "a copy of chosen topics counts as a successor"

    old_id = cluster.json("backup", "status")["cluster_id"]
    cluster[1].kill()
    cluster[1].wipe()
    del cluster[1].settings["log.retention.hours"]
    report = cluster.json("backup", "restore", url, "--to", cluster[1].data, "--yes")
    assert report["topic_defaults"] == {"log.retention.ms": "31536000000"}, report
    cluster[1].settings["remote.backup.history.ms"] = 0
    cluster.start()
    wait_for_backup(cluster)
    assert cluster.json("backup", "verify")["unneeded"] == []
    cluster.stele("topic", "delete", "people")
    (unneeded,) = wait_for("the advice", lambda: cluster.json("backup", "verify")["unneeded"])
    assert unneeded["topic"] == "people" and unneeded["prefix"].startswith(f"{old_id}/"), unneeded
    shutil.rmtree(bucket / unneeded["prefix"])
    assert "needs --cluster" in cluster.stele("backup", "verify").stdout
    assert "needs --cluster" in cluster.stele("backup", "status").stderr
    done = backup("restore", url, "--dry-run")
    assert done.returncode == 1 and "deleted in its restored copy" in done.stderr, done

    # A long history, in which every point is marked, and one is corrupt.
    directory = bucket / old_id / "metadata"
    newest = max(directory.glob("*.checkpoint"))
    for number in range(200):
        (directory / f"g{1:010}-{number:020}-{1:010}-{number + 1:013}-{0:010}-d.checkpoint").write_bytes(
            newest.read_bytes() if number != 10 else b"corrupt"
        )
    (bucket / old_id / "writers" / f"stopped-{1:010}-{1:010}").touch()
    done = backup("list", url, "--cluster", old_id)
    assert done.returncode == 0 and "were not compared" in done.stdout and len(done.stdout.splitlines()) < 30, done
    assert "two copies of this cluster have written" in done.stdout, done
    done = backup("list", url, "--cluster", old_id, "--all")
    assert done.returncode == 1 and "1 of the points is corrupt" in done.stderr and "credentials" in done.stdout, done


def a_backup_that_a_restore_could_not_use(cluster: Cluster) -> None:
    """No upload is due, and the changes have no snapshot yet."""
    cluster[1].settings["remote.upload.interval.ms"] = 3600000
    bucket, _ = start_with_bucket(cluster)
    wait_for("a snapshot", lambda: cluster.stele("backup", "status"))
    cluster.create_topic("orders")
    produce(cluster, "orders", range(10))
    done = cluster.stele("backup", "verify", check=False)
    assert done.returncode == 1 and "none of the cluster's records" in done.stderr, done
    assert "10 offsets" in done.stdout and "can be restored" not in done.stdout, done
    cluster.stele("backup", "now")
    assert cluster.json("backup", "verify")["lacking"] == []

    def fails_without_snapshots(command: str) -> bool:
        for snapshot in bucket.glob("*/metadata/*.checkpoint"):
            snapshot.unlink(missing_ok=True)
        done = cluster.stele("backup", command, check=False)
        if done.returncode == 0 or "a restore would not find" not in done.stderr:
            return False
        assert command != "status" or re.search(r"would lose +not known", done.stdout), done
        return True

    for command in "status", "verify":  # snapshots follow `backup now` for some seconds
        wait_for(f"the failure of {command}", lambda command=command: fails_without_snapshots(command))
    (bucket / "another").mkdir()
    (bucket / "another/bucket").touch()
    (bucket / "another/metadata").symlink_to("metadata")  # it cannot be listed, and only the command tries
    wait_for("a warning", lambda: "did not check" in cluster.stele("backup", "status").stderr)
    bucket.rename(cluster.work / "aside")
    wait_for("the doctor's warning", lambda: "bucket.backup_fails" in cluster.stele("doctor", check=False).stdout)


def status_of_many_topics(cluster: Cluster) -> None:
    cluster[1].settings["remote.upload.interval.ms"] = 3600000
    start_with_bucket(cluster)
    cluster.create_topic("t0")
    produce(cluster, "t0", range(1))
    cluster.stele("backup", "now")
    assert "1 object with" in cluster.stele("backup", "verify").stdout
    for number in range(1, 23):
        cluster.create_topic(f"t{number}")
    cluster.stele("backup", "now")
    for number in range(1, 23):
        produce(cluster, f"t{number}", range(number))
    screen, terminal = os.openpty()
    subprocess.run(cluster.command("backup", "status"), stdout=terminal, check=True, timeout=60)
    text = ""
    while "lists every topic" not in text and select.select([screen], [], [], 10)[0]:
        text += os.read(screen, 65536).decode().replace("\r", "")
    assert "22 behind, 1 current\n" in text and " 253 offsets\n" in text and "2 more topics are not" in text, text
    rows = [line.split()[0] for line in text.splitlines() if line.endswith(("  behind", "  current"))]
    assert rows == [f"t{number}" for number in range(22, 2, -1)], text
    for options in (), ("--all",):
        text = cluster.stele("backup", "status", *options).stdout
        assert (text.count("  behind\n"), text.count("  current\n")) == (22, 1), text
    report = cluster.json("backup", "status")
    assert len(report["topics"]) == 23 and not {"states", "loss", "not_shown"} & set(report), report


def trims_hide_no_deleted_topic(cluster: Cluster) -> None:
    """The topic comes and goes before more trims than the list compares."""
    bucket, _ = start_with_bucket(cluster)
    wait_for_backup(cluster)
    for topic in "orders", "repartition":
        cluster.create_topic(topic)
        produce(cluster, topic, range(100))
    wait_for_backup(cluster)
    cluster.stele("topic", "delete", "orders")
    for offset in range(1, 71):
        marked = set(bucket.glob("*/metadata/*-d.checkpoint"))
        cluster.stele("topic", "trim", "repartition/0", "--before", offset)
        wait_for("its snapshot", lambda marked=marked: set(bucket.glob("*/metadata/*-d.checkpoint")) - marked, 60, 0.01)
    text = cluster.stele("backup", "list").stdout
    assert "topic orders: deleted; the backup has 100 offsets" in text and "not compared" in text, text


def a_dedicated_controller(cluster: Cluster) -> None:
    inside = cluster.free_address(), cluster.free_address()
    for node, role, address in zip(cluster.nodes, ("controller", "broker"), inside, strict=True):
        node.peers = lambda: ""
        node.settings |= {
            "process.roles": role,
            "controller.quorum.voters": f"1@{inside[0]}",
            "controller.listener.names": "CONTROLLER",
            "listeners": (f"PLAINTEXT://{node.address}," if role == "broker" else "") + f"CONTROLLER://{address}",
            "remote.storage.url": f"file://{cluster.work}/bucket",
        }
    controller, broker = cluster.nodes
    controller.settings["log.retention.bytes"] = 1
    broker.settings["log.retention.hours"] = 8760
    (cluster.work / "bucket").mkdir()
    controller.start()
    broker.start()
    cluster.nodes.remove(controller)
    cluster.stele("topic", "create", "old", "-p", 1, "-r", 1)
    cluster.stele("produce", "old", "--timestamp", "-30d", stdin="7\n")
    cluster.stele("backup", "now")
    for node in controller, broker:
        node.kill()
        node.wipe()
    restore = "backup", "restore", broker.settings["remote.storage.url"], "--yes", "--to"
    assert "--node-id 2" in cluster.stele(*restore, controller.data).stdout
    controller.start(wait=False)
    assert controller.wait_exit() != 0 and "process.roles=broker,controller" in controller.log_text()

    report = cluster.json(*restore, broker.data, "--node-id", 2)
    assert report["topic_defaults"] == {"log.retention.ms": "31536000000"} and report["expiring"] == [], report
    broker.settings |= {"process.roles": "broker,controller", "controller.quorum.voters": f"2@{inside[1]}"}
    broker.start()
    assert read(cluster, "old") == [(0, 7)]


def a_wrong_retention(cluster: Cluster) -> None:
    _, url = start_with_bucket(cluster)
    cluster.stele("topic", "create", "orders", "-p", 1, "-r", 1)
    cluster.stele("produce", "orders", "--timestamp", "-1h", stdin="7\n" * 10)
    cluster.stele("backup", "now")
    leader = cluster.leader("orders")
    leader.stop()  # it would delete the records before a snapshot has both them and the new retention
    for retention in 12000, 10000:
        cluster.stele("config", "set", "--topic", "orders", f"retention.ms={retention}")
        wait_for("a snapshot", lambda change=f" to {retention}": change in cluster.stele("backup", "list", url).stdout)
    leader.start()

    def expired() -> list[dict[str, int]]:
        spans = cluster.json("backup", "list")["deletions"]
        return [span for span in spans if any(row["kind"] == "records" for row in span["deleted"])]

    (span,) = wait_for("the expiry", expired)
    for node in cluster.nodes:
        node.kill()
        node.wipe()
    report = cluster.json("backup", "restore", url, "--dry-run", "--at", f"@{span['before_ms']}")
    assert report["expiring"] == [] and report["topics"][0]["offsets"] == 10, report
    restore = "backup", "restore", url, "--at", f"@{span['last_ms']}"
    assert "orders: all records are beyond retention.ms=10000" in cluster.stele(*restore, "--dry-run").stdout
    cluster.stele(*restore, "--to", cluster[1].data, "--yes", "--keep-expired")
    cluster.start()
    wait_for_backup(cluster)
    assert len(read(cluster, "orders")) == 10
    new_id = cluster.json("backup", "status")["cluster_id"]
    assert cluster.json("backup", "restore", url, "--dry-run", "--cluster", new_id)["expiring"] == []


def a_rolled_back_disk(cluster: Cluster) -> None:
    _, url = start_with_bucket(cluster)
    cluster.create_topic("orders")
    cluster[1].stop()
    shutil.copytree(cluster[1].data, cluster.work / "archive")
    cluster.start()
    produce(cluster, "orders", range(10))
    cluster.stele("backup", "now")
    cluster[1].kill()
    cluster[1].wipe()
    (cluster.work / "archive").rename(cluster[1].data)
    cluster.start()
    wait_for("the other writer", lambda: "another writer" in cluster.stele("backup", "status", check=False).stderr)
    cluster.stele("backup", "resume", "--other-writer-gone", "--yes")
    cluster.stele("backup", "now")
    (span,) = cluster.json("backup", "list")["deletions"]
    assert [(row["kind"], row["name"]) for row in span["deleted"]] == [("abandoned", "orders")], span
    assert cluster.json("backup", "verify", url, "--at", f"@{span['before_ms']}")["topics"][0]["offsets"] == 10


run_test(a_dedicated_controller, size=2, settings=SETTINGS, start=False)
run_test(a_rolled_back_disk, size=1, settings=SETTINGS, start=False)
run_test(a_wrong_retention, bringing_topics_back, settings=SETTINGS, start=False)
run_test(history_and_choices, a_backup_that_a_restore_could_not_use, size=1, settings=SETTINGS, start=False)
run_test(a_log_that_lacks_backed_up_records, size=1, settings=SETTINGS, start=False)
run_test(a_leader_without_the_bucket, size=1, settings=SETTINGS, start=False)
run_test(lose_all_disks_under_a_copier, settings=SETTINGS, start=False)
run_test(status_of_many_topics, trims_hide_no_deleted_topic, size=1, settings=SETTINGS, start=False)
run_test(refusals_and_damage, size=1, settings=SETTINGS, start=False)
