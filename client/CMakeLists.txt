stele_module(client
    SOURCES
        admin/admin.c
        admin/admin_acls.c
        admin/admin_backup.c
        admin/admin_blockers.c
        admin/admin_cluster.c
        admin/admin_config.c
        admin/admin_group_list.c
        admin/admin_groups.c
        admin/admin_leaders.c
        admin/admin_listing.c
        admin/admin_logs.c
        admin/admin_mirror_status.c
        admin/admin_mirrors.c
        admin/admin_moves.c
        admin/admin_node.c
        admin/admin_offsets.c
        admin/admin_partitions.c
        admin/admin_quorum.c
        admin/admin_quotas.c
        admin/admin_topics.c
        admin/admin_txn.c
        admin/admin_users.c
        consumer/consumer.c
        consumer/consumer_buffer.c
        consumer/consumer_fetch.c
        consumer/consumer_reset.c
        consumer/consumer_session.c
        consumer/consumer_stats.c
        consumer/consumer_status.c
        consumer/consumer_topics.c
        consumer/record_list.c
        consumer/records.c
        core/calls.c
        core/client.c
        core/client_sasl.c
        core/client_settings.c
        core/client_token.c
        core/coordinator_link.c
        core/events.c
        core/fork.c
        core/group_member.c
        core/leaders.c
        core/nodes.c
        core/partition_set.c
        core/refresh.c
        core/setting_names.c
        core/turn.c
        group/group_assign.c
        group/group_commit.c
        group/group_consumer.c
        group/group_partitions.c
        group/group_rebalance.c
        group/group_requests.c
        mirror/mirror_compare.c
        mirror/mirror_ledger.c
        mirror/mirror_reader.c
        mirror/mirror_verify.c
        producer/partitioner.c
        producer/producer.c
        producer/producer_append.c
        producer/producer_control.c
        producer/producer_pause.c
        producer/producer_report.c
        producer/producer_request.c
        producer/producer_seal.c
        producer/producer_send.c
        producer/producer_split.c
        producer/producer_status.c
        producer/producer_topics.c
        producer/transactor.c
        producer/transactor_offsets.c
        producer/transactor_steps.c
        share/share_consumer.c
        share/share_delivery.c
        share/share_outcomes.c
        share/share_record.c
        share/share_routes.c
        share/share_session.c
    DEPS stele::proto)

# The exactly-once copier, which tests and the demo run. It is installed only as a source file.
if(STELE_BUILD_PROGRAMS)
    add_executable(copy_once examples/copy_once.c)
    target_include_directories(copy_once PRIVATE .)
    target_link_libraries(copy_once PRIVATE stele_flags stele::host)
endif()

if(NOT STELE_BUILD_TESTS)
    return()
endif()

# Gives the examples the project's warnings, and the linter a compile command. test_install.sh builds them.
add_library(stele_client_example OBJECT examples/consume_group.c examples/pool.c examples/worker.c test/paused_next.c)
target_include_directories(stele_client_example PRIVATE .)
target_link_libraries(stele_client_example PRIVATE stele_flags)

add_library(stele_client_peer STATIC test/peer.c test/peer_group.c test/producer_world.c)
target_link_libraries(stele_client_peer PRIVATE stele_flags PUBLIC stele::client stele_test_support)

stele_test(test/test_admin.c DEPS stele_client_peer)
stele_test(test/test_admin_backup.c DEPS stele_client_peer)
stele_test(test/test_admin_calls.c DEPS stele_client_peer)
stele_test(test/test_admin_cluster.c DEPS stele_client_peer)
stele_test(test/test_admin_groups.c DEPS stele_client_peer)
stele_test(test/test_admin_mirrors.c DEPS stele_client_peer)
stele_test(test/test_admin_moves.c DEPS stele_client_peer)
stele_test(test/test_calls.c DEPS stele_client_peer)
stele_test(test/test_client.c DEPS stele_client_peer)
stele_test(test/test_cluster.c DEPS stele_client_peer)
stele_test(test/test_consumer.c DEPS stele_client_peer)
stele_test(test/test_consumer_compacted.c DEPS stele_client_peer)
stele_test(test/test_consumer_reset.c DEPS stele_client_peer)
stele_test(test/test_frozen.c DEPS stele_client_peer)
stele_test(test/test_group_commit.c DEPS stele_client_peer)
stele_test(test/test_group_consumer.c DEPS stele_client_peer)
stele_test(test/test_group_pace.c DEPS stele_client_peer)
stele_test(test/test_group_pools.c DEPS stele_client_peer)
stele_test(test/test_group_topics.c DEPS stele_client_peer)
stele_test(test/test_partitioner.c DEPS stele::client)
stele_test(test/test_producer.c DEPS stele_client_peer)
stele_test(test/test_producer_abort.c DEPS stele_client_peer)
stele_test(test/test_producer_once.c DEPS stele_client_peer)
stele_test(test/test_producer_pace.c DEPS stele_client_peer)
stele_test(test/test_producer_topics.c DEPS stele_client_peer)
stele_test(test/test_transactor.c DEPS stele_client_peer)
stele_test(test/test_mirror_compare.c DEPS stele::client)
stele_test(test/test_share_consumer.c DEPS stele_client_peer)
stele_test(test/test_setting_names.c DEPS stele_client_peer)
stele_test(test/test_share_delivery.c DEPS stele_client_peer)
