stele_module(cli
    SOURCES
        acl_line.c
        bench.c
        cluster_layout.c
        cmd_acl.c
        cmd_bench.c
        cmd_bench_consume.c
        cmd_cluster.c
        cmd_config.c
        cmd_consume.c
        cmd_describe.c
        cmd_doctor.c
        cmd_dump.c
        cmd_group.c
        cmd_group_describe.c
        cmd_group_reset.c
        cmd_log.c
        cmd_move.c
        cmd_node.c
        cmd_offsets.c
        cmd_partition.c
        cmd_produce.c
        cmd_quorum.c
        cmd_quota.c
        cmd_rebalance.c
        cmd_recover.c
        cmd_stats.c
        cmd_topic.c
        cmd_user.c
        commands.c
        complete.c
        connection.c
        consume.c
        consume_alone.c
        consume_group.c
        cordon.c
        doctor_text.c
        document.c
        format.c
        help.c
        input.c
        jaas.c
        latency.c
        line.c
        move_throttle.c
        move_watch.c
        option_hints.c
        options.c
        outcomes.c
        output.c
        password.c
        places.c
        printer.c
        profile.c
        progress.c
        quorum_warning.c
        rates.c
        record_parser.c
        replica_moves.c
        replica_plan.c
        sender.c
        setting_risks.c
        shadows.c
        time_mistakes.c
        topic_limits.c
    DEPS stele::host stele::doctor stele::json)

add_executable(stele stele.c)
target_link_libraries(stele PRIVATE stele_flags stele::cli)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

stele_test(test/test_format.c DEPS stele::cli)
stele_test(test/test_input.c DEPS stele::cli)
stele_test(test/test_line.c DEPS stele::cli)
stele_test(test/test_outcomes.c DEPS stele::cli)
stele_test(test/test_output.c DEPS stele::cli)
stele_test(test/test_rates.c DEPS stele::cli)
stele_test(test/test_record_parser.c DEPS stele::cli)
stele_test(test/test_replica_plan.c DEPS stele::cli)
stele_test(test/test_time_mistakes.c DEPS stele::cli)
stele_test(test/test_profile.c DEPS stele::cli)
stele_fuzz(test/fuzz_input.c DEPS stele::cli CORPUS test/corpus/input)
stele_fuzz(test/fuzz_jaas.c DEPS stele::cli CORPUS test/corpus/jaas)
stele_fuzz(test/fuzz_record_parser.c DEPS stele::cli CORPUS test/corpus/record_parser)
