# Faults against real processes, which `tests/run --night` plays (support/night).
add_executable(chaos-relay relay.c)
target_link_libraries(chaos-relay PRIVATE quo_options)

add_executable(chaos-witness witness.c)
target_link_libraries(chaos-witness PRIVATE quo_map_io)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(judge load merged_counters transfers)
    add_test(NAME chaos.${judge}
        COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_${judge}.py)
    set_tests_properties(chaos.${judge} PROPERTIES LABELS plain)
endforeach()
