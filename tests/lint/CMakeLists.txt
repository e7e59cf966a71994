# One ctest entry a check, and the proof that each check can fail.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

foreach(check layers libraries symbols banned shape text headers format deflists remedies scripts
        links citations events pages reference plain python tidy)
    add_test(NAME lint.${check}
        COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint.py ${check}
            --root ${CMAKE_SOURCE_DIR} --build ${CMAKE_BINARY_DIR})
    set_tests_properties(lint.${check} PROPERTIES LABELS lint TIMEOUT 900 COST 25
        SKIP_RETURN_CODE 77)
endforeach()

# It compiles every new file that has changed: minutes, and on a busy machine a quarter of an hour.
set_tests_properties(lint.tidy PROPERTIES LABELS "lint;slow" TIMEOUT 3600 COST 400)
add_test(NAME lint.tidy_deep
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint.py tidy --deep
        --root ${CMAKE_SOURCE_DIR} --build ${CMAKE_BINARY_DIR})
set_tests_properties(lint.tidy_deep PROPERTIES LABELS "lint;night" TIMEOUT 3600
    SKIP_RETURN_CODE 77)

add_test(NAME lint.selftest
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/selftest.py -q)
set_tests_properties(lint.selftest PROPERTIES LABELS "lint;thorough" TIMEOUT 900 COST 100)

# Their linters come from npm's registry; without it these tests are skipped.
foreach(check openapi types)
    add_test(NAME lint.${check}
        COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_${check}.py)
    set_tests_properties(lint.${check} PROPERTIES LABELS "lint;slow" TIMEOUT 900 COST 100
        SKIP_REGULAR_EXPRESSION "skipped=[1-9]"
        ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endforeach()
