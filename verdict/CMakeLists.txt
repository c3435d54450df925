stele_module(verdict
    SOURCES
        lag.c
        letters.c
        replicas.c
        restore.c
    DEPS stele::proto)

if(NOT STELE_BUILD_TESTS)
    return()
endif()

stele_test(test/test_causes.c DEPS stele::verdict)
