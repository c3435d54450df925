stele_module(takeover
    SOURCES
        apply.c
        file_settings.c
        give_back.c
        internal_topics.c
        kafka_configs.c
        kafka_record.c
        kafka_state.c
        log_dir.c
        metadata_dir.c
        plan.c
        plan_file.c
        replica.c
        run.c
        to_kafka.c
        to_stele.c
        undo.c
    DEPS stele::node)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

stele_test(test/test_commands.c DEPS stele::takeover stele_disk_files)
target_sources(takeover_commands PRIVATE test/world.c)
stele_fuzz(test/fuzz_metadata.c DEPS stele::takeover CORPUS test/corpus/metadata)
