add_subdirectory(chaos)

# stele_sampled_test(NAME COMMAND ... SAMPLE ... WHOLE ...): the test NAME runs the command with the options of SAMPLE,
# which select fixed seeds. NAME_long, which `make test-long` runs, has those of WHOLE.
function(stele_sampled_test name)
    cmake_parse_arguments(arg "" "" "COMMAND;SAMPLE;WHOLE" ${ARGN})
    add_test(NAME ${name} COMMAND ${arg_COMMAND} ${arg_SAMPLE})
    set_tests_properties(${name} PROPERTIES LABELS sim TIMEOUT 1800)
    add_test(NAME ${name}_long COMMAND ${arg_COMMAND} ${arg_WHOLE})
    set_tests_properties(${name}_long PROPERTIES LABELS long TIMEOUT 7200)
endfunction()

# The simulator's parts; header checks come with the module.
add_library(stele_sim STATIC
    sim/runtime/sim_disk.c
    sim/runtime/sim_disk_crash.c
    sim/runtime/sim_disk_faults.c
    sim/runtime/sim_file_loss.c
    sim/runtime/sim_heap.c
    sim/runtime/sim_image.c
    sim/runtime/sim_names.c)
add_library(stele::sim ALIAS stele_sim)
target_link_libraries(stele_sim PRIVATE stele_flags PUBLIC stele::base)

add_library(stele_disk_test_support STATIC test/disk_support.c)
target_link_libraries(stele_disk_test_support PRIVATE stele_flags PUBLIC stele_test_support stele::sim)
stele_test(test/test_sim_disk.c DEPS stele_disk_test_support)
stele_test(test/test_sim_disk_faults.c DEPS stele_disk_test_support)
stele_test(test/test_sim_heap.c DEPS stele::sim)

# The world: nodes and clients of the real core on virtual time.
add_library(stele_sim_world STATIC
    sim/runtime/cluster_log.c
    sim/runtime/sim_bucket.c
    sim/runtime/sim_client.c
    sim/runtime/sim_io_thread.c
    sim/runtime/sim_journal.c
    sim/runtime/sim_net.c
    sim/runtime/sim_net_faults.c
    sim/runtime/sim_process.c
    sim/runtime/sim_server.c
    sim/runtime/sim_world.c)
add_library(stele::sim_world ALIAS stele_sim_world)
target_link_libraries(stele_sim_world PRIVATE stele_flags PUBLIC stele::sim stele::node stele::client stele_seeded_crypto)
stele_test(test/test_sim_bucket.c DEPS stele::sim_world)
stele_test(test/test_sim_log_files.c DEPS stele::sim_world stele_log_world)

add_executable(sim_log_crash
    sim/log/log_clean.c
    sim/log/log_model.c
    sim/log/log_rot.c
    sim/log/log_verify.c
    sim/log/log_workload.c
    sim/log/sim_log_crash.c)
target_link_libraries(sim_log_crash PRIVATE stele_flags stele_keyed_model stele::sim stele::storage)
stele_sampled_test(sim_log_crash COMMAND sim_log_crash SAMPLE --crashes 25000 WHOLE --crashes 100000)

include(sim/simulator.cmake)
add_executable(sim_cluster sim/cluster/sim_cluster.c)
target_link_libraries(sim_cluster PRIVATE stele_flags sim_cluster_objects)
set_target_properties(sim_cluster PROPERTIES OUTPUT_NAME stele-sim)
# Without --seeds it runs 2,000, and requires that they reach every marked place.
stele_sampled_test(sim_node COMMAND sim_cluster --one-node SAMPLE --seeds 300)
# Runs on all cores, half of them strict; and runs that must fail, for what they do not reach and for what is not acknowledged.
stele_sampled_test(cluster_seeds COMMAND sim_cluster --half-strict --reach-all --acknowledged 1000
                   SAMPLE --seeds 150 WHOLE --seeds 500)
