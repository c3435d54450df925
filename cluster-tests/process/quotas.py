"""Client quotas on three nodes. Only lower bounds on time are checked, which a slow machine cannot break."""

import re
import time

from harness import run_test, wait_for
from harness.common import require_programs, run

LINES = "".join(f"{number:0999}\n" for number in range(1000))  # 1 MB
RATE = 250_000


def wait_for_quotas(cluster, count):
    for node in cluster.nodes:
        wait_for("the quotas", lambda via=node.address: len(cluster.json("quota", "list", via=via)["quotas"]) == count)


def quotas_are_managed_and_kept(cluster):
    via = cluster.others(cluster.controller())[0].address
    cluster.stele("quota", "set", "--user", "alice", "--produce", "10MiB", "--consume", "50MiB", via=via)
    cluster.stele("quota", "set", "--user", "alice", "--consume", "none", via=via)
    cluster.stele("quota", "set", "--default-user", "--client-id", "c", "--produce", "1KiB", via=via)
    for wrong in (["--produce", "1MiB"], ["--user", "a"], ["--user", "a", "--produce", "0"]):
        assert cluster.stele("quota", "set", *wrong, check=False).returncode == 2
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    wait_for_quotas(cluster, 2)
    alice = {"user": "alice", "client_id": None, "producer_byte_rate": 10 << 20, "consumer_byte_rate": None}
    assert cluster.json("quota", "list", "--user", "alice")["quotas"] == [alice]
    assert re.search(r"<default> +c +1", cluster.stele("quota", "list").stdout)
    cluster.stele("quota", "delete", "--user", "alice")
    wait_for_quotas(cluster, 1)


def clients_are_slowed_and_lose_nothing(cluster):
    require_programs("kcat")
    cluster.create_topic("native")
    cluster.create_topic("kafka")
    cluster.stele("quota", "set", "--user", "ANONYMOUS", "--produce", RATE, "--consume", RATE)
    wait_for_quotas(cluster, 1)
    kcat = ["kcat", "-b", cluster.bootstrap, "-t", "kafka"]
    for command, stdin, stdout in (
        (cluster.command("produce", "native", "-X", "batch.size=50000"), LINES, ""),
        (cluster.command("consume", "native", "--to", "end"), "", LINES),
        ([*kcat, "-P", "-X", "batch.size=50000"], LINES, ""),
        ([*kcat, "-C", "-e", "-q"], "", LINES),
    ):
        began = time.monotonic()
        assert run(*command, stdin=stdin).stdout == stdout, command
        # The first second's worth is free, and the last response is paid for afterwards.
        assert time.monotonic() - began > len(LINES) / RATE - 2.5, command
    metrics = cluster.leader("kafka").get("/metrics")[1]
    assert re.search(r"^stele_quota_delayed_requests_total [1-9]", metrics, re.MULTILINE)


run_test(quotas_are_managed_and_kept, clients_are_slowed_and_lose_nothing)
