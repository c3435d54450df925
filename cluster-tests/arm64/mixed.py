"""One amd64 node and two arm64 nodes form a cluster:  mixed.py AMD64_PROGRAMS ARM64_PROGRAMS"""

import sys
from pathlib import Path

from harness import Cluster, Feature, run_test, wait_for
from harness.common import run

ARM64 = Path(sys.argv[2])
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
RECORDS = 2000  # for each codec and kill


def survives_the_kill_of_each_node(cluster: Cluster) -> None:
    """Each node is killed as the leader, and catches up from the others. The clients' architectures take turns."""
    for node in cluster.nodes[1:]:
        node.program = ARM64 / "steled"
    cluster.start()
    cluster.create_topic("mixed", 3)
    clients = (cluster.programs, ARM64)
    written: dict[int, list[str]] = {partition: [] for partition in range(3)}
    first_leaders = {partition: cluster.leader("mixed", partition) for partition in written}
    assert {node.id for node in first_leaders.values()} == {1, 2, 3}

    def produce(partition: int) -> None:
        for number, codec in enumerate(CODECS):
            lines = [f"{partition} {len(written[partition]) + index} {codec}" for index in range(RECORDS)]
            cluster.programs = clients[(partition + number) % 2]
            cluster.stele("produce", "mixed", "-p", partition, "--compression", codec, stdin="\n".join(lines) + "\n")
            written[partition] += lines
        cluster.programs = clients[0]

    for partition in written:
        produce(partition)
    for partition, node in first_leaders.items():
        node.kill()
        produce(partition)
        cluster.start()

    for cluster.programs in clients:
        for partition, lines in written.items():
            assert cluster.stele("consume", "mixed", "-p", partition, "--to", "end").stdout.splitlines() == lines

    def replicas(partition: int) -> set[bytes]:
        logs = (sorted((node.data / f"mixed-{partition}").glob("*.log")) for node in cluster.nodes)
        return {b"".join(file.read_bytes() for file in files) for files in logs}

    wait_for("equal replicas", lambda: all(len(replicas(one)) == 1 and all(replicas(one)) for one in written))
    for node in cluster.nodes:
        node.stop()
    for node in cluster.nodes:
        for programs in clients:
            run(programs / "stele", "dump", "--verify", node.data)


run_test(survives_the_kill_of_each_node, features=[Feature.TLS], start=False)
