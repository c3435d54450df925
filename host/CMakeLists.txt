# The part that libstele needs. It must not use the node.
add_library(stele_host_client OBJECT
    client/client_fd.c
    client/client_host.c
    client/client_process.c
    client/client_thread.c
    client/client_wait.c
    client/tokens.c
    disk/io_watch.c
    net/conn_limits.c
    net/lookup.c
    net/little_reads.c
    net/tcp.c
    net/tcp_dial.c
    net/tcp_listen.c
    net/tcp_move.c
    net/tcp_read.c
    net/tcp_slots.c
    net/tcp_tls.c
    net/tcp_tls_handshake.c
    net/tcp_tls_records.c
    system/clock.c
    system/crypto.c
    system/denial.c
    system/heap.c
    system/jobs.c
    system/log_limits.c
    system/log_line.c
    system/log_output.c
    system/log_sink.c
    system/loop.c
    system/password_file.c
    system/thread.c
    tls/tls.c
    tls/tls_client.c
    tls/tls_failure.c
    tls/tls_jks.c
    tls/tls_load.c
    tls/tls_name.c
    tls/tls_pkcs12.c
    tls/tls_store.c)
target_link_libraries(stele_host_client PRIVATE stele_flags PUBLIC stele::proto PkgConfig::EVENT PkgConfig::OPENSSL)

if(NOT STELE_HAS_PROGRAMS)
    return()
endif()

stele_module(host
    SOURCES
        $<TARGET_OBJECTS:stele_host_client>
        client/doctor_run.c
        client/foreign_properties.c
        client/jaas.c
        config/config.c
        config/config_bucket.c
        config/config_dirs.c
        config/config_env.c
        config/config_file.c
        config/config_image.c
        config/config_kafka.c
        config/config_kraft.c
        config/config_oauth.c
        config/config_plain.c
        config/config_report.c
        config/config_sasl.c
        config/config_tls.c
        config/config_topics.c
        config/config_volume.c
        config/config_zookeeper.c
        config/mirror_clients.c
        disk/cache_id.c
        disk/dirty_files.c
        disk/dir_list.c
        disk/disk_faults.c
        disk/io_errors.c
        disk/map_guard.c
        disk/shared_file.c
        disk/spare_space.c
        disk/sync_times.c
        disk/vfs_posix.c
        health.c
        http/console_registry.c
        http/http.c
        http/http_console.c
        http/http_guesses.c
        http/http_head.c
        http/http_login.c
        reference.c
        remote/aws_credentials.c
        remote/aws_environment.c
        remote/aws_profile.c
        remote/aws_signature.c
        remote/aws_sources.c
        remote/aws_text.c
        remote/bucket.c
        remote/bucket_parts.c
        remote/curl_library.c
        remote/directory_backend.c
        remote/http_client.c
        remote/registry_client.c
        remote/s3_backend.c
        remote/s3_listing.c
        remote/s3_location.c
        remote/s3_request.c
        remote/s3_response.c
        remote/transfer.c
        remote/transfer_pool.c
        remote/xml.c
        server.c
        system/container.c
        system/fd_budget.c
        system/notify.c
        system/heap_trim.c
        system/own_place.c
        system/process_stats.c
        system/shard_load.c
        tls/tls_node.c
        token/jose_text.c
        token/token.c
        token/token_keys.c
    DEPS stele::node stele::client stele::console stele::doctor PkgConfig::CJSON PkgConfig::EVENT PkgConfig::OPENSSL
        PkgConfig::EXPAT ${CMAKE_DL_LIBS})
target_include_directories(stele_host SYSTEM PRIVATE ${LIBCURL_INCLUDE_DIRS})

# Every build defines it, so that the linters have its flags.
add_library(stele_static_program OBJECT EXCLUDE_FROM_ALL system/static_program.c)
target_link_libraries(stele_static_program PRIVATE stele_flags PkgConfig::OPENSSL)
if(STELE_STATIC)
    set_property(SOURCE remote/curl_library.c test/test_http_client.c APPEND PROPERTY COMPILE_DEFINITIONS STELE_STATIC)
    add_dependencies(stele_host stele_static_program)
    target_sources(stele_host INTERFACE $<TARGET_OBJECTS:stele_static_program>)
    target_link_options(stele_host INTERFACE
        LINKER:--wrap=dlopen,--wrap=getaddrinfo,--wrap=X509_get_default_cert_file,--wrap=X509_get_default_cert_dir)
