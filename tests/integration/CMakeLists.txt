# Every test_*.py runs the built programs. Its labels stand in its line "# labels: ...":
#   integration  all of them
#   full         not in `tests/run --quick`
#   thorough     only in `tests/run --all`
#   long, slow   likewise, and not with sanitizers
#   plain        not with sanitizers, which would prove nothing more
#   night        only in `tests/run --night`
# It runs by a clock of its own (support/clock.c), or by that of the machine if it says "clock" there.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/test_*.py)
# Sanitized programs need several times the processor time: half as many tests at once.
set(patience 1)
set(processors 1)
if(QUO_SANITIZE)
    set(patience 4)
    set(processors 2)
endif()
set(sanitizer)
if(QUO_SANITIZE MATCHES "thread")
    execute_process(COMMAND ${CMAKE_C_COMPILER} -print-file-name=libtsan.so
        OUTPUT_VARIABLE sanitizer OUTPUT_STRIP_TRAILING_WHITESPACE)
endif()

foreach(source ${sources})
    get_filename_component(name ${source} NAME_WE)
    string(REGEX REPLACE "^test_" "" short ${name})
    file(STRINGS ${source} line REGEX "^# labels: " LIMIT_COUNT 1)
    string(REGEX REPLACE "^# labels: " "" labels "${line}")
    string(REPLACE " " ";" labels "${labels}")
    set(clock ${CMAKE_SOURCE_DIR}/tests/support/with_clock)
    if("clock" IN_LIST labels)
        set(clock)
    endif()
    set(cost 30)
    if("long" IN_LIST labels OR "slow" IN_LIST labels OR "thorough" IN_LIST labels)
        set(cost 200)
    elseif("full" IN_LIST labels OR "plain" IN_LIST labels)
        set(cost 60)
    endif()
    add_test(NAME integration.${short}
        COMMAND ${clock} ${CMAKE_CURRENT_SOURCE_DIR}/kept_first ${Python3_EXECUTABLE} ${source})
    set_tests_properties(integration.${short} PROPERTIES
        LABELS "${labels}"
        TIMEOUT 1800
        COST ${cost}
        PROCESSORS ${processors}
        ENVIRONMENT "QUORATE_BIN=${CMAKE_BINARY_DIR};QUORATE_PATIENCE=${patience};QUORATE_SANITIZER=${sanitizer};PYTHONDONTWRITEBYTECODE=1")
endforeach()