set(must_fail [[said=$("$0" --seeds 2 $1 2>&1 >/dev/null) && exit 1 || grep "$2" <<<"$said"]])
add_test(NAME cluster_seeds_reach COMMAND bash -c ${must_fail} $<TARGET_FILE:sim_cluster> --reach-all "never reached")
add_test(NAME cluster_seeds_acknowledge COMMAND bash -c ${must_fail} $<TARGET_FILE:sim_cluster> "--acknowledged 1000000"
                                                "too little is acknowledged")
set_tests_properties(cluster_seeds_reach cluster_seeds_acknowledge PROPERTIES LABELS sim TIMEOUT 600)
add_test(NAME sim_config COMMAND sim_cluster --config ${CMAKE_CURRENT_SOURCE_DIR}/sim/example.conf --seeds 4)
# The script of a run in a shape of its own is that run again, and another than the seed's alone.
set(replays [=[run=$("$0" --seed 3 --config <(echo "$1") --script-out "$1.script") &&
    [ "$run" = "$("$0" --script "$1.script")" ] && [ "$run" != "$("$0" --seed 3)" ]]=])
foreach(shape clients partitions)
    add_test(NAME sim_config_${shape} COMMAND bash -c ${replays} $<TARGET_FILE:sim_cluster> sim.${shape}=1)
endforeach()
add_test(NAME sim_config_strict COMMAND bash -c ${replays} $<TARGET_FILE:sim_cluster> sim.budget=strict)
add_test(NAME sim_config_piped COMMAND bash -c [[exec "$0" --seeds 2 --jobs 1 --config <(echo sim.seconds=20)]]
                                       $<TARGET_FILE:sim_cluster>)
set_tests_properties(sim_config sim_config_piped sim_config_clients sim_config_partitions sim_config_strict
                     PROPERTIES LABELS sim TIMEOUT 600)

# What the tests find with each guard switched off (base/guard.h).
if(STELE_MUTATIONS)
    set(test_mutations ${CMAKE_CURRENT_SOURCE_DIR}/sim/test_mutations.sh)
    add_test(NAME sim_mutations COMMAND ${test_mutations} --quick ${CMAKE_BINARY_DIR}/bin)
    set_tests_properties(sim_mutations PROPERTIES LABELS sim TIMEOUT 1500 COST 1000 PROCESSORS 2) # long: start it first
    add_test(NAME sim_mutations_long COMMAND ${test_mutations} ${CMAKE_BINARY_DIR}/bin)
    set_tests_properties(sim_mutations_long PROPERTIES LABELS long TIMEOUT 7200 PROCESSORS 2)
endif()

include(sim/scenarios.cmake)

foreach(name migration power shares)
    stele_sampled_test(sim_${name} COMMAND sim_cluster --config ${CMAKE_CURRENT_SOURCE_DIR}/sim/${name}.conf
                       SAMPLE --seeds 4 WHOLE --seeds 8)
endforeach()

# One seed for each kind of gray fault.
add_test(NAME sim_gray COMMAND sim_cluster --jobs 1 --gray --seeds 10)
set_tests_properties(sim_gray PROPERTIES LABELS sim TIMEOUT 600)

# Two clusters and a mirror.
foreach(arguments "faults --seeds 12 --reach-all" "unclean --seeds 6" "collision --seeds 8" "deposed --seeds 2"
                  "purged --seeds 4" "crashes --seeds 6" "cleaned --seeds 2" "stale --seeds 6"
                  "recopied --seeds 4")
    string(REPLACE " " ";" arguments ${arguments})
    list(GET arguments 0 name)
    add_test(NAME sim_mirror_${name} COMMAND sim_cluster --jobs 1 --mirror ${arguments})
    set_tests_properties(sim_mirror_${name} PROPERTIES LABELS sim TIMEOUT 600)
endforeach()

# A cluster with a bucket.
foreach(arguments "faults --seeds 20 --reach-all" "unclean --seeds 20" "mirror --seeds 4" "restore --seeds 12"
        "history --seeds 4" "clone --seeds 4" "rollback --seeds 8")
    string(REPLACE " " ";" arguments ${arguments})
    list(GET arguments 0 name)
    add_test(NAME sim_tier_${name} COMMAND sim_cluster --jobs 1 --tier ${arguments})
    set_tests_properties(sim_tier_${name} PROPERTIES LABELS sim TIMEOUT 600)
