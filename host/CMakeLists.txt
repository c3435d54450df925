stele_module(host
    SOURCES
        cache_id.c
        client_host.c
        client_thread.c
        clock.c
        config.c
        config_dirs.c
        config_file.c
        config_kafka.c
        config_kraft.c
        config_sasl.c
        config_tls.c
        conn_limits.c
        container.c
        crypto.c
        dirty_files.c
        doctor_run.c
        fd_budget.c
        heap.c
        http.c
        http_console.c
        http_head.c
        http_login.c
        io_errors.c
        io_watch.c
        jobs.c
        log_limits.c
        log_output.c
        log_sink.c
        lookup.c
        loop.c
        map_guard.c
        notify.c
        own_place.c
        password_file.c
        process_stats.c
        server.c
        spare_space.c
        tcp.c
        tcp_dial.c
        tcp_listen.c
        tcp_move.c
        tcp_read.c
        tcp_slots.c
        tcp_tls.c
        tcp_tls_handshake.c
        tcp_tls_records.c
        thread.c
        tls.c
        tls_client.c
        tls_failure.c
        tls_load.c
        tls_name.c
        tls_node.c
        tls_pkcs12.c
        tls_store.c
        vfs_posix.c
    DEPS stele::node stele::client stele::console stele::doctor PkgConfig::EVENT PkgConfig::OPENSSL)

add_executable(steled steled.c)
target_link_libraries(steled PRIVATE stele_flags stele::host)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

stele_test(test/test_cache_id.c DEPS stele::host)
target_link_options(host_cache_id PRIVATE -Wl,--wrap=statx)
stele_test(test/test_client_thread.c DEPS stele::host ARGS $<TARGET_FILE:steled>)
add_dependencies(host_client_thread steled)
target_link_options(host_client_thread PRIVATE -Wl,--wrap=getaddrinfo)
stele_test(test/test_config.c DEPS stele::host)
target_link_options(host_config PRIVATE -Wl,--wrap=getaddrinfo)
stele_test(test/test_conn_limits.c DEPS stele::host)
stele_test(test/test_container.c DEPS stele::host)
stele_test(test/test_dirty_files.c DEPS stele::host)
target_link_options(host_dirty_files PRIVATE -Wl,--wrap=close,--wrap=fsync,--wrap=msync)
stele_test(test/test_fd_budget.c DEPS stele::host)
stele_test(test/test_http_head.c DEPS stele::host)
stele_test(test/test_jobs.c DEPS stele::host)
stele_test(test/test_log_limits.c DEPS stele::host)
stele_test(test/test_log_output.c DEPS stele::host)
stele_test(test/test_loop.c DEPS stele::host)
stele_test(test/test_tcp.c DEPS stele::host)
stele_test(test/test_tcp_slots.c DEPS stele::host)
stele_test(test/test_tcp_tls.c DEPS stele::host)
target_link_options(host_tcp_tls PRIVATE -Wl,--wrap=send,--wrap=pread)
stele_test(test/test_thread.c DEPS stele::host)
stele_test(test/test_tls_name.c DEPS stele::host)
stele_test(test/test_vfs_posix.c DEPS stele::host)
target_link_options(host_vfs_posix PRIVATE -Wl,--wrap=preadv2)
stele_fuzz(test/fuzz_config_voters.c DEPS stele::host CORPUS test/corpus/config_voters)
stele_fuzz(test/fuzz_http_head.c DEPS stele::host CORPUS test/corpus/http_head)
