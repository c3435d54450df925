# Generated code: a target of its own without stele_flags.
set(protos ${CMAKE_CURRENT_SOURCE_DIR}/protobuf)
set(out ${CMAKE_CURRENT_BINARY_DIR})
set(builtins ${protos}/builtin_protobuf.proto ${protos}/builtin_google.proto ${protos}/builtin_confluent.proto)
set(generated ${out}/descriptors.pb-c.c ${out}/descriptors.pb-c.h ${out}/builtin_descriptors.inc)
add_custom_command(
    OUTPUT ${generated}
    BYPRODUCTS ${out}/builtin.desc
    COMMAND ${PROTOC_C} --c_out=${out} -I ${protos} ${protos}/descriptors.proto
    COMMAND ${PROTOC_C} --descriptor_set_out=${out}/builtin.desc -I ${protos} ${builtins}
    COMMAND ${CMAKE_COMMAND} -DINPUT=${out}/builtin.desc -DOUTPUT=${out}/builtin_descriptors.inc -P ${protos}/embed.cmake
    DEPENDS ${protos}/descriptors.proto ${builtins} ${protos}/embed.cmake VERBATIM)
add_library(schema_descriptors STATIC ${generated})
target_compile_definitions(schema_descriptors PRIVATE NDEBUG)
target_link_libraries(schema_descriptors PUBLIC PkgConfig::PROTOBUF_C)

stele_module(schema
    SOURCES
        avro/avro_decode.c
        avro/avro_encode.c
        avro/avro_logical.c
        avro/avro_schema.c
        protobuf/protobuf_decode.c
        protobuf/protobuf_encode.c
        protobuf/protobuf_indexes.c
        protobuf/protobuf_pool.c
        record_decoder.c
        record_encoder.c
        registry.c
        schema.c
        schema_cache.c
        text/calendar.c
        text/conversion.c
        text/json_value.c
        text/scalars.c
        text/type_names.c
    DEPS stele::client schema_descriptors)
target_include_directories(stele_schema SYSTEM PRIVATE ${out})

if(NOT STELE_BUILD_TESTS)
    return()
endif()

stele_test(test/test_cache.c DEPS stele::schema)
stele_test(test/test_codecs.c DEPS stele::schema)
stele_fuzz(test/fuzz_avro.c DEPS stele::schema CORPUS test/corpus/avro)
stele_fuzz(test/fuzz_protobuf.c DEPS stele::schema CORPUS test/corpus/protobuf)
stele_fuzz(test/fuzz_registry.c DEPS stele::schema CORPUS test/corpus/registry)
