stele_module(node
    SOURCES
        access/access.c
        access/access_filters.c
        access/access_guard.c
        access/quota_gate.c
        api/auto_create.c
        api/consumer_session.c
        api/dispatch.c
        api/failover_wait.c
        api/forward_call.c
        api/group_settings.c
        api/group_policy.c
        api/handle_acls.c
        api/handle_admin.c
        api/handle_alter_partition.c
        api/handle_backup.c
        api/handle_check_token.c
        api/handle_delete_records.c
        api/handle_describe_cluster.c
        api/handle_describe_producers.c
        api/handle_describe_topic.c
        api/handle_elect_leaders.c
        api/handle_fetch.c
        api/handle_find_coordinator.c
        api/handle_form.c
        api/handle_groups.c
        api/handle_hello.c
        api/handle_hold_writes.c
        api/handle_list_groups.c
        api/handle_list_offsets.c
        api/handle_list_transactions.c
        api/handle_log.c
        api/handle_log_dirs.c
        api/handle_metadata.c
        api/handle_mirror_progress.c
        api/handle_mirror_source.c
        api/handle_mirrors.c
        api/handle_nodes.c
        api/handle_offset_lag.c
        api/handle_produce.c
        api/handle_producer_id.c
        api/handle_quorum.c
        api/handle_quotas.c
        api/handle_reassign.c
        api/handle_replica_fetch.c
        api/handle_replica_health.c
        api/handle_sasl.c
        api/handle_settings.c
        api/handle_share.c
        api/handle_status.c
        api/handle_transactions.c
        api/handle_txn_markers.c
        api/handle_txn_offsets.c
        api/handle_update_level.c
        api/handle_users.c
        api/handle_voters.c
        api/listing.c
        api/relay.c
        api/start_topics.c
        api/turn_call.c
        backup/backup.c
        backup/backup_ends.c
        backup/backup_io.c
        backup/backup_lineage.c
        backup/backup_names.c
        backup/backup_source.c
        backup/broker_defaults.c
        backup/bucket_round.c
        backup/chain_walk.c
        backup/deletion_upload.c
        backup/lost_letters.c
        backup/predecessor.c
        backup/read_ahead.c
        backup/restored_dir.c
        backup/restored_log.c
        backup/restored_offsets.c
        backup/restored_stash.c
        backup/snapshot_history.c
        backup/snapshot_load.c
        backup/snapshot_uploader.c
        broker/broker.c
        broker/broker_rounds.c
        broker/broker_settings.c
        broker/broker_views.c
        broker/disk_monitor.c
        broker/forward.c
        broker/isr_wishes.c
        broker/life.c
        broker/moves.c
        broker/online_wait.c
        broker/places.c
        broker/preferred_dirs.c
        broker/producer_id_pool.c
        broker/reconcile.c
        broker/reconcile_open.c
        broker/registered_settings.c
        broker/removal.c
        broker/resignation.c
        broker/setting_shadows.c
        broker/topic_change.c
        controller.c
        call/attempt.c
        call/routed_call.c
        controller/active.c
        controller/active_nodes.c
        controller/active_partitions.c
        controller/active_recovery.c
        controller/active_scan.c
        controller/active_tiers.c
        controller/admission.c
        controller/change_log.c
        controller/cordon.c
        controller/handover.c
        controller/log_inquiry.c
        controller/mirror_states.c
        controller/node_watch.c
        controller/replica_list.c
        controller/topic_make.c
        controller/topic_place.c
        controller/topic_remove.c
        controller/unfit_nodes.c
        controller_life.c
        coordinator/group_markers.c
        coordinator/group_service.c
        coordinator/internal_topic.c
        coordinator/lag.c
        coordinator/lag_monitor.c
        coordinator/loader.c
        coordinator/runtime.c
        coordinator/txn_admission_client.c
        coordinator/txn_marker_sender.c
        coordinator/txn_request.c
        coordinator/txn_service.c
        coordinator/txn_spare_ids.c
        core/bucket_claim.c
        core/bucket_marker.c
        core/context.c
        core/dir_names.c
        core/fixed_configs.c
        core/group_configs.c
        core/history_period.c
        core/internal_kinds.c
        core/limiter.c
        core/listeners.c
        core/login_config.c
        core/nodes.c
        core/peer_client.c
        core/peer_list.c
        core/pending.c
        core/principal_mapping.c
        core/quorum_loss.c
        core/quota_buckets.c
        core/route.c
        core/setting_warnings.c
        core/settings.c
        core/shard.c
        core/shard_claims.c
        core/slow_appends.c
        core/slowlog.c
        core/stages.c
        core/throttle.c
        core/tier_settings.c
        core/token_config.c
        core/visit.c
        kafka/kafka_acls.c
        kafka/kafka_alter_configs.c
        kafka/kafka_cluster.c
        kafka/kafka_configs.c
        kafka/kafka_coordinator.c
        kafka/kafka_deposed.c
        kafka/kafka_dispatch.c
        kafka/kafka_elsewhere.c
        kafka/kafka_errors.c
        kafka/kafka_fetch.c
        kafka/kafka_group_members.c
        kafka/kafka_group_offsets.c
        kafka/kafka_groups.c
        kafka/kafka_items.c
        kafka/kafka_keys.c
        kafka/kafka_log_dirs.c
        kafka/kafka_metadata.c
        kafka/kafka_misdirected.c
        kafka/kafka_offsets.c
        kafka/kafka_partitions.c
        kafka/kafka_peer_metadata.c
        kafka/kafka_produce.c
        kafka/kafka_quotas.c
        kafka/kafka_refetch.c
        kafka/kafka_reply.c
        kafka/kafka_sasl.c
        kafka/kafka_share_fetch.c
        kafka/kafka_share_groups.c
        kafka/kafka_topics.c
        kafka/kafka_transaction_admin.c
        kafka/kafka_transactions.c
        kafka/kafka_users.c
        metadata/authorizer.c
        metadata/group_table.c
        metadata/metadata_image.c
        metadata/metadata_image_cluster.c
        metadata/metadata_image_settings.c
        metadata/metadata_mirrors.c
        metadata/metadata_replay.c
        metadata/metadata_security.c
        metadata/metadata_snapshot.c
        metadata/metadata_tail.c
        metadata/metadata_tiers.c
        metadata/metadata_view.c
        metadata/share_config.c
        mirror/actions/action.c
        mirror/actions/action_adopt.c
        mirror/actions/action_check.c
        mirror/actions/action_define.c
        mirror/actions/action_promote.c
        mirror/actions/action_repair.c
        mirror/actions/action_steps.c
        mirror/actions/comparison.c
        mirror/copiers/acl_copier.c
        mirror/copiers/mirror_commit.c
        mirror/copiers/offset_copier.c
        mirror/definition/definition.c
        mirror/definition/selection.c
        mirror/definition/topic_configs.c
        mirror/differences/differences_acls.c
        mirror/differences/differences_groups.c
        mirror/differences/differences_items.c
        mirror/differences/differences_topics.c
        mirror/differences/findings.c
        mirror/fetch/fetch_copy.c
        mirror/fetch/fetch_lookup.c
        mirror/fetch/fetch_session.c
        mirror/fetch/fetch_status.c
        mirror/fetch/fetch_tables.c
        mirror/fetch/mirror_fetcher.c
        mirror/fetch/mirror_progress.c
        mirror/inventory/bound_topics.c
        mirror/inventory/group_reader.c
        mirror/inventory/local_offsets.c
        mirror/inventory/offset_inventory.c
        mirror/inventory/source_inventory.c
        mirror/poll/caught_up.c
        mirror/poll/poll_report.c
        mirror/poll/poller.c
        mirror/poll/topic_sync.c
        mirror/source/offsets_request.c
        mirror/source/source.c
        mirror/source/source_brokers.c
        mirror/source/source_connection.c
        mirror/source/source_errors.c
        mirror/source/source_setup.c
        mirror/survey/source_transactions.c
        mirror/survey/survey.c
        mirror/survey/survey_leaders.c
        mirror/task/task.c
        net/connection_budget.c
        net/departure.c
        net/gate.c
        net/identity.c
        net/key_sets.c
        net/key_store.c
        net/login.c
        net/login_exchange.c
        net/own_call.c
        net/password_check.c
        net/request_budget.c
        net/session.c
        net/subcall.c
        net/token_check.c
        net/token_names.c
        net/turn_away.c
        net/users.c
        node.c
        node_status.c
        observe/metrics_text.c
        observe/observe.c
        observe/observe_cluster.c
        observe/observe_groups.c
        observe/observe_mirrors.c
        observe/samples.c
        partition/clean_queue.c
        partition/fetch_hold.c
        partition/fetch_watch.c
        partition/internal_log.c
        partition/isr_wish.c
        partition/mirrored_log.c
        partition/partition_mirror.c
        partition/partition_check.c
        partition/partition_checkpoint.c
        partition/partition_clean.c
        partition/partition_clean_describe.c
        partition/partition_describe.c
        partition/partition_doubt.c
        partition/partition_flush.c
        partition/partition_follow.c
        partition/partition_handle.c
        partition/partition_handover.c
        partition/file_check.c
        partition/partition_integrity.c
        partition/partition_journal.c
        partition/partition_lead.c
        partition/partition_life.c
        partition/partition_mailbox.c
        partition/partition_marker.c
        partition/partition_marks.c
        partition/partition_move.c
        partition/partition_name.c
        partition/partition_open.c
        partition/partition_owner.c
        partition/partition_points.c
        partition/partition_produce.c
        partition/partition_producers.c
        partition/partition_read.c
        partition/partition_recall.c
        partition/partition_remote.c
        partition/partition_replica.c
        partition/partition_retention.c
        partition/partition_tier.c
        partition/partition_trim.c
        partition/partition_truncate.c
        partition/partition_txn.c
        partition/partition_txn_check.c
        partition/partition_view.c
        partition/partition_waiters.c
        partition/partition_walk.c
        partition/partitions.c
        partition/pause_watch.c
        partition/producer_budget.c
        partition/quarantine.c
        partition/refetch.c
        partition/replica_fetcher.c
        partition/replica_session.c
        partition/replica_watchers.c
        partition/scrub_skipped.c
        partition/scrubber.c
        partition/uploaded_log.c
        quorum/clock_monitor.c
        quorum/formation.c
        quorum/formation_file.c
        quorum/growth.c
        quorum/leader_search.c
        quorum/metadata_install.c
        quorum/metadata_load.c
        quorum/link_monitor.c
        quorum/metadata_log.c
        quorum/metadata_quorum.c
        quorum/metadata_serve.c
        quorum/peer_address.c
        quorum/peers.c
        quorum/quorum_recovery.c
        share/share_letters.c
        share/share_partition.c
        share/share_read.c
        share/share_start.c
        share/share_store.c
        share/share_turn.c
        tier/tier_cache.c
        tier/tier_hints.c
        tier/tier_load.c
        tier/tier_read.c
        tier/tier_time.c
        upload/bucket_task.c
        upload/chain_change.c
        upload/damage_mark.c
        upload/last_upload.c
        upload/purger.c
        upload/sweep.c
        upload/upload_garbage.c
        upload/upload_plan.c
        upload/upload_signals.c
        upload/upload_turns.c
        upload/uploader.c
    DEPS stele::storage stele::replication stele::coordinator stele::verdict)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

