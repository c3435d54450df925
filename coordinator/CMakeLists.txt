stele_module(coordinator
    SOURCES
        classic/classic.c
        classic/classic_describe.c
        classic/classic_group.c
        classic/classic_join.c
        classic/classic_members.c
        classic/classic_rebalance.c
        classic/classic_requests.c
        classic/classic_store.c
        common/assignor.c
        common/consumer_protocol.c
        common/ledger.c
        common/partition_set.c
        common/records.c
        consumer/consumer_group.c
        consumer/consumer_store.c
        consumer/heartbeat.c
        consumer/migration.c
        consumer/mixed_requests.c
        consumer/share_heartbeat.c
        groups/check.c
        groups/describe.c
        groups/uncommitted.c
        groups/groups.c
        groups/replay.c
        members/admission.c
        members/members.c
        members/mixed_members.c
        members/ownership.c
        members/rebalance.c
        offsets/markers.c
        offsets/offsets.c
        offsets/pending.c
        offsets/share_state.c
        patterns/pacer.c
        patterns/pattern.c
        patterns/pcre_pattern.c
        patterns/regex.c
        patterns/regex_class.c
        patterns/regex_compile.c
        share/letter_fault.c
        share/window.c
        state/accounts.c
        state/emit.c
        state/extent.c
        state/footprint.c
        state/group_table.c
        state/history.c
        state/protocols.c
        state/step.c
        state/subscriptions.c
        state/topics.c
        transactions/txn_add.c
        transactions/txn_check.c
        transactions/txn_describe.c
        transactions/txn_end.c
        transactions/txn_expiry.c
        transactions/txn_ids.c
        transactions/txn_init.c
        transactions/txn_lifecycle.c
        transactions/txn_records.c
        transactions/txn_step.c
        transactions/txn_store.c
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
stele_fuzz(test/fuzz_share_window.c DEPS stele::coordinator stele_test_support CORPUS test/corpus/share_window)

stele_test(test/test_budgets.c DEPS stele_group_machine)
stele_test(test/test_classic.c DEPS stele_group_machine)
stele_test(test/test_membership.c DEPS stele_group_machine)
stele_test(test/test_migration.c DEPS stele_group_machine)
stele_test(test/test_model.c DEPS stele_group_machine)
stele_test(test/test_offsets.c DEPS stele_group_machine)
stele_test(test/test_share_groups.c DEPS stele_group_machine)
stele_test(test/test_share_window.c DEPS stele_group_machine)

add_library(stele_txn_rig STATIC test/txn_model.c test/txn_rig.c)
target_link_libraries(stele_txn_rig PRIVATE stele_flags PUBLIC stele_test_support stele::coordinator)
stele_fuzz(test/fuzz_txn_replay.c DEPS stele_txn_rig CORPUS test/corpus/txn_replay)
stele_test(test/test_transactions.c DEPS stele_txn_rig)
