stele_module(storage
    SOURCES
        cleaner/batch_filter.c
        cleaner/clean_choose.c
        cleaner/clean_map.c
        cleaner/clean_pass.c
        cleaner/clean_producers.c
        cleaner/clean_reader.c
        cleaner/clean_rewrite.c
        cleaner/offset_map.c
        dirs/log_dirs.c
        dirs/log_dirs_delete.c
        dirs/log_dirs_duplicate.c
        dirs/log_dirs_identity.c
        dirs/log_dirs_journal.c
    dirs/log_dirs_manifest.c
        dirs/log_dirs_move.c
        dirs/log_dirs_open.c
        dirs/log_dirs_space.c
        files/checkpoint.c
        files/compaction_file.c
        files/deletion_mark.c
        files/election_file.c
        files/history.c
        files/identity_files.c
        files/log_state.c
        files/manifest.c
        files/manifest_files.c
        files/moved_file.c
        files/point_file.c
        files/replica_checkpoint.c
        files/resync.c
        files/text_scan.c
        inspect/explain.c
        inspect/explain_text.c
        inspect/file_window.c
        inspect/recent_growth.c
        inspect/salvage.c
        inspect/salvage_plan.c
        inspect/salvage_points.c
        inspect/salvage_scan.c
        inspect/verify.c
        inspect/verify_compaction.c
        inspect/verify_log.c
        inspect/verify_points.c
        inspect/verify_state.c
        journal/journal.c
        journal/journal_format.c
        journal/journal_replay.c
        journal/journal_scan.c
        journal/lease.c
        log/epoch_cache.c
        log/evicted.c
        log/log.c
        log/log_aborted.c
        log/log_append.c
        log/log_compaction.c
        log/log_copy.c
        log/log_deleted_tail.c
        log/log_doubt.c
        log/log_export.c
        log/log_extent.c
        log/log_flush.c
        log/log_point.c
        log/log_point_read.c
        log/log_prune.c
        log/log_read.c
        log/log_slice.c
        log/log_recheck.c
        log/log_replay.c
        log/log_retry.c
        log/log_scrub.c
        log/log_snapshot.c
        log/log_sums.c
        log/log_tiered.c
        log/log_time.c
        log/log_trim.c
        log/log_txn_check.c
        log/log_warm.c
        log/producer_pool.c
        log/producer_state.c
        log/retention.c
        log/swap.c
        log/swap_writer.c
        log/validate.c
        piece/open_txns.c
        piece/piece_footer.c
        piece/piece_name.c
        piece/piece_search.c
        piece/piece_writer.c
        recovery/recover.c
        recovery/recover_bounds.c
        recovery/recover_compaction.c
        recovery/recover_epochs.c
        recovery/recover_files.c
        recovery/recover_front.c
        recovery/recover_import.c
        recovery/recover_join.c
        recovery/recover_leftovers.c
        recovery/recover_point.c
        recovery/recover_producers.c
        recovery/recover_repair.c
        recovery/recover_scan.c
        recovery/recover_table.c
        recovery/recover_tail.c
        recovery/set_aside.c
        segment/file_cache.c
        segment/header_sum.c
        segment/index_file.c
        segment/log_config.c
        segment/offset_index.c
        segment/scan.c
        segment/segment.c
        segment/segment_lookup.c
        segment/time_index.c
        segment/txn_index.c
    DEPS stele::proto)
target_include_directories(stele_storage SYSTEM PRIVATE ${XXHASH_INCLUDE_DIRS})

if(NOT STELE_BUILD_TESTS)
    return()
endif()

# Shared by the folder's tests: files in memory with faults, segments of known batches, small files on a simulated disk.
add_library(stele_storage_test_support STATIC test/memory_vfs.c test/segment_world.c)
target_link_libraries(stele_storage_test_support PRIVATE stele_flags PUBLIC stele_test_support stele::storage)
add_library(stele_disk_files STATIC test/disk_files.c)
target_link_libraries(stele_disk_files PRIVATE stele_flags PUBLIC stele_test_support stele::sim)
add_library(stele_log_world STATIC test/compacted_world.c test/log_world.c)
target_link_libraries(stele_log_world PRIVATE stele_flags PUBLIC stele_test_support stele::storage stele::sim)
add_library(stele_keyed_model STATIC test/keyed_model.c)
target_link_libraries(stele_keyed_model PRIVATE stele_flags PUBLIC stele_test_support stele::storage)
add_library(stele_clean_world STATIC test/clean_world.c)
target_link_libraries(stele_clean_world PRIVATE stele_flags PUBLIC stele_keyed_model stele_log_world)

