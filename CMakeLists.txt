cmake_minimum_required(VERSION 4.4)
project(stele VERSION 0.8.0 LANGUAGES C)

option(STELE_BUILD_PROGRAMS "Build and install steled, stele and their manuals beside libstele" ${PROJECT_IS_TOP_LEVEL})
option(STELE_BUILD_TESTS "Define the tests, simulators and benchmarks; needs cmocka" OFF)
option(STELE_STATIC "Link statically, with the libraries of deploy/dist/sysroot.sh" OFF)
option(STELE_WERROR "Warnings are errors, unless the compiler is newer than those of CI" OFF)
option(STELE_DCHECKS "Costly assertions" OFF)
option(STELE_MUTATIONS "Safety guards can be switched off at run time; for tests only" OFF)
option(STELE_FUZZ "Build the libFuzzer harnesses (clang)" OFF)
option(STELE_FUZZ_TRACING "Trace comparisons for libFuzzer, which slows every other test of the build" ON)
option(STELE_CCACHE "Compile through ccache, if it is installed" OFF)
set(STELE_SANITIZE "" CACHE STRING "Sanitizers, for instance address,undefined")

set(ci_version_GNU 16)
set(ci_version_Clang 22)
string(REGEX MATCH "^[0-9]+" compiler_version "${CMAKE_C_COMPILER_VERSION}")
if(compiler_version LESS "${ci_version_${CMAKE_C_COMPILER_ID}}")
    message(FATAL_ERROR "Stele needs GCC ${ci_version_GNU} or clang ${ci_version_Clang}, or later, and "
        "${CMAKE_C_COMPILER} is version ${compiler_version}. Name another in CC, and delete ${CMAKE_BINARY_DIR}.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)

find_program(CCACHE_PROGRAM ccache)
if(STELE_CCACHE AND CCACHE_PROGRAM AND NOT CMAKE_C_COMPILER_LAUNCHER)
    # With relative paths, every clone finds the objects of the others. Depend mode spares a miss the preprocessor.
    set(CMAKE_C_COMPILER_LAUNCHER env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
        ${CCACHE_PROGRAM})
endif()

# The code generators also run in the Debian image that deploy/Dockerfile begins with. The tests need a later Python.
set(Python3_FIND_UNVERSIONED_NAMES FIRST)
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)
find_package(PkgConfig REQUIRED)
pkg_check_modules(EVENT REQUIRED IMPORTED_TARGET libevent_core)
pkg_check_modules(EVENT_THREADS REQUIRED IMPORTED_TARGET libevent_pthreads)
pkg_check_modules(PROTOBUF_C REQUIRED IMPORTED_TARGET libprotobuf-c)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl>=3.0)
pkg_check_modules(ISAL REQUIRED IMPORTED_TARGET libisal)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(XXHASH REQUIRED libxxhash) # only its header: the hash is inlined
find_library(SNAPPY_LIBRARY snappy REQUIRED)

# Without STELE_BUILD_PROGRAMS, the programs are targets only if their libraries are there, and are built on request.
if(STELE_BUILD_PROGRAMS OR STELE_BUILD_TESTS)
    set(need REQUIRED)
    set(on_request)
else()
    set(need QUIET)
    set(on_request EXCLUDE_FROM_ALL)
endif()
pkg_check_modules(CJSON ${need} IMPORTED_TARGET libcjson)
pkg_check_modules(PCRE2 ${need} IMPORTED_TARGET libpcre2-8)
pkg_check_modules(EXPAT ${need} IMPORTED_TARGET expat)
pkg_check_modules(LIBCURL ${need} libcurl>=7.75) # only its headers: it is loaded on first use
set(STELE_HAS_PROGRAMS OFF)
if(CJSON_FOUND AND PCRE2_FOUND AND EXPAT_FOUND AND LIBCURL_FOUND)
    set(STELE_HAS_PROGRAMS ON)
endif()

# A newer compiler has warnings that CI has never seen. They must not stop a user's `make test`.
if(STELE_WERROR AND compiler_version GREATER "${ci_version_${CMAKE_C_COMPILER_ID}}")
    message(STATUS "Warnings are not errors: ${CMAKE_C_COMPILER_ID} ${compiler_version} is newer than CI's compiler")
    set(STELE_WERROR OFF)
endif()

