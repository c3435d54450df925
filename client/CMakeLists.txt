stele_module(client
    SOURCES
        admin.c
        admin_acls.c
        admin_blockers.c
        admin_cluster.c
        admin_config.c
        admin_group_list.c
        admin_groups.c
        admin_leaders.c
        admin_listing.c
        admin_logs.c
        admin_mirror_status.c
        admin_mirrors.c
        admin_moves.c
        admin_node.c
        admin_offsets.c
        admin_partitions.c
        admin_quorum.c
        admin_quotas.c
        admin_topics.c
        admin_txn.c
        admin_users.c
        client.c
        client_sasl.c
        client_settings.c
        consumer.c
        consumer_fetch.c
        consumer_reset.c
        consumer_session.c
        consumer_status.c
        coordinator_link.c
        group_commit.c
        group_consumer.c
        group_member.c
        group_partitions.c
        group_rebalance.c
        group_requests.c
        leaders.c
        mirror_compare.c
        mirror_ledger.c
        mirror_reader.c
        mirror_verify.c
        nodes.c
        partition_set.c
        partitioner.c
        producer.c
        producer_send.c
        producer_split.c
        records.c
        refresh.c
        transactor.c
        transactor_offsets.c
        transactor_steps.c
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

# Gives the example the project's warnings, and the linter a compile command. test_install.sh runs it.
add_library(stele_client_example OBJECT examples/consume_group.c)
target_include_directories(stele_client_example PRIVATE .)
target_link_libraries(stele_client_example PRIVATE stele_flags)

add_library(stele_client_peer STATIC test/peer.c test/peer_group.c test/producer_world.c)
target_link_libraries(stele_client_peer PRIVATE stele_flags PUBLIC stele::client stele_test_support)

stele_test(test/test_admin.c DEPS stele_client_peer)
stele_test(test/test_admin_cluster.c DEPS stele_client_peer)
stele_test(test/test_admin_groups.c DEPS stele_client_peer)
stele_test(test/test_admin_mirrors.c DEPS stele_client_peer)
target_sources(client_admin_mirrors PRIVATE mirror_reader.c mirror_verify.c)
target_compile_definitions(client_admin_mirrors PRIVATE STELE_MUTATIONS)
stele_test(test/test_admin_moves.c DEPS stele_client_peer)
stele_test(test/test_client.c DEPS stele_client_peer)
stele_test(test/test_cluster.c DEPS stele_client_peer)
stele_test(test/test_consumer.c DEPS stele_client_peer)
stele_test(test/test_consumer_compacted.c DEPS stele_client_peer)
stele_test(test/test_consumer_reset.c DEPS stele_client_peer)
stele_test(test/test_frozen.c DEPS stele_client_peer)
stele_test(test/test_group_commit.c DEPS stele_client_peer)
stele_test(test/test_group_consumer.c DEPS stele_client_peer)
stele_test(test/test_partitioner.c DEPS stele::client)
stele_test(test/test_producer.c DEPS stele_client_peer)
stele_test(test/test_producer_abort.c DEPS stele_client_peer)

# These tests have their own copies of the files with guards, which their argument can switch off.
stele_test(test/test_producer_once.c DEPS stele_client_peer)
target_sources(client_producer_once PRIVATE producer_send.c)
target_compile_definitions(client_producer_once PRIVATE STELE_MUTATIONS)
stele_test(test/test_transactor.c DEPS stele_client_peer)
target_sources(client_transactor PRIVATE admin_blockers.c group_requests.c transactor_offsets.c transactor_steps.c)
target_compile_definitions(client_transactor PRIVATE STELE_MUTATIONS)

stele_test(test/test_mirror_compare.c DEPS stele::client)
target_sources(client_mirror_compare PRIVATE mirror_compare.c mirror_ledger.c)
target_compile_definitions(client_mirror_compare PRIVATE STELE_MUTATIONS)
