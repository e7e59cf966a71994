# Faults against real processes, which `tests/run --night` plays (support/night).
add_executable(chaos-relay relay.c)
target_link_libraries(chaos-relay PRIVATE quo_options)

add_executable(chaos-witness witness.c)
target_link_libraries(chaos-witness PRIVATE quo_map_io)

foreach(judge load merged_counters transfers)
    quo_add_test(chaos.${judge}
        COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_${judge}.py)
endforeach()