# A node with its shards, jobs and connections in drawn order, for the tests.
add_library(stele_node_world STATIC
    test/access_table.c
    test/access_world.c
    test/fake_source.c
    test/node_script.c
    test/node_world.c
    test/node_world_kafka.c
    test/node_world_requests.c
    test/topic_life.c
    test/world_pair.c)
target_link_libraries(stele_node_world PRIVATE stele_flags PUBLIC stele_test_support stele::node stele::sim)

stele_test(test/test_access_table.c DEPS stele_node_world)
stele_test(test/test_hidden_names.c DEPS stele_node_world)
stele_test(test/test_active_partitions.c DEPS stele_node_world)
stele_test(test/test_slow_appends.c DEPS stele::node stele_test_support)
stele_test(test/test_upload_plan.c DEPS stele::node stele_test_support)
stele_test(test/test_snapshot_history.c DEPS stele::node stele_test_support)
stele_fuzz(test/fuzz_bucket_keys.c DEPS stele::node CORPUS test/corpus/bucket_keys)
stele_test(test/test_authorizer.c DEPS stele::node stele_test_support)
stele_test(test/test_formation_file.c DEPS stele_node_world)
stele_fuzz(test/fuzz_formation_file.c DEPS stele::node CORPUS test/corpus/formation_file)
stele_test(test/test_listeners.c DEPS stele::node)
stele_test(test/test_login_config.c DEPS stele_node_world)
stele_fuzz(test/fuzz_login_config.c DEPS stele::node CORPUS test/corpus/login_config)
stele_test(test/test_metadata_image.c DEPS stele_node_world)
stele_test(test/test_metadata_snapshot.c DEPS stele_node_world)
stele_test(test/test_metadata_tail.c DEPS stele_node_world)
stele_test(test/test_metadata_view.c DEPS stele_node_world)
stele_test(test/test_node.c DEPS stele_node_world)
stele_test(test/test_node_access.c DEPS stele_node_world)
stele_test(test/test_node_compacted_reads.c DEPS stele_node_world)
stele_test(test/test_node_compaction.c DEPS stele_node_world)
target_sources(node_node_compaction PRIVATE test/keyed_log.c)
stele_test(test/test_node_disk.c DEPS stele_node_world)
stele_test(test/test_node_journal.c DEPS stele_node_world)
stele_test(test/test_node_faults.c DEPS stele_node_world)
stele_test(test/test_node_fetch.c DEPS stele_node_world)
stele_test(test/test_node_groups.c DEPS stele_node_world)
stele_test(test/test_node_share.c DEPS stele_node_world)
stele_test(test/test_node_kafka.c DEPS stele_node_world)
stele_test(test/test_node_quotas.c DEPS stele_node_world)
stele_test(test/test_node_group_configs.c DEPS stele_node_world)
stele_test(test/test_node_kafka_admin.c DEPS stele_node_world)
stele_test(test/test_node_kafka_groups.c DEPS stele_node_world)
stele_test(test/test_node_kafka_memory.c DEPS stele_node_world)
stele_test(test/test_node_kafka_transactions.c DEPS stele_node_world)
stele_test(test/test_mirror_selection.c DEPS stele_node_world)
stele_test(test/test_node_log.c DEPS stele_node_world)
stele_test(test/test_node_login.c DEPS stele_node_world)
stele_test(test/test_node_mirror_differences.c DEPS stele_node_world)
stele_test(test/test_node_mirrors.c DEPS stele_node_world)
target_sources(node_node_mirrors PRIVATE test/keyed_log.c)
stele_test(test/test_node_moves.c DEPS stele_node_world)
stele_test(test/test_node_oauth.c DEPS stele_node_world stele::host)
target_sources(node_node_oauth PRIVATE ${PROJECT_SOURCE_DIR}/host/test/token_signer.c)
stele_test(test/test_node_partition_txn.c DEPS stele_node_world)
stele_test(test/test_node_produce.c DEPS stele_node_world)
stele_test(test/test_node_request_memory.c DEPS stele_node_world)
stele_test(test/test_node_budgets.c DEPS stele_node_world)
stele_test(test/test_node_scrub.c DEPS stele_node_world)
stele_test(test/test_node_session.c DEPS stele_node_world)
stele_test(test/test_node_random_requests.c DEPS stele_node_world)
target_include_directories(node_node_random_requests PRIVATE ${PROJECT_BINARY_DIR}/proto/private)
stele_test(test/test_node_settings.c DEPS stele_node_world)
stele_test(test/test_node_shards.c DEPS stele_node_world)
stele_test(test/test_node_source.c DEPS stele_node_world)
stele_fuzz(test/fuzz_source.c DEPS stele_node_world CORPUS test/corpus/source)
stele_test(test/test_node_status.c DEPS stele_node_world)
stele_test(test/test_node_stop.c DEPS stele_node_world)
stele_test(test/test_node_stored_budgets.c DEPS stele_node_world)
stele_test(test/test_node_topics.c DEPS stele_node_world)
stele_test(test/test_node_truncate.c DEPS stele_node_world)
stele_test(test/test_partition_points.c DEPS stele_node_world)
stele_test(test/test_routes.c DEPS stele_node_world)
stele_test(test/test_throttle.c DEPS stele::node stele_test_support)
stele_test(test/test_topic_ops.c DEPS stele_node_world)
stele_fuzz(test/fuzz_metadata_tail.c DEPS stele::node CORPUS test/corpus/metadata_tail)
