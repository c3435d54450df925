# Generated code: a target of its own without stele_flags. Its assertions repeat the compiler's type checks.
find_program(PROTOC_C protoc-c REQUIRED)
set(proto_out ${CMAKE_CURRENT_BINARY_DIR})
set(generator ${PROJECT_SOURCE_DIR}/tools/generate_messages.py)
set(generated ${proto_out}/stele.pb-c.c ${proto_out}/stele.pb-c.h ${proto_out}/stele_messages.h
    ${proto_out}/private/stele_messages_codec.h)
add_custom_command(
    OUTPUT ${generated}
    BYPRODUCTS ${proto_out}/stele.desc
    COMMAND ${PROTOC_C} --c_out=${proto_out} --descriptor_set_out=${proto_out}/stele.desc --include_source_info
        -I ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/stele.proto
    COMMAND Python3::Interpreter ${generator} ${proto_out}/stele.desc ${proto_out}/stele_messages.h
        ${proto_out}/private/stele_messages_codec.h
    DEPENDS stele.proto ${generator} VERBATIM)
set(kafka_generator ${PROJECT_SOURCE_DIR}/tools/generate_kafka.py)
set(kafka_generated ${proto_out}/kafka_messages.h ${proto_out}/private/kafka_tables.h)
add_custom_command(
    OUTPUT ${kafka_generated}
    COMMAND Python3::Interpreter ${kafka_generator} ${CMAKE_CURRENT_SOURCE_DIR}/kafka/messages.schema ${kafka_generated}
    DEPENDS kafka/messages.schema ${kafka_generator} VERBATIM)
# A target gets the generated headers, and waits for them, by linking stele::proto.
add_library(proto_messages STATIC ${generated} ${kafka_generated})
target_include_directories(proto_messages SYSTEM PUBLIC ${proto_out})
target_compile_definitions(proto_messages PRIVATE NDEBUG)
target_link_libraries(proto_messages PUBLIC PkgConfig::PROTOBUF_C)

stele_module(proto
    SOURCES
        acl.c
        acl_host.c
        batch_builder.c
        bearer_client.c
        codec.c
        compress.c
        disk_fault.c
        frame.c
        kafka/kafka_codec.c
        link.c
        link_login.c
        link_scout.c
        metadata_record.c
        packer.c
        record_batch.c
        record_stream.c
        sasl.c
        sasl_client.c
        sasl_server.c
        scram_text.c
        unpack.c
        unpack_lz4.c
        wire_strings.c
    DEPS stele::base proto_messages PkgConfig::ZLIB PkgConfig::LZ4 PkgConfig::ZSTD ${SNAPPY_LIBRARY})
target_include_directories(stele_proto PRIVATE ${proto_out}/private)
find_path(XXHASH_INCLUDE_DIR xxhash.h REQUIRED) # used header-only
target_include_directories(stele_proto SYSTEM PRIVATE ${XXHASH_INCLUDE_DIR})

if(NOT STELE_BUILD_TESTS)
    return()
endif()

stele_test(test/test_batch_builder.c DEPS stele::proto)
stele_test(test/test_compress.c DEPS stele::proto)
stele_test(test/test_record_stream.c DEPS stele::proto)
stele_test(test/test_record_batch.c DEPS stele::proto)
stele_test(test/test_codec.c DEPS stele::proto)
stele_test(test/test_frame.c DEPS stele::proto)
stele_test(test/test_kafka_codec.c DEPS stele::proto)
stele_test(test/test_link_login.c DEPS stele::proto)
stele_test(test/test_sasl.c DEPS stele::proto)
add_test(NAME proto_lz4_symbols COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test/test_lz4_symbols.sh
    $<TARGET_FILE:stele_proto> ${CMAKE_C_COMPILER} ${LZ4_CFLAGS})
add_test(NAME proto_generate_messages
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/test/test_generate_messages.py ${PROTOC_C} ${generator})
set_tests_properties(proto_lz4_symbols proto_generate_messages PROPERTIES LABELS unit)

# protobuf-c is not instrumented, so a fuzzer rarely finds a message type by itself. The golden messages have every type.
set(golden_corpus ${proto_out}/golden_corpus)
if(STELE_FUZZ)
    file(GLOB_RECURSE golden_messages CONFIGURE_DEPENDS test/golden/*.hex)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${golden_messages} test/write_corpus.py)
    execute_process(COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test/write_corpus.py ${golden_corpus}
        ${golden_messages} COMMAND_ERROR_IS_FATAL ANY)
endif()
stele_fuzz(test/fuzz_acl_host.c DEPS stele::proto CORPUS test/corpus/acl_host)
stele_fuzz(test/fuzz_bearer.c DEPS stele::proto CORPUS test/corpus/bearer)
stele_fuzz(test/fuzz_frame.c DEPS stele::proto CORPUS test/corpus/frame)
stele_fuzz(test/fuzz_kafka.c DEPS stele::proto CORPUS test/corpus/kafka)
stele_fuzz(test/fuzz_metadata_record.c DEPS stele::proto CORPUS ${golden_corpus})
stele_fuzz(test/fuzz_record_batch.c DEPS stele::proto CORPUS test/corpus/record_batch)
stele_fuzz(test/fuzz_request.c DEPS stele::proto CORPUS ${golden_corpus})
stele_fuzz(test/fuzz_response.c DEPS stele::proto CORPUS ${golden_corpus})
stele_fuzz(test/fuzz_sasl.c DEPS stele::proto CORPUS test/corpus/sasl)
stele_fuzz(test/fuzz_unpack.c DEPS stele::proto CORPUS test/corpus/unpack)
