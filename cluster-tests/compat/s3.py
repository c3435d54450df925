"""Runs inside seaweedfs.sh or s3_store.sh. STORE names the server."""

import json
import os
import random
import subprocess
from pathlib import Path

from harness import Cluster, run_test, wait_for

URL = "s3://logs/team/prod"
SETTINGS = {
    "remote.storage.url": URL,
    "remote.backup.enable": "true",
    "remote.upload.interval.ms": 200,
    "remote.delete.delay.ms": 500,
    "log.retention.check.interval.ms": 100,
    "default.replication.factor": 1,
}
STORE = os.environ["STORE"]
ENDPOINT = os.environ["AWS_ENDPOINT_URL"]
SECRET = os.environ["AWS_SECRET_ACCESS_KEY"]
READER = {"seaweedfs": "reader", "garage": os.environ.get("READER")}.get(STORE)
# rclone serves only one style.
OTHER_ENDPOINT, OTHER_STYLE = (
    (ENDPOINT, "path") if STORE == "rclone" else (ENDPOINT.replace("127.0.0.1", "localhost"), "virtual")
)
if STORE == "minio":
    SETTINGS |= {"remote.storage.sse.algorithm": "aws:kms", "remote.storage.sse.kms.key.id": "stele"}


def verify(cluster: Cluster, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    command = cluster.command("backup", "verify", *words)
    environment = os.environ | {"no_proxy": "*"} | variables
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)


def metric(cluster: Cluster, name: str) -> float:
    return float(cluster[1].get("/metrics")[1].split(f"\n{name} ")[1].split()[0])


def add_foreign_objects() -> None:
    """A page of keys that Stele leaves out, and one of keys that it lists, both before any cluster's."""
    keys = f"{os.environ['AWS_ACCESS_KEY_ID']}:{SECRET}"
    command = ["curl", "-fsS", "--fail-early", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", keys]
    command += ["-X", "PUT", "-d", "x", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--parallel"]
    command += ["--parallel-max", "4", "-H", "Content-Type: text/plain", "--no-progress-meter"]
    command += ["--retry", "5"]  # a busy store responds with 503, which S3 tells its clients to retry
    subprocess.run([*command, f"{ENDPOINT}/logs/team/prod/{{.other,0}}/[0-1000]"], check=True, timeout=300)


def check_full_bucket(cluster: Cluster) -> None:
    node = cluster[1]
    node.kill()
    node.wipe()
    node.environment = {"no_proxy": "*"}
    node.settings |= {"remote.storage.url": "s3://small"}
    cluster.start()
    wait_for("the quota", lambda: "the store is full" in node.log_text() and "quota is reached, max" in node.log_text())


def check_refusals(cluster: Cluster) -> None:
    for words, variables, text in (
        ([], {"AWS_SECRET_ACCESS_KEY": "not-for-logs-either"}, "rejects the credentials"),
        ([], {"AWS_ACCESS_KEY_ID": "nobody"}, "rejects the credentials"),
        (["s3://absent/prod"], {}, "does not exist"),
        (["s3://logs/other"], {}, "has no backup"),
    ):
        done = verify(cluster, *words, **variables)
        assert done.returncode != 0 and text in done.stderr, done
        assert "not-for-logs" not in done.stderr and SECRET not in done.stderr, done


def tier_and_restore(cluster: Cluster) -> None:
    node = cluster[1]
    lines = "".join(f"{random.randbytes(500).hex()}\n" for _ in range(6000))
    tiered = {"remote.storage.enable": "true", "local.retention.ms": 1, "segment.bytes": 4 << 20}
    for topic, settings in ("clicks", tiered), ("orders", {}), ("gone", {}):
        cluster.create_topic(topic, 1, settings)
        cluster.stele("produce", topic, stdin=lines)
    wait_for("the backup", lambda: cluster.json("backup", "status")["lost_offsets"] == 0)
    wait_for("local retention", lambda: not (node.data / "clicks-0" / f"{0:020}.log").exists())
    assert cluster.stele("consume", "clicks", "--from", "beginning", "--to", "end").stdout == lines
    cluster.stele("topic", "delete", "gone")
    wait_for("deletions", lambda: metric(cluster, "stele_tier_deleted_objects_total") > 0)
    assert metric(cluster, "stele_tier_upload_errors_total") == 0
    assert metric(cluster, "stele_backup_snapshot_errors_total") == 0
    assert "unencrypted" not in node.log_text()

    add_foreign_objects()
    reader = {"AWS_ACCESS_KEY_ID": READER} if READER else {}
    old_libcurl = {"LD_LIBRARY_PATH": os.environ["OLD_LIBCURL"]} if "OLD_LIBCURL" in os.environ else {}
    for words in [], ["--endpoint", OTHER_ENDPOINT, "--addressing-style", OTHER_STYLE]:
        done = verify(cluster, "-o", "json", *words, **reader)
        assert done.returncode == 0 and json.loads(done.stdout)["bytes_read"] > 2 * len(lines), done
    check_refusals(cluster)

    node.kill()
    node.wipe()
    cluster.stele("backup", "restore", URL, "--to", node.data, "--yes")
    node.environment = {"no_proxy": "*"} | reader | old_libcurl
    if not old_libcurl:  # which cannot resolve logs.localhost
        node.settings |= {"remote.storage.endpoint": OTHER_ENDPOINT, "remote.storage.addressing.style": OTHER_STYLE}
    cluster.start()
    for topic in "clicks", "orders":
        assert cluster.stele("consume", topic, "--from", "beginning", "--to", "end").stdout == lines
    if READER:
        wait_for("the missing right", lambda: "s3:PutObject" in cluster.stele("backup", "status", check=False).stderr)
    else:
        wait_for("the new backup", lambda: metric(cluster, "stele_tier_uploaded_bytes_total") > len(lines))
    for directory in old_libcurl.values():
        assert f"{directory}/libcurl" in Path(f"/proc/{node.pid}/maps").read_text()
    assert "come from the environment" in node.log_text() and SECRET not in node.log_text()
    if STORE == "garage":
        check_full_bucket(cluster)


run_test(tier_and_restore, size=1, settings=SETTINGS)
