"""New producers and consumers of libstele and librdkafka work while the metadata quorum is lost."""

import importlib.util

from harness import Cluster, Unavailable, run_test, wait_for
from newcomers import PARTITIONS, TOPIC, Newcomers


def clients_start_without_a_quorum(cluster: Cluster) -> None:
    if importlib.util.find_spec("confluent_kafka") is None:
        raise Unavailable("needs confluent_kafka; run tools/deps.sh chaos")
    newcomers = Newcomers(cluster, cluster.work)
    newcomers.create_topic()
    cluster.stele("consume", TOPIC, "--group", "first", "--to", "end")  # creates __consumer_offsets
    brokers = [cluster.add_node(), cluster.add_node()]
    cluster.start()
    moves = [f"{TOPIC}/{partition}=4,5" for partition in range(PARTITIONS)]
    cluster.stele("partition", "reassign", "--wait", "__consumer_offsets/0=4,5", *moves)

    cluster[1].kill()
    cluster[2].kill()
    for node in brokers:
        wait_for(f"{node} to miss the quorum", lambda node=node: "\nstele_quorum_lost 1\n" in node.get("/metrics")[1])
    newcomers.start({})
    newcomers.wait(60, "without a quorum")


run_test(
    clients_start_without_a_quorum,
    settings={"offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0, "num.network.threads": 1},
)
