# The sources of stele-sim. Paths are relative to cluster-tests.
add_library(sim_strict_checker STATIC
    sim/cluster/cluster_excuses.c
    sim/cluster/cluster_ledger.c
    sim/cluster/cluster_outcomes.c
    sim/cluster/cluster_strict.c
    sim/cluster/cluster_strict_end.c)
target_link_libraries(sim_strict_checker PRIVATE stele_flags PUBLIC stele::sim_world)
stele_test(sim/cluster/test_strict_checker.c DEPS sim_strict_checker)

add_library(sim_cluster_objects OBJECT
    sim/cluster/cluster_book.c
    sim/cluster/cluster_book_txn.c
    sim/cluster/cluster_budget.c
    sim/cluster/cluster_changes.c
    sim/cluster/cluster_classic.c
    sim/cluster/cluster_classic_check.c
    sim/cluster/cluster_client.c
    sim/cluster/cluster_compaction.c
    sim/cluster/cluster_config.c
    sim/cluster/cluster_faults.c
    sim/cluster/cluster_file_loss.c
    sim/cluster/cluster_groups.c
    sim/cluster/cluster_groups_check.c
    sim/cluster/cluster_mixed.c
    sim/cluster/cluster_kafka.c
    sim/cluster/cluster_kafka_clients.c
    sim/cluster/cluster_kafka_consumer.c
    sim/cluster/cluster_kafka_producer.c
    sim/cluster/cluster_keys.c
    sim/cluster/cluster_limits.c
    sim/cluster/cluster_operator.c
    sim/cluster/cluster_peer.c
    sim/cluster/cluster_plan.c
    sim/cluster/cluster_quorum.c
    sim/cluster/cluster_reader.c
    sim/cluster/cluster_replace.c
    sim/cluster/cluster_replicas.c
    sim/cluster/cluster_rot.c
    sim/cluster/cluster_salvage.c
    sim/cluster/cluster_script.c
    sim/cluster/cluster_share_kafka.c
    sim/cluster/cluster_share_letters.c
    sim/cluster/cluster_shares.c
    sim/cluster/cluster_shares_check.c
    sim/cluster/cluster_stalls.c
    sim/cluster/cluster_state_rot.c
    sim/cluster/cluster_states.c
    sim/cluster/cluster_tiers.c
    sim/cluster/cluster_times.c
    sim/cluster/cluster_try.c
    sim/cluster/cluster_txn_audit.c
    sim/cluster/cluster_txn_kafka.c
    sim/cluster/cluster_txn_native.c
    sim/cluster/cluster_txns.c
    sim/cluster/cluster_watch.c
    sim/cluster/cluster_world.c
    sim/mirror/mirror_audit.c
    sim/mirror/mirror_cases.c
    sim/mirror/mirror_clients.c
    sim/mirror/mirror_faults.c
    sim/mirror/mirror_log.c
    sim/mirror/mirror_operator.c
    sim/mirror/mirror_world.c
    sim/node/node_admin.c
    sim/node/node_faults.c
    sim/node/node_model.c
    sim/node/node_moves.c
    sim/node/node_rot.c
    sim/node/node_script.c
    sim/node/node_synced.c
    sim/node/sim_node.c
    sim/tier/tier_audit.c
    sim/tier/tier_bucket.c
    sim/tier/tier_cases.c
    sim/tier/tier_objects.c
    sim/tier/tier_restore.c)
target_link_libraries(sim_cluster_objects PRIVATE stele_flags PUBLIC sim_strict_checker stele::sim_world stele::storage)