endforeach()

# Unit tests on three simulated nodes.
add_library(stele_cluster_nodes STATIC test/cluster_nodes.c)
target_link_libraries(stele_cluster_nodes PRIVATE stele_flags PUBLIC stele::sim_world stele::storage)
add_library(stele_one_partition STATIC test/one_partition.c)
target_link_libraries(stele_one_partition PRIVATE stele_flags PUBLIC stele_cluster_nodes stele_test_support)
add_executable(sim_log_damage
    sim/log/damage_check.c
    sim/log/damage_faults.c
    sim/log/damage_history.c
    sim/log/sim_log_damage.c)
target_link_libraries(sim_log_damage PRIVATE stele_flags stele_one_partition)
stele_sampled_test(sim_log_damage COMMAND sim_log_damage SAMPLE --share 17 WHOLE --share 1)
stele_test(test/test_cluster_file_loss.c DEPS stele_one_partition)
stele_test(test/test_cluster_disks.c DEPS stele_one_partition)
stele_test(test/test_cluster_coordinator.c DEPS stele_one_partition)
stele_test(test/test_cluster_transactions.c DEPS stele_one_partition stele_node_world)
stele_test(test/test_cluster_routed_call.c DEPS stele_one_partition)
foreach(name backup restore tier_chains tier_reads)
    stele_test(test/test_cluster_${name}.c DEPS stele_one_partition)
endforeach()
stele_test(test/test_cluster_request_time.c DEPS stele_one_partition)
stele_test(test/test_cluster_compacted_repair.c DEPS stele_one_partition)
stele_test(test/test_cluster_compaction.c DEPS stele_one_partition)
target_sources(cluster-tests_cluster_compaction PRIVATE ../node/test/keyed_log.c)
stele_test(test/test_cluster_deposed.c DEPS stele_one_partition)
target_sources(cluster-tests_cluster_deposed PRIVATE sim/cluster/cluster_kafka.c)
stele_test(test/test_cluster_forward.c DEPS stele_cluster_nodes stele_test_support)
stele_test(test/test_cluster_group_client.c DEPS stele_one_partition)
stele_test(test/test_cluster_no_quorum.c DEPS stele_one_partition)
target_sources(cluster-tests_cluster_no_quorum PRIVATE sim/cluster/cluster_kafka.c)
stele_test(test/test_cluster_pace.c DEPS stele_one_partition)
stele_test(test/test_cluster_producer_ids.c DEPS stele_one_partition)
stele_test(test/test_cluster_membership.c DEPS stele_one_partition)
stele_test(test/test_cluster_single.c DEPS stele_one_partition)
stele_test(test/test_cluster_elections.c DEPS stele_one_partition)
stele_test(test/test_cluster_metadata_files.c DEPS stele_one_partition)
stele_test(test/test_cluster_handover.c DEPS stele_one_partition)
stele_test(test/test_cluster_memory.c DEPS stele_one_partition)
stele_test(test/test_cluster_metrics.c DEPS stele_one_partition)
stele_test(test/test_cluster_failover_wait.c DEPS stele_one_partition)
stele_test(test/test_cluster_links.c DEPS stele_one_partition)
stele_test(test/test_cluster_min_isr.c DEPS stele_one_partition)
stele_test(test/test_cluster_cordon.c DEPS stele_one_partition)
stele_test(test/test_cluster_roles.c DEPS stele_one_partition)
target_sources(cluster-tests_cluster_roles PRIVATE sim/cluster/cluster_kafka.c)
stele_test(test/test_cluster_topic_defaults.c DEPS stele_one_partition)
stele_test(test/test_cluster_losses.c DEPS stele_one_partition)
stele_test(test/test_cluster_replicas.c DEPS stele_one_partition)
stele_test(test/test_cluster_repair.c DEPS stele_one_partition)
stele_test(test/test_cluster_quarantine.c DEPS stele_one_partition)
stele_test(test/test_cluster_sasl.c DEPS stele_one_partition)
stele_test(test/test_cluster_scrub.c DEPS stele_one_partition)
stele_test(test/test_cluster_retention.c DEPS stele_one_partition)
stele_test(test/test_cluster_uploads.c DEPS stele_one_partition)
stele_test(test/test_cluster_history.c DEPS stele_one_partition)
stele_test(test/test_cluster_writers.c DEPS stele_one_partition)
foreach(name uploads history writers)
    target_sources(cluster-tests_cluster_${name} PRIVATE test/uploaded_partition.c ../node/test/keyed_log.c)
