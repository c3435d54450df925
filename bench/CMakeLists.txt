# One program a question; run.sh prints the tables. Each runs once as a test, with tiny sizes and no word about speed.
add_library(stele_bench STATIC bench_peer.c bench_sink.c bench_util.c)
target_link_libraries(stele_bench PRIVATE stele_flags PUBLIC stele::host stele::storage)

foreach(topic acls append clean codecs fetch flush read recovery requests timers)
    add_executable(bench_${topic} bench_${topic}.c)
    target_link_libraries(bench_${topic} PRIVATE stele_flags stele_bench)
    add_test(NAME bench_${topic} COMMAND bench_${topic} --quick)
    set_tests_properties(bench_${topic} PROPERTIES LABELS bench TIMEOUT 120)
endforeach()
add_dependencies(bench_fetch steled)
add_dependencies(bench_requests steled)

# The bare replicating programs of vs_kafka.py and keyed.py.
foreach(name bench_floor bench_floor_keyed)
    add_executable(${name} ${name}.c)
    target_link_libraries(${name} PRIVATE stele_flags stele_bench)
endforeach()

# The page cache of files, for cold-reads.sh.
add_executable(bench_cache bench_cache.c)
target_link_libraries(bench_cache PRIVATE stele_flags)

# The load generator of vs_kafka.py. It needs running clusters, so it has no test.
pkg_check_modules(RDKAFKA QUIET IMPORTED_TARGET rdkafka)
pkg_check_modules(NATS QUIET IMPORTED_TARGET libnats)
if(RDKAFKA_FOUND AND NATS_FOUND)
    add_executable(bench_load bench_load.c bench_load_kafka.c bench_load_nats.c bench_load_stele.c)
    target_link_libraries(bench_load PRIVATE stele_flags stele_bench PkgConfig::RDKAFKA PkgConfig::NATS)
    # The same for bench_groups.py.
    add_executable(bench_groups bench_groups.c bench_groups_kafka.c bench_groups_members.c bench_groups_stele.c)
    target_link_libraries(bench_groups PRIVATE stele_flags stele_bench PkgConfig::RDKAFKA)
endif()