endif()

add_executable(steled steled.c)
target_link_libraries(steled PRIVATE stele_flags stele::host)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

add_library(stele_host_test STATIC test/bucket_calls.c test/certificate.c test/mock_server.c test/real_node.c)
target_link_libraries(stele_host_test PRIVATE stele_flags PUBLIC stele::host stele_test_support)

stele_test(test/test_bucket_directory.c DEPS stele_host_test)
stele_test(test/test_bucket_s3.c DEPS stele_host_test)
target_link_options(host_bucket_s3 PRIVATE -Wl,--wrap=EVP_md5)
stele_test(test/test_cache_id.c DEPS stele::host)
target_link_options(host_cache_id PRIVATE -Wl,--wrap=statx)
foreach(subject fork sharing thread)
    stele_test(test/test_client_${subject}.c DEPS stele_host_test)
    add_dependencies(host_client_${subject} steled)
endforeach()
target_link_options(host_client_thread PRIVATE -Wl,--wrap=getaddrinfo)
stele_test(test/test_config.c DEPS stele::host)
target_link_options(host_config PRIVATE -Wl,--wrap=getaddrinfo,--wrap=statx)
stele_test(test/test_conn_limits.c DEPS stele::host)
stele_test(test/test_container.c DEPS stele::host)
stele_test(test/test_dirty_files.c DEPS stele::host)
stele_test(test/test_static_program.c DEPS stele_static_program stele::base PkgConfig::OPENSSL)
stele_test(test/test_sync_times.c DEPS stele::host)
target_link_options(host_dirty_files PRIVATE -Wl,--wrap=close,--wrap=fsync,--wrap=msync)
stele_test(test/test_fd_budget.c DEPS stele::host)
stele_test(test/test_http_client.c DEPS stele_host_test)
target_link_options(host_http_client PRIVATE -Wl,--wrap=dlopen)
stele_test(test/test_http_guesses.c DEPS stele::host)
stele_test(test/test_http_head.c DEPS stele::host)
stele_test(test/test_jobs.c DEPS stele::host)
stele_test(test/test_log_limits.c DEPS stele::host)
stele_test(test/test_log_output.c DEPS stele::host)
stele_test(test/test_loop.c DEPS stele::host)
stele_test(test/test_tcp.c DEPS stele::host)
stele_test(test/test_shard_load.c DEPS stele::host)
stele_test(test/test_tcp_slots.c DEPS stele::host)
stele_test(test/test_tcp_tls.c DEPS stele_host_test)
target_link_options(host_tcp_tls PRIVATE -Wl,--wrap=send,--wrap=pread)
stele_test(test/test_thread.c DEPS stele::host)
stele_test(test/test_tls_jks.c DEPS stele::host)
stele_test(test/test_tls_name.c DEPS stele::host)
stele_test(test/test_token.c DEPS stele::host)
target_sources(host_token PRIVATE test/token_signer.c)
stele_test(test/test_tokens.c DEPS stele::host)
stele_test(test/test_vfs_posix.c DEPS stele::host)
target_link_options(host_vfs_posix PRIVATE -Wl,--wrap=preadv2)
stele_fuzz(test/fuzz_aws_text.c DEPS stele::host CORPUS test/corpus/aws_text)
stele_fuzz(test/fuzz_s3_response.c DEPS stele::host CORPUS test/corpus/s3_response)
stele_fuzz(test/fuzz_config_topics.c DEPS stele::host CORPUS test/corpus/config_topics)
stele_fuzz(test/fuzz_config_voters.c DEPS stele::host CORPUS test/corpus/config_voters)
stele_fuzz(test/fuzz_key_set.c DEPS stele::host CORPUS test/corpus/key_set)
stele_fuzz(test/fuzz_token.c DEPS stele::host CORPUS test/corpus/token)
stele_fuzz(test/fuzz_tls_jks.c DEPS stele::host CORPUS test/corpus/tls_jks)
stele_fuzz(test/fuzz_http_head.c DEPS stele::host CORPUS test/corpus/http_head)
