stele_module(node
    SOURCES
        active.c
        active_elections.c
        active_nodes.c
        active_partitions.c
        active_reassign.c
        active_recovery.c
        active_scan.c
        authorize.c
        clock_monitor.c
        controller.c
        controller_life.c
        controller_rounds.c
        controller_settings.c
        departure.c
        dispatch.c
        fetch_hold.c
        formation.c
        formation_file.c
        forward.c
        forward_api.c
        handle_admin.c
        handle_delete_records.c
        handle_describe_cluster.c
        handle_describe_topic.c
        handle_fetch.c
        handle_list_offsets.c
        handle_log.c
        handle_log_dirs.c
        handle_metadata.c
        handle_nodes.c
        handle_produce.c
        handle_producer_id.c
        handle_quorum.c
        handle_replica_fetch.c
        handle_settings.c
        handle_status.c
        handle_update_level.c
        handle_voters.c
        isr_wish.c
        isr_wishes.c
        leader_search.c
        life.c
        listeners.c
        log_inquiry.c
        metadata_image.c
        metadata_image_cluster.c
        metadata_image_settings.c
        metadata_install.c
        metadata_log.c
        metadata_quorum.c
        metadata_replay.c
        metadata_serve.c
        metadata_snapshot.c
        metadata_tail.c
        metrics_text.c
        moves.c
        node.c
        nodes.c
        observe.c
        observe_cluster.c
        partition.c
        partition_describe.c
        partition_doubt.c
        partition_flush.c
        partition_follow.c
        partition_integrity.c
        partition_move.c
        partition_name.c
        partition_open.c
        partition_read.c
        partition_repair.c
        partition_replica.c
        partition_suspend.c
        partition_truncate.c
        peer_list.c
        peers.c
        places.c
        reconcile.c
        reconcile_open.c
        removal.c
        replica_fetcher.c
        replica_session.c
        samples.c
        session.c
        setting_shadows.c
        settings.c
        shard.c
        slowlog.c
        told_nodes.c
        throttle.c
        topic_make.c
        topic_place.c
        topic_remove.c
        turn_call.c
    DEPS stele::storage stele::replication)

# A node with its shards, jobs and connections in drawn order, for the tests.
add_library(stele_node_world STATIC
    test/node_script.c
    test/node_world.c
    test/node_world_requests.c
    test/topic_life.c)
target_link_libraries(stele_node_world PRIVATE stele_flags PUBLIC stele_test_support stele::node stele::sim)

# All of replication and node with guards that can be switched off (replication/guard.h), for cluster-tests/sim. Who links it
# takes nothing from the libraries of the two. Builds for users and with sanitizers do without.
if(STELE_DCHECKS AND NOT STELE_SANITIZE)
    add_library(stele_guarded OBJECT test/guarded.c)
    foreach(module replication node)
        get_target_property(sources stele_${module} SOURCES)
        list(TRANSFORM sources PREPEND ${CMAKE_SOURCE_DIR}/${module}/)
        target_sources(stele_guarded PRIVATE ${sources})
    endforeach()
    target_compile_definitions(stele_guarded PRIVATE STELE_MUTATIONS)
    target_link_libraries(stele_guarded PRIVATE stele_flags stele::storage stele::replication)
    add_executable(node_node_guarded test/test_node.c)
    target_compile_definitions(node_node_guarded PRIVATE STELE_MUTATIONS)
    target_link_libraries(node_node_guarded PRIVATE stele_flags stele_guarded stele_node_world)
endif()

stele_test(test/test_active_partitions.c DEPS stele_node_world)
stele_test(test/test_formation_file.c DEPS stele_node_world)
stele_fuzz(test/fuzz_formation_file.c DEPS stele::node CORPUS test/corpus/formation_file)
stele_test(test/test_listeners.c DEPS stele::node)
stele_test(test/test_metadata_image.c DEPS stele_node_world)
stele_test(test/test_metadata_snapshot.c DEPS stele_node_world)
stele_test(test/test_metadata_tail.c DEPS stele_node_world)
stele_test(test/test_node.c DEPS stele_node_world)
stele_test(test/test_node_disk.c DEPS stele_node_world)
stele_test(test/test_node_faults.c DEPS stele_node_world)
stele_test(test/test_node_fetch.c DEPS stele_node_world)
stele_test(test/test_node_log.c DEPS stele_node_world)
stele_test(test/test_node_moves.c DEPS stele_node_world)
stele_test(test/test_node_produce.c DEPS stele_node_world)
stele_test(test/test_node_session.c DEPS stele_node_world)
stele_test(test/test_node_settings.c DEPS stele_node_world)
stele_test(test/test_node_status.c DEPS stele_node_world)
stele_test(test/test_node_stop.c DEPS stele_node_world)
stele_test(test/test_node_topics.c DEPS stele_node_world)
stele_test(test/test_node_truncate.c DEPS stele_node_world)
stele_test(test/test_throttle.c DEPS stele::node stele_test_support)
stele_test(test/test_topic_ops.c DEPS stele_node_world)
stele_fuzz(test/fuzz_metadata_tail.c DEPS stele::node CORPUS test/corpus/metadata_tail)
