stele_module(base
    SOURCES
        address.c
        arena.c
        bucket.c
        budget.c
        buf.c
        check.c
        crc32c.c
        cursor.c
        err.c
        iso_duration.c
        mem.c
        metrics.c
        prng.c
        properties.c
        ratio.c
        settings.c
        settings_text.c
        shell_word.c
        sort.c
        timing_wheel.c
        trace.c
        units.c
        utf8.c
        uuid.c
        vfs.c
        vfs_dir.c
    DEPS PkgConfig::ISAL)

# The switch of the guards (guard.h) is a global, so it stays outside the core's archives.
if(STELE_MUTATIONS)
    add_library(stele_mutation STATIC test/mutation.c)
    target_link_libraries(stele_mutation PRIVATE stele_flags)
    target_link_libraries(stele_base PUBLIC stele_mutation)
endif()

if(NOT STELE_BUILD_TESTS)
    return()
endif()

add_library(stele_seeded_crypto STATIC test/seeded_crypto.c ../host/system/crypto.c)
target_link_libraries(stele_seeded_crypto PRIVATE stele_flags PUBLIC PkgConfig::OPENSSL)

add_library(stele_test_support STATIC test/one_test.c test/support.c)
target_link_options(stele_test_support INTERFACE LINKER:--undefined=stele_test_select)
target_link_libraries(stele_test_support PRIVATE stele_flags PUBLIC stele::base stele_seeded_crypto PkgConfig::CMOCKA)

stele_test(test/test_address.c)
stele_test(test/test_budget.c)
stele_test(test/test_cursor.c)
stele_test(test/test_err.c)
stele_test(test/test_initializers.c)
stele_test(test/test_timing_wheel.c)
stele_test(test/test_metrics.c)
stele_test(test/test_properties.c)
stele_test(test/test_settings.c)
stele_test(test/test_shell_word.c)
stele_test(test/test_sort.c)
stele_test(test/test_trace.c)
stele_test(test/test_utf8.c)
stele_test(test/test_uuid.c)
stele_fuzz(test/fuzz_iso_duration.c CORPUS test/corpus/iso_duration)
stele_fuzz(test/fuzz_settings.c CORPUS test/corpus/settings)
