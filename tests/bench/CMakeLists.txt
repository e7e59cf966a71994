# What tests/bench/run drives and compares; none of it is part of the programs.
add_executable(quorate-bench-load load.c answers.c requests.c samples.c)
target_link_libraries(quorate-bench-load PRIVATE quo_options)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
# Only this program needs libbson, so tests/run does without it.
pkg_check_modules(BSON IMPORTED_TARGET libbson-1.0)
if(BSON_FOUND)
    add_executable(quorate-bench-ycsb ycsb/main.c ycsb/judge.c ycsb/link.c ycsb/quorate.c ycsb/etcd.c
        ycsb/mongodb.c ycsb/redis.c answers.c samples.c)
    target_include_directories(quorate-bench-ycsb PRIVATE ${CMAKE_SOURCE_DIR})
    target_link_libraries(quorate-bench-ycsb PRIVATE quo_options PkgConfig::NGHTTP2 PkgConfig::BSON m)
    set_target_properties(quorate-bench-ycsb PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
endif()
add_executable(quorate-bench-wire wire.c samples.c)
target_link_libraries(quorate-bench-wire PRIVATE quo_options)
set_target_properties(quorate-bench-load quorate-bench-wire
    PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
add_library(bench-bank MODULE bank_preload.c)
target_link_libraries(bench-bank PRIVATE quo_options ${CMAKE_DL_LIBS})
set_target_properties(bench-bank PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

add_executable(bench.answers test_answers.c answers.c)
target_link_libraries(bench.answers PRIVATE quo_options quo_test)
quo_add_test(bench.answers LABELS sanitized)
add_executable(bench.judge ycsb/test_judge.c ycsb/judge.c)
target_link_libraries(bench.judge PRIVATE quo_options quo_test m)
quo_add_test(bench.judge LABELS sanitized)

set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(tools ${QUO_CLUSTER} quorate-bench-load quorate-bench-ycsb)
quo_add_test(bench.parts COMMAND ${Python3_EXECUTABLE} ${here}/test_bench.py)
# These test the benchmark, and no promise of the product.
quo_add_test(bench.load COMMAND ${Python3_EXECUTABLE} ${here}/test_load.py NEEDS ${tools}
    LABELS integration night)
# A few rows, so that the command is known to work and answers are right; no test cares how fast.
quo_add_test(bench.row COMMAND ${Python3_EXECUTABLE} ${here}/run --seconds 1 --rounds 1 --keys 1000
    --peers=etcd "--only=^quorate: (strong GET|statement)$|YCSB F, strong"
    --folder ${CMAKE_BINARY_DIR}
    NEEDS ${tools} ENVIRONMENT QUORATE_NO_INSTALL=1 LABELS integration night)
quo_add_test(bench.large COMMAND ${Python3_EXECUTABLE} ${here}/run --large --sizes 500 1000
    --size small --only reads restore types trickle outage listing increment follower costs index
    --folder ${CMAKE_BINARY_DIR}
    NEEDS ${tools} ENVIRONMENT QUORATE_NO_INSTALL=1 LABELS integration night)
quo_add_test(bench.feed COMMAND ${Python3_EXECUTABLE} ${here}/run --feed --seconds 1 --rounds 1
    --authors 200 --beside-last NEEDS ${tools}
    ENVIRONMENT QUORATE_NO_INSTALL=1 LABELS integration night)
