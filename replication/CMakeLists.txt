stele_module(replication
    SOURCES
        alter_partition.c
        clock_check.c
        compaction.c
        election.c
        election_scan.c
        fetch_session.c
        fetch_stream.c
        follower.c
        forced_election.c
        leader.c
        leader_isr.c
        log_choice.c
        mirror.c
        node_life.c
        placement.c
        quorum.c
        quorum_follower.c
        quorum_leader.c
        quorum_role.c
        quorum_vote.c
        quorum_voters.c
        reach.c
        reassignment.c
        registration.c
        registry.c
        types.c
        write_hold.c
    DEPS stele::base)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

add_library(stele_replication_test OBJECT test/partition_rules.c test/partition_text.c)
target_link_libraries(stele_replication_test PRIVATE stele_flags stele_test_support stele::replication)

stele_test(test/test_alter_partition.c DEPS stele_replication_test stele::replication)
stele_test(test/test_clock_check.c DEPS stele::replication)
stele_test(test/test_compaction.c DEPS stele::replication)
stele_test(test/test_election.c DEPS stele_replication_test stele::replication)
stele_test(test/test_fetch_session.c DEPS stele::replication)
stele_test(test/test_follower.c DEPS stele::replication)
stele_test(test/test_election_scan.c DEPS stele_replication_test stele::replication)
stele_test(test/test_log_choice.c DEPS stele_replication_test stele::replication)
stele_test(test/test_membership_model.c DEPS stele::replication)
stele_test(test/test_mirror.c DEPS stele::replication)
stele_test(test/test_node_life.c DEPS stele::replication)
stele_test(test/test_leader.c DEPS stele::replication)
stele_test(test/test_placement.c DEPS stele::replication)
stele_test(test/test_quorum.c DEPS stele::replication)
stele_test(test/test_reach.c DEPS stele::replication)
stele_test(test/test_registry.c DEPS stele::replication)
stele_test(test/test_types.c DEPS stele::replication)

# The models of a partition and of the quorum switch guards off and read the marks of what was reached (guard.h).
if(NOT STELE_MUTATIONS)
    return()
endif()

add_library(partition_world OBJECT
    test/partition_check.c
    test/partition_clients.c
    test/partition_controller.c
    test/partition_faults.c
    test/partition_log.c
    test/partition_node.c
    test/partition_rules.c
    test/partition_run.c)
target_link_libraries(partition_world PRIVATE stele_flags PUBLIC stele::replication)
add_executable(partition_sim test/partition_sim.c)
target_link_libraries(partition_sim PRIVATE stele_flags partition_world)
add_test(NAME sim_partition COMMAND partition_sim)
add_test(NAME sim_partition_mutations COMMAND partition_sim --mutations)
set_tests_properties(sim_partition sim_partition_mutations PROPERTIES LABELS sim TIMEOUT 900)
add_test(NAME sim_partition_long COMMAND partition_sim --seeds 1000000 30000)
set_tests_properties(sim_partition_long PROPERTIES LABELS long TIMEOUT 7200)
stele_test(test/test_partition_scenarios.c DEPS partition_world)

add_library(stele_quorum_world STATIC test/quorum_world.c test/quorum_world_check.c test/quorum_world_log.c)
target_link_libraries(stele_quorum_world PRIVATE stele_flags PUBLIC stele::replication)
add_executable(quorum_world test/quorum_world_run.c)
target_link_libraries(quorum_world PRIVATE stele_flags stele_quorum_world)
stele_test(test/test_quorum_scenarios.c DEPS stele_quorum_world)
add_test(NAME replication_quorum_world COMMAND quorum_world --seeds 80)
foreach(mutation 16 17 18 19 20 21 27)
    add_test(NAME replication_quorum_mutation_${mutation} COMMAND quorum_world --mutation ${mutation} --quick --seeds 50)
    set_tests_properties(replication_quorum_mutation_${mutation} PROPERTIES LABELS unit TIMEOUT 900)
endforeach()
add_test(NAME quorum_world_long COMMAND quorum_world --first 1000000 --seeds 20000)
set_tests_properties(replication_quorum_world PROPERTIES LABELS unit TIMEOUT 900)
set_tests_properties(quorum_world_long PROPERTIES LABELS long TIMEOUT 7200)
