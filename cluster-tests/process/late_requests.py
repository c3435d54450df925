"""The kernel retransmits on a closed socket, so a request that libstele has given up could arrive after newer ones."""

import contextlib
import os
import subprocess

from client_api import ClientError
from harness import Feature, run_test, wait_for
from workload import find_library


def local_ports(state):
    lines = subprocess.check_output(["ss", "-Htn", "state", state], text=True).splitlines()
    return {line.split()[2].rpartition(":")[2] for line in lines}


def a_retried_commit_does_not_replace_a_later_one(cluster):
    os.environ["STELE_LIBRARY"] = str(find_library(cluster.programs))
    from client_native import Consumer  # loads that library

    cluster.create_topic("t")
    partition, assigned = ("t", 0), []
    consumer = Consumer(cluster.bootstrap, "late", "g", ["t"], lambda partitions, _: assigned.extend(partitions))
    wait_for("the assignment", lambda: consumer.poll(0.1) or assigned)
    consumer.commit({partition: 1}, "first")

    # Heartbeats are small enough to pass, and the retry has a new connection.
    ports = local_ports("established")
    rule = f"tcp sport {{ {', '.join(ports)} }} meta length > 1000 counter name dropped drop"
    subprocess.run(["nft", f"add rule ip chaos firewall {rule}"], check=True)
    with contextlib.suppress(ClientError):
        consumer.commit({partition: 2}, "x" * 1000)
    assert cluster.network.affected_packets() > 0
    consumer.commit({partition: 3}, "last")

    cluster.network.heal()
    wait_for("the end of the old connection", lambda: not ports & local_ports("fin-wait-1"))
    offset, _ = consumer.committed([partition])[partition]
    assert offset == 3, f"the committed offset went back to {offset}"


run_test(a_retried_commit_does_not_replace_a_later_one, size=1, features=[Feature.NETWORK])