# Flags for our own code only; generated code does not link this.
add_library(stele_flags INTERFACE)
target_compile_options(stele_flags INTERFACE
    -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wundef -Wvla -Wformat=2
    -Wcast-qual -Wwrite-strings -Wswitch-enum -fno-common -fno-omit-frame-pointer
    # gcc 12 holds that stores through a list's members do not reach its head, and made a loop endless (node/broker/isr_wishes.c).
    -fno-strict-aliasing
    # Without it, GCC's `= {0}` clears only the first member of a union (base/test/test_initializers.c).
    $<$<C_COMPILER_ID:GNU>:-fzero-init-padding-bits=all>
    $<$<BOOL:${STELE_WERROR}>:-Werror>)
target_compile_definitions(stele_flags INTERFACE _GNU_SOURCE $<$<BOOL:${STELE_DCHECKS}>:STELE_DCHECKS>
    $<$<BOOL:${STELE_MUTATIONS}>:STELE_MUTATIONS> STELE_VERSION="${PROJECT_VERSION}")
target_include_directories(stele_flags INTERFACE ${PROJECT_SOURCE_DIR})
if(STELE_SANITIZE)
    add_compile_options(-fsanitize=${STELE_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer)
    add_link_options(-fsanitize=${STELE_SANITIZE})
    target_compile_definitions(stele_flags INTERFACE STELE_SANITIZED)
    if(STELE_SANITIZE MATCHES address)
        target_compile_definitions(stele_flags INTERFACE STELE_SANITIZED_ADDRESSES)
    endif()
    # Instrumented expressions lose what gcc knows of their ranges; the other builds keep these warnings.
    target_compile_options(stele_flags INTERFACE
        "$<$<C_COMPILER_ID:GNU>:-Wno-sign-conversion;-Wno-format-truncation;-Wno-format-overflow;-Wno-maybe-uninitialized>")
endif()
if(STELE_STATIC)
    # The two programs keep the random addresses of a dynamic build. The tests' linker, gold, cannot do that.
    set(name "$<TARGET_PROPERTY:NAME>")
    set(is_released "$<OR:$<STREQUAL:${name},steled>,$<STREQUAL:${name},stele>>")
    add_link_options("$<IF:${is_released},-static-pie,-static>" "$<${is_released}:LINKER:-Map=${name}.map>"
        LINKER:--gc-sections,-z,noexecstack,-z,relro,-z,now)
    if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
        add_link_options("$<${is_released}:LINKER:-z,pack-relative-relocs>")
    endif()
    string(APPEND CMAKE_C_STANDARD_LIBRARIES " -lcurl -lssl -lcrypto -lz -lzstd -lstdc++ -lm")
endif()
if(STELE_FUZZ)
    add_compile_options(-fsanitize=fuzzer-no-link)
    if(NOT STELE_FUZZ_TRACING)
        add_compile_options(-fno-sanitize-coverage=trace-cmp,indirect-calls,stack-depth)
    endif()
endif()

# stele_module(name SOURCES ... DEPS ...): a folder is one static library that links only what its floor allows.
function(stele_module name)
    cmake_parse_arguments(arg "" "" "SOURCES;DEPS" ${ARGN})
    add_library(stele_${name} STATIC ${arg_SOURCES})
    add_library(stele::${name} ALIAS stele_${name})
    target_link_libraries(stele_${name} PRIVATE stele_flags PUBLIC ${arg_DEPS})
    if(NOT STELE_BUILD_TESTS)
        return()
    endif()
    # Every header compiles alone.
    file(GLOB_RECURSE headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} *.h)
    list(FILTER headers EXCLUDE REGEX "/(test|examples)/")
    set(probes)
    foreach(header ${headers})
        string(MAKE_C_IDENTIFIER ${header} id)
        set(probe ${PROJECT_BINARY_DIR}/headers/${id}.c)
        if(NOT EXISTS ${probe})
            file(WRITE ${probe} "#include \"${header}\"\n#include \"${header}\"\ntypedef int ${id}_compiles;\n")
        endif()
        list(APPEND probes ${probe})
    endforeach()
    if(probes)
        add_library(stele_${name}_headers OBJECT EXCLUDE_FROM_ALL ${probes})
        add_dependencies(header_probes stele_${name}_headers)
        target_link_libraries(stele_${name}_headers PRIVATE stele_flags ${arg_DEPS})
    endif()
endfunction()

