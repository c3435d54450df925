add_test(NAME chaos_checker COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/python.sh ${CMAKE_CURRENT_SOURCE_DIR}/test_checker.py)
set_tests_properties(chaos_checker PROPERTIES LABELS unit TIMEOUT 900)
