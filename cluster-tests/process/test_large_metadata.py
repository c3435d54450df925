import itertools

from harness import run_test, wait_for

SNAPSHOT_BYTES = "metadata.log.max.record.bytes.between.snapshots"
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    SNAPSHOT_BYTES: 2 << 20,
}
USERS, TOPICS, ROUNDS = 32, 32, 18  # each ACL has about 1 KB


def topic(round_number, number):
    return f"{round_number}-{number}-".ljust(249, "t")


def add_acls(cluster, round_number):
    users = [word for number in range(USERS) for word in ("--allow", str(number).ljust(750, "u"))]
    topics = [word for number in range(TOPICS) for word in ("--topic", topic(round_number, number))]
    cluster.stele("acl", "add", *users, *topics, "--operation", "Read")


def check_acls(cluster):
    for node in cluster.nodes:
        for name in topic(0, 0), topic(ROUNDS - 1, TOPICS - 1):
            assert len(cluster.json("acl", "list", "--topic", name, via=node.address)["acls"]) == USERS


def has_only_snapshots(node):
    """The start-up check then has to find the format record in a snapshot."""
    return not (node.data / "__cluster_metadata-0/00000000000000000000.log").exists()


def restart_from_snapshots(cluster):
    for round_number in range(ROUNDS):
        add_acls(cluster, round_number)
    cluster.replace_disk(cluster.others(cluster.controller())[0])
    wait_for("the deletion of the first segment", lambda: all(map(has_only_snapshots, cluster.nodes)))
    for node in cluster.nodes:
        node.stop()
    cluster.start()
    check_acls(cluster)
    listed = cluster.stele("acl", "list", check=False)
    assert listed.returncode == 1 and "narrow the request" in listed.stderr, listed.stderr


def a_corrupt_snapshot_is_replaced(cluster):
    rounds = itertools.count()
    wait_for("snapshots", lambda: add_acls(cluster, next(rounds)) or all(map(has_only_snapshots, cluster.nodes)))
    for node in cluster.nodes:
        node.stop()
        node.settings[SNAPSHOT_BYTES] = 1 << 30
    cluster.start()
    leader = cluster.controller()
    with max((leader.data / "__cluster_metadata-0").glob("*.checkpoint")).open("r+b") as file:
        file.seek(5000)
        file.write(b"corrupt")
    new = cluster.add_node()
    new.start(wait=False)
    new.wait_ready()
    wait_for("the warning", lambda: "a new snapshot is being written" in leader.log_text())
    assert "cannot use the leader's snapshot" not in new.log_text()


run_test(restart_from_snapshots, a_corrupt_snapshot_is_replaced, settings=SETTINGS)