# stele_test(file.c DEPS ... LABEL ... ARGS ...): test/test_x.c becomes the test <folder>_x.
function(stele_test source)
    cmake_parse_arguments(arg "" "LABEL" "DEPS;ARGS" ${ARGN})
    get_filename_component(stem ${source} NAME_WE)
    get_filename_component(folder ${CMAKE_CURRENT_SOURCE_DIR} NAME)
    string(REGEX REPLACE "^test_" "${folder}_" name ${stem})
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE stele_flags stele_test_support ${arg_DEPS})
    if(STELE_HAS_GOLD) # it links the test programs several times faster
        # With --gc-sections, which STELE_STATIC sets, gold fails on the probe notes of libstdc++.a.
        target_link_options(${name} PRIVATE -fuse-ld=gold LINKER:--no-gc-sections)
    endif()
    add_test(NAME ${name} COMMAND ${name} ${arg_ARGS} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    if(NOT arg_LABEL)
        set(arg_LABEL unit)
    endif()
    if(STELE_DCHECKS OR STELE_STATIC) # optimizing a test's own file takes longer than it saves
        set_property(SOURCE ${source} APPEND PROPERTY COMPILE_OPTIONS -O0)
    endif()
    # The timeout is long because tools/test.sh runs most tests at idle priority.
    set_tests_properties(${name} PROPERTIES LABELS ${arg_LABEL} TIMEOUT 900)
endfunction()

# stele_fuzz(fuzz_x.c DEPS ... CORPUS dir): a harness; the short run in ctest replays its corpus and then searches a little,
# from a fixed seed. tools/test-long.sh searches from random ones.
function(stele_fuzz source)
    if(NOT STELE_FUZZ)
        return()
    endif()
    cmake_parse_arguments(arg "" "CORPUS" "DEPS" ${ARGN})
    get_filename_component(name ${source} NAME_WE)
    get_filename_component(folder ${CMAKE_CURRENT_SOURCE_DIR} NAME)
    string(REGEX REPLACE "^fuzz_" "fuzz_${folder}_" name ${name})
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE stele_flags stele_test_support ${arg_DEPS})
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers ${name})
    set(corpus ${PROJECT_BINARY_DIR}/corpus/${name})
    file(MAKE_DIRECTORY ${corpus})
    cmake_path(ABSOLUTE_PATH arg_CORPUS)
    add_test(NAME ${name} COMMAND ${name} -seed=1 -runs=10000 -max_total_time=3 -timeout=10 -rss_limit_mb=2048
        ${corpus} ${arg_CORPUS})
    set_tests_properties(${name} PROPERTIES LABELS fuzz TIMEOUT 120)
endfunction()

if(STELE_BUILD_TESTS)
    pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
    enable_testing()
    include(CheckLinkerFlag)
    if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
        check_linker_flag(C -fuse-ld=gold STELE_HAS_GOLD)
    elseif(NOT STELE_STATIC) # gold warns about the sanitizers of clang; deploy/dist reads the map of GNU ld
        check_linker_flag(C -fuse-ld=lld STELE_HAS_LLD)
        add_link_options($<$<BOOL:${STELE_HAS_LLD}>:-fuse-ld=lld>)
        if(STELE_HAS_LLD AND STELE_SANITIZE MATCHES address) # halves the time of several hundred links
            set(is_program "$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>")
            add_link_options("$<${is_program}:-no-pie;LINKER:--build-id=none,--threads=1>")
        endif()
    endif()
    add_custom_target(header_probes)
    add_custom_target(fuzzers)
endif()

add_subdirectory(base)
add_subdirectory(proto)
add_subdirectory(client)
if(STELE_HAS_PROGRAMS)
    foreach(folder storage replication coordinator verdict doctor schema json console node takeover cli)
        add_subdirectory(${folder} ${on_request})
    endforeach()
endif()
add_subdirectory(host ${on_request})
add_subdirectory(deploy)
if(STELE_BUILD_TESTS)
    add_subdirectory(cluster-tests)
    add_subdirectory(bench)
    add_test(NAME tools_generated_codes COMMAND Python3::Interpreter ${PROJECT_SOURCE_DIR}/tools/generate_codes.py --check)
    set_tests_properties(tools_generated_codes PROPERTIES LABELS unit)

    # Tests run this code too briefly to repay optimizing it. The preset for long fuzzing optimizes all.
    if(STELE_DCHECKS AND NOT (STELE_FUZZ AND STELE_FUZZ_TRACING))
        set(brief stele_cli stele_console stele_doctor stele_json stele_schema stele_takeover)
        if(STELE_SANITIZE MATCHES address) # optimizing its instrumented code triples the compile time
            list(APPEND brief stele_client stele_host stele_host_client stele_bench sim_cluster_objects)
            get_target_property(sources stele_node SOURCES)
            list(FILTER sources INCLUDE REGEX "^(access|api|backup|kafka|mirror|observe|share|tier|upload)/")
            list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/node/)
            set_property(SOURCE ${sources} TARGET_DIRECTORY stele_node APPEND PROPERTY COMPILE_OPTIONS -O0)
        endif()
        foreach(library ${brief})
            target_compile_options(${library} PRIVATE -O0)
        endforeach()
    endif()
endif()
