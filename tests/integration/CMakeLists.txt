# Every test_*.py runs the built programs. Its labels stand in its line "# labels: ...", and
# ../README.md explains them.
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
    if("long" IN_LIST labels)
        set(cost 200)
    endif()
    set(command COMMAND ${clock} ${CMAKE_CURRENT_SOURCE_DIR}/kept_first ${Python3_EXECUTABLE}
        ${source} NEEDS ${QUO_CLUSTER} quorate-check)
    set(environment QUORATE_PATIENCE=${patience} QUORATE_SANITIZER=${sanitizer})
    quo_add_test(integration.${short} ${command} ENVIRONMENT ${environment} LABELS ${labels}
        PROPERTIES COST ${cost} PROCESSORS ${processors})
    file(STRINGS ${source} has_more REGEX "@nightly|IS_NIGHT" LIMIT_COUNT 1)
    if(has_more)
        quo_add_test(integration.${short}.night ${command}
            ENVIRONMENT ${environment} QUORATE_NIGHT=1 LABELS integration night)
    endif()
endforeach()