endforeach()
stele_test(test/test_cluster_share.c DEPS stele_one_partition)
target_sources(cluster-tests_cluster_share PRIVATE test/uploaded_partition.c ../node/test/keyed_log.c)
stele_test(test/test_cluster_in_sync.c DEPS stele_one_partition)
stele_test(test/test_cluster_throttle.c DEPS stele_one_partition)
stele_test(test/test_cluster_fetch_limits.c DEPS stele_one_partition)
stele_test(test/test_cluster_start_topics.c DEPS stele_cluster_nodes stele_test_support)
stele_test(test/test_cluster_topics.c DEPS stele_cluster_nodes stele_test_support)
stele_test(test/test_cluster_voters.c DEPS stele_cluster_nodes stele_test_support)
stele_test(test/test_cluster_frozen.c DEPS stele_cluster_nodes stele_test_support)
stele_test(test/test_cluster_quorum_loss.c DEPS stele_cluster_nodes stele_test_support)
stele_test(test/test_cluster_replaced.c DEPS stele_cluster_nodes stele_test_support)
stele_test(test/test_replicas.c DEPS stele_one_partition)
stele_test(test/test_cluster_life.c DEPS stele::sim_world stele::storage stele_test_support)
stele_test(test/test_vfs.c DEPS stele::sim stele::host)

# For kafka/test_kafka_agrees.sh.
add_executable(write_logs
    kafka/made_log.c
    kafka/write_logs.c)
target_link_libraries(write_logs PRIVATE stele_flags stele_test_support stele::host stele::storage)
add_executable(write_cleaned kafka/write_cleaned.c)
target_link_libraries(write_cleaned PRIVATE stele_flags stele_keyed_model stele::host)
add_dependencies(write_logs write_cleaned)

# For kafka/test_messages.sh.
add_executable(kafka_echo kafka/kafka_echo.c)
target_link_libraries(kafka_echo PRIVATE stele_flags stele::host stele::proto)

# Files that real Kafka wrote. The samples are unpacked once a build directory.
set(samples ${CMAKE_BINARY_DIR}/samples)
add_test(NAME kafka_samples_unpack COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/kafka/unpack.sh ${samples})
set_tests_properties(kafka_samples_unpack PROPERTIES FIXTURES_SETUP samples LABELS unit)
add_library(stele_samples STATIC kafka/expected_dump.c kafka/sample_files.c)
target_link_libraries(stele_samples PRIVATE stele_flags PUBLIC stele_test_support stele::sim)
stele_test(kafka/test_samples.c DEPS stele_samples stele::storage ARGS ${samples})
stele_test(kafka/test_diverged.c DEPS stele_samples stele_one_partition ARGS ${samples})
set_tests_properties(cluster-tests_samples cluster-tests_diverged PROPERTIES FIXTURES_REQUIRED samples)
add_executable(flips
    kafka/flip_fields.c
    kafka/flip_list.c
    kafka/flips.c)
target_link_libraries(flips PRIVATE stele_flags stele_samples stele::storage)
add_test(NAME kafka_flips_long COMMAND flips ${samples} ${CMAKE_CURRENT_SOURCE_DIR}/kafka/undetectable-flips.txt long)
set_tests_properties(kafka_flips_long PROPERTIES FIXTURES_REQUIRED samples LABELS long TIMEOUT 3600)
