stele_module(storage
    SOURCES
        checkpoint.c
        election_file.c
        epoch_cache.c
        explain.c
        explain_text.c
        file_cache.c
        history.c
        identity_files.c
        index_file.c
        log.c
        log_append.c
        log_config.c
        log_copy.c
        log_dirs.c
        log_dirs_delete.c
        log_dirs_move.c
        log_dirs_open.c
        log_doubt.c
        log_extent.c
        log_flush.c
        log_read.c
        log_time.c
        log_trim.c
        moved_file.c
        offset_index.c
        producer_state.c
        recover.c
        recover_files.c
        recover_missing.c
        recover_scan.c
        repair.c
        replica_checkpoint.c
        resync.c
        retention.c
        scan.c
        segment.c
        segment_lookup.c
        text_scan.c
        time_index.c
        txn_index.c
        validate.c
        verify.c
        verify_log.c
        verify_points.c
        verify_state.c
    DEPS stele::proto)

# Shared by the folder's tests: files in memory with faults, segments of known batches, small files on a simulated disk.
add_library(stele_storage_test_support STATIC test/memory_vfs.c test/segment_world.c)
target_link_libraries(stele_storage_test_support PRIVATE stele_flags PUBLIC stele_test_support stele::storage)
add_library(stele_disk_files STATIC test/disk_files.c)
target_link_libraries(stele_disk_files PRIVATE stele_flags PUBLIC stele_test_support stele::sim)
add_library(stele_log_world STATIC test/log_world.c)
target_link_libraries(stele_log_world PRIVATE stele_flags PUBLIC stele_test_support stele::storage stele::sim)

stele_test(test/test_checkpoint.c DEPS stele::storage stele_disk_files)
stele_test(test/test_election_file.c DEPS stele::storage stele_disk_files)
stele_test(test/test_epoch_cache.c DEPS stele::storage stele_disk_files)
stele_test(test/test_explain.c DEPS stele_log_world)
stele_test(test/test_file_cache.c DEPS stele_storage_test_support)
stele_test(test/test_history.c DEPS stele::storage stele_disk_files)
stele_test(test/test_log_allocations.c DEPS stele::storage stele_disk_files)
stele_test(test/test_log.c DEPS stele::storage stele::host)
stele_test(test/test_log_dirs.c DEPS stele::storage stele_disk_files)
stele_test(test/test_log_dirs_move.c DEPS stele::storage stele_disk_files)
stele_test(test/test_log_failures.c DEPS stele_log_world)
stele_test(test/test_log_reasons.c DEPS stele_log_world)
stele_test(test/test_moved_file.c DEPS stele::storage stele_disk_files)
stele_test(test/test_offset_index.c DEPS stele_storage_test_support)
stele_test(test/test_producer_state.c DEPS stele::storage)
stele_test(test/test_recover.c DEPS stele_log_world)
stele_test(test/test_recover_failures.c DEPS stele_log_world)
stele_test(test/test_recover_files.c DEPS stele_log_world)
stele_test(test/test_recover_state.c DEPS stele_log_world)
stele_test(test/test_repair.c DEPS stele_log_world)
stele_test(test/test_resync.c DEPS stele::storage stele_disk_files)
stele_test(test/test_retention.c DEPS stele::storage)
stele_test(test/test_rot.c DEPS stele_log_world)
stele_test(test/test_segment.c DEPS stele_storage_test_support)
stele_test(test/test_txn_index.c DEPS stele_storage_test_support)
stele_test(test/test_validate.c DEPS stele::storage)
stele_fuzz(test/fuzz_checkpoint.c DEPS stele::storage stele_disk_files CORPUS test/corpus/checkpoint)
stele_fuzz(test/fuzz_election_file.c DEPS stele::storage CORPUS test/corpus/election_file)
stele_fuzz(test/fuzz_epoch_cache.c DEPS stele::storage stele_disk_files CORPUS test/corpus/epoch_cache)
stele_fuzz(test/fuzz_history.c DEPS stele::storage stele_disk_files CORPUS test/corpus/history)
stele_fuzz(test/fuzz_identity.c DEPS stele::storage stele_disk_files CORPUS test/corpus/identity)
stele_fuzz(test/fuzz_replica_checkpoint.c DEPS stele::storage CORPUS test/corpus/replica_checkpoint)
stele_fuzz(test/fuzz_moved_file.c DEPS stele::storage stele_disk_files CORPUS test/corpus/moved_file)
stele_test(test/test_verify_crash.c DEPS stele::storage stele_disk_files)
stele_fuzz(test/fuzz_segment_index.c DEPS stele_storage_test_support CORPUS test/corpus/segment_index)
stele_fuzz(test/fuzz_snapshot.c DEPS stele::storage CORPUS test/corpus/snapshot)
stele_fuzz(test/fuzz_txn_index.c DEPS stele_storage_test_support CORPUS test/corpus/txn_index)
stele_fuzz(test/fuzz_validate.c DEPS stele::storage CORPUS test/corpus/validate)
stele_fuzz(test/fuzz_verify.c DEPS stele::storage stele_disk_files CORPUS test/corpus/verify)