stele_test(test/test_aborted.c DEPS stele_clean_world)
stele_test(test/test_checkpoint.c DEPS stele::storage stele_disk_files)
stele_test(test/test_cleaner.c DEPS stele_clean_world)
stele_test(test/test_cleaner_failures.c DEPS stele_clean_world)
stele_test(test/test_election_file.c DEPS stele::storage stele_disk_files)
stele_test(test/test_epoch_cache.c DEPS stele::storage stele_disk_files)
stele_test(test/test_evicted.c DEPS stele_clean_world)
stele_test(test/test_explain.c DEPS stele_log_world)
stele_test(test/test_export.c DEPS stele_clean_world)
stele_test(test/test_file_cache.c DEPS stele_storage_test_support)
stele_test(test/test_history.c DEPS stele::storage stele_disk_files)
stele_test(test/test_journal.c DEPS stele::storage stele_disk_files)
stele_test(test/test_log_allocations.c DEPS stele::storage stele_disk_files)
stele_test(test/test_log.c DEPS stele::storage stele::host)
stele_test(test/test_log_dirs.c DEPS stele::storage stele_disk_files)
stele_test(test/test_log_dirs_move.c DEPS stele::storage stele_disk_files)
stele_test(test/test_log_failures.c DEPS stele_log_world)
stele_test(test/test_log_gaps.c DEPS stele_log_world)
stele_test(test/test_promotion.c DEPS stele_log_world)
stele_test(test/test_log_reasons.c DEPS stele_log_world)
stele_test(test/test_log_size.c DEPS stele_log_world)
stele_test(test/test_log_sums.c DEPS stele_clean_world)
stele_test(test/test_manifest.c DEPS stele_clean_world stele_disk_files)
stele_test(test/test_moved_file.c DEPS stele::storage stele_disk_files)
stele_test(test/test_offset_index.c DEPS stele_storage_test_support)
stele_test(test/test_offset_map.c DEPS stele::storage)
stele_test(test/test_piece.c DEPS stele::storage)
stele_test(test/test_producer_state.c DEPS stele::storage)
stele_test(test/test_recent_growth.c DEPS stele_log_world)
stele_test(test/test_recover.c DEPS stele_log_world)
stele_test(test/test_recover_failures.c DEPS stele_log_world)
stele_test(test/test_recover_files.c DEPS stele_log_world)
stele_test(test/test_recover_point.c DEPS stele_log_world)
stele_test(test/test_recover_state.c DEPS stele_log_world)
stele_test(test/test_recover_table.c DEPS stele_log_world)
stele_test(test/test_resync.c DEPS stele::storage stele_disk_files)
stele_test(test/test_replay.c DEPS stele_clean_world)
stele_test(test/test_retention.c DEPS stele::storage)
stele_test(test/test_rot.c DEPS stele_log_world)
stele_test(test/test_salvage.c DEPS stele_clean_world)
stele_test(test/test_segment.c DEPS stele_storage_test_support)
stele_test(test/test_set_aside.c DEPS stele_log_world)
stele_test(test/test_foreign_files.c DEPS stele_log_world)
stele_test(test/test_snapshot_foreign.c DEPS stele_log_world)
stele_test(test/test_snapshot_sync.c DEPS stele_log_world)
stele_test(test/test_swap.c DEPS stele_log_world)
stele_test(test/test_txn_index.c DEPS stele_storage_test_support)
stele_test(test/test_validate.c DEPS stele::storage)
stele_fuzz(test/fuzz_batch_filter.c DEPS stele::storage CORPUS test/corpus/batch_filter)
stele_fuzz(test/fuzz_checkpoint.c DEPS stele::storage stele_disk_files CORPUS test/corpus/checkpoint)
stele_fuzz(test/fuzz_compaction_file.c DEPS stele::storage CORPUS test/corpus/compaction_file)
stele_fuzz(test/fuzz_election_file.c DEPS stele::storage CORPUS test/corpus/election_file)
stele_fuzz(test/fuzz_epoch_cache.c DEPS stele::storage stele_disk_files CORPUS test/corpus/epoch_cache)
stele_fuzz(test/fuzz_history.c DEPS stele::storage stele_disk_files CORPUS test/corpus/history)
stele_fuzz(test/fuzz_identity.c DEPS stele::storage stele_disk_files CORPUS test/corpus/identity)
stele_fuzz(test/fuzz_journal.c DEPS stele::storage stele_disk_files CORPUS test/corpus/journal)
stele_fuzz(test/fuzz_log_state.c DEPS stele::storage CORPUS test/corpus/log_state)
stele_fuzz(test/fuzz_manifest.c DEPS stele::storage CORPUS test/corpus/manifest)
stele_fuzz(test/fuzz_piece.c DEPS stele::storage CORPUS test/corpus/piece)
stele_fuzz(test/fuzz_point_file.c DEPS stele::storage CORPUS test/corpus/point_file)
stele_fuzz(test/fuzz_replica_checkpoint.c DEPS stele::storage CORPUS test/corpus/replica_checkpoint)
stele_fuzz(test/fuzz_moved_file.c DEPS stele::storage stele_disk_files CORPUS test/corpus/moved_file)
stele_test(test/test_verify_crash.c DEPS stele::storage stele_disk_files)
stele_fuzz(test/fuzz_segment_index.c DEPS stele_storage_test_support CORPUS test/corpus/segment_index)
stele_fuzz(test/fuzz_snapshot.c DEPS stele::storage CORPUS test/corpus/snapshot)
stele_fuzz(test/fuzz_txn_index.c DEPS stele_storage_test_support CORPUS test/corpus/txn_index)
stele_fuzz(test/fuzz_validate.c DEPS stele::storage CORPUS test/corpus/validate)
stele_fuzz(test/fuzz_verify.c DEPS stele::storage stele_disk_files CORPUS test/corpus/verify)
