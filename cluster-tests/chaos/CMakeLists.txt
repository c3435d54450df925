add_test(NAME chaos_checker COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/python.sh ${CMAKE_CURRENT_SOURCE_DIR}/test_checker.py)
set_tests_properties(chaos_checker PROPERTIES LABELS unit TIMEOUT 120)

# A node with a guard switched off, for test_chaos_guards.sh. Release builds have no such target.
if(TARGET stele_guarded)
    add_executable(steled_guarded ${PROJECT_SOURCE_DIR}/host/steled.c guard_off.c)
    target_compile_definitions(steled_guarded PRIVATE STELE_MUTATIONS)
    target_link_libraries(steled_guarded PRIVATE stele_flags stele_guarded stele::host)
endif()
