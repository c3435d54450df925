file(GLOB assets CONFIGURE_DEPENDS assets/*.html assets/*.css assets/*.js assets/*.svg)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/assets.c)
add_custom_command(OUTPUT ${embedded}
    COMMAND ${CMAKE_COMMAND} -DOUTPUT=${embedded} "-DFILES=${assets}" -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS ${assets} embed.cmake
    VERBATIM)

set(fold_tables ${CMAKE_CURRENT_BINARY_DIR}/fold_tables.c)
add_custom_command(OUTPUT ${fold_tables}
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/fold_tables.py ${fold_tables}
    DEPENDS fold_tables.py
    VERBATIM)

stele_module(console
    SOURCES
        api.c
        api_acls.c
        api_backup.c
        api_cluster.c
        api_groups.c
        api_mirrors.c
        api_records.c
        api_search.c
        api_settings.c
        api_topic_list.c
        api_topics.c
        api_transactions.c
        api_users.c
        call.c
        decoding.c
        download.c
        fold.c
        host_check.c
        json_field.c
        payload.c
        query.c
        record_list.c
        record_match.c
        ${embedded}
        ${fold_tables}
    DEPS stele::json)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

stele_test(test/test_request.c DEPS stele::console)
stele_test(test/test_match.c DEPS stele::console)
stele_fuzz(test/fuzz_match.c DEPS stele::console CORPUS test/corpus/match)
stele_fuzz(test/fuzz_query.c DEPS stele::console CORPUS test/corpus/query)
