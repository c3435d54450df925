"""The budgets for producer state and metadata on three nodes. See test_budgets.sh."""

from harness import Cluster, run_test, wait_for, wire
from harness.greedy import Greedy, actions, used_bytes


def send(cluster, records):
    """Returns the offset of the batch in orders-0."""

    def attempt():
        connection = wire.Connection(cluster.leader("orders").address, "steady", {})
        try:
            return [row for row in connection.produce("orders", [0], records) if row[0] == 0]
        finally:
            connection.close()

    return wait_for("an acknowledgement", attempt)[0][1]


def retry_is_recognized_after_a_flood_and_a_failover(cluster: Cluster):
    cluster.create_topic("orders")
    leader = cluster.leader("orders")
    with Greedy(cluster, leader) as greedy:
        steady = wire.batch(1 << 40, 1)
        assert [send(cluster, records) for records in (wire.batch(1 << 40, 0), steady)] == [0, 1]
        assert greedy.exceed("producers")
        for node in cluster.nodes:
            budget = greedy.budgets["producers"]
            wait_for(f"the budget of {node}", lambda node=node, budget=budget: used_bytes(node, "producers") <= budget)
        leader.kill()
        assert send(cluster, steady) == 1
        leader.start()
        cluster.wait_healthy()


def evicted_producer_carries_on(cluster: Cluster):
    cluster.create_topic("events")
    cluster.stele("config", "set", "--cluster", "memory.budget.producers=1")
    leader = cluster.leader("events")
    wait_for("the budget", lambda: leader.metric('stele_memory_budget_bytes{kind="producers"}') == 1)
    before = actions(leader, "producers")
    lines = "".join(f"{number:0200}\n" for number in range(100))
    cluster.stele("produce", "events", "-X", "batch.size=300", stdin=lines)
    assert cluster.stele("consume", "events", "--to", "end").stdout == lines
    assert actions(leader, "producers") > before + 1  # so it returned after an eviction


def each_node_is_charged_for_its_own_replicas(cluster: Cluster):
    cluster.stele("topic", "delete", "orders", "events")
    cluster.stele("config", "set", "--cluster", "memory.budget.metadata=1MiB")
    controller = cluster[cluster.controller_id()]
    follower = next(node for node in cluster.nodes if node is not controller)
    create = ("topic", "create", "wide", "-p", 64, "-X", "client.id=planner")
    refused = cluster.stele(*create, via=follower.address, check=False)
    assert refused.returncode != 0 and "memory.budget.metadata" in refused.stderr, refused.stderr
    assert "client 'planner'" in controller.log_text()
    cluster.stele(*create, "-r", 1)
    refused = cluster.stele("partition", "reassign", *(f"wide/{number}=1,2,3" for number in range(64)), check=False)
    assert refused.returncode != 0 and "memory.budget.metadata" in refused.stderr, refused.stderr


def budgets_hold(cluster: Cluster):
    retry_is_recognized_after_a_flood_and_a_failover(cluster)
    evicted_producer_carries_on(cluster)
    each_node_is_charged_for_its_own_replicas(cluster)


run_test(budgets_hold, settings={"num.network.threads": 2})
