stele_module(coordinator
    SOURCES
        accounts.c
        admission.c
        assignor.c
        check.c
        classic.c
        classic_describe.c
        classic_group.c
        classic_join.c
        classic_members.c
        classic_rebalance.c
        classic_requests.c
        classic_store.c
        consumer_group.c
        consumer_protocol.c
        consumer_store.c
        describe.c
        extent.c
        footprint.c
        groups.c
        heartbeat.c
        ledger.c
        markers.c
        members.c
        migration.c
        mixed_members.c
        mixed_requests.c
        offsets.c
        ownership.c
        pacer.c
        partition_set.c
        pattern.c
        pcre_pattern.c
        pending.c
        protocols.c
        rebalance.c
        records.c
        regex.c
        regex_class.c
        regex_compile.c
        replay.c
        step.c
        history.c
        group_table.c
        emit.c
        subscriptions.c
        topics.c
        txn_add.c
        txn_check.c
        txn_describe.c
        txn_end.c
        txn_expiry.c
        txn_ids.c
        txn_init.c
        txn_lifecycle.c
        txn_records.c
        txn_step.c
        txn_store.c
    DEPS stele::proto PkgConfig::PCRE2)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

add_library(stele_group_machine STATIC test/classic_consumer.c test/consumer.c test/machine.c)
target_link_libraries(stele_group_machine PRIVATE stele_flags PUBLIC stele_test_support stele::coordinator)

stele_test(test/test_assignor.c DEPS stele::coordinator)
stele_test(test/test_check.c DEPS stele_group_machine)
stele_test(test/test_pattern.c DEPS stele::coordinator)
stele_fuzz(test/fuzz_pattern.c DEPS stele::coordinator CORPUS test/corpus/pattern)
stele_test(test/test_records.c DEPS stele_group_machine stele_txn_rig ARGS ${CMAKE_BINARY_DIR}/samples)
set_tests_properties(coordinator_records PROPERTIES FIXTURES_REQUIRED samples)
stele_fuzz(test/fuzz_consumer_protocol.c DEPS stele_group_machine CORPUS test/corpus/consumer_protocol)
stele_fuzz(test/fuzz_replay.c DEPS stele_group_machine CORPUS test/corpus/replay)

# These tests have their own copies of the files with guards, which their argument can switch off.
add_library(stele_group_guards OBJECT
    classic_join.c classic_members.c classic_rebalance.c classic_requests.c classic_store.c describe.c heartbeat.c
    markers.c members.c migration.c mixed_requests.c offsets.c ownership.c pending.c)
target_compile_definitions(stele_group_guards PUBLIC STELE_MUTATIONS)
target_link_libraries(stele_group_guards PRIVATE stele_flags stele::proto)
stele_test(test/test_budgets.c DEPS stele_group_machine)
stele_test(test/test_classic.c DEPS stele_group_guards stele_group_machine)
stele_test(test/test_membership.c DEPS stele_group_guards stele_group_machine)
stele_test(test/test_migration.c DEPS stele_group_guards stele_group_machine)
stele_test(test/test_model.c DEPS stele_group_guards stele_group_machine)
stele_test(test/test_offsets.c DEPS stele_group_guards stele_group_machine)

add_library(stele_txn_rig STATIC test/txn_model.c test/txn_rig.c)
target_link_libraries(stele_txn_rig PRIVATE stele_flags PUBLIC stele_test_support stele::coordinator)
stele_fuzz(test/fuzz_txn_replay.c DEPS stele_txn_rig CORPUS test/corpus/txn_replay)
add_library(stele_txn_guards OBJECT txn_add.c txn_end.c txn_expiry.c txn_init.c txn_lifecycle.c txn_step.c txn_store.c)
target_compile_definitions(stele_txn_guards PUBLIC STELE_MUTATIONS)
target_link_libraries(stele_txn_guards PRIVATE stele_flags stele::proto)
stele_test(test/test_transactions.c DEPS stele_txn_guards stele_txn_rig)
