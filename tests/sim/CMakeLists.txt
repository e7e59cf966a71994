# The simulator, its checkers, and what proves that they notice.
set(checker ${CMAKE_SOURCE_DIR}/tests/support/checker)

add_library(quo_checker STATIC ${checker}/brute.c ${checker}/counter.c ${checker}/history.c ${checker}/linear.c
    ${checker}/session.c ${checker}/versions.c)
target_link_libraries(quo_checker PUBLIC quo_options PkgConfig::YAJL)

add_executable(quorate-check ${checker}/main_check.c)
target_link_libraries(quorate-check PRIVATE quo_checker quo_version quo_map)

add_executable(sim.checker test_checker.c)
target_link_libraries(sim.checker PRIVATE quo_checker quo_version quo_map quo_test)
add_test(NAME check.twin COMMAND sim.checker)
set_tests_properties(check.twin PROPERTIES COST 20)

# Known verdicts: one entry a file, so that a wrong one is named.
file(GLOB histories CONFIGURE_DEPENDS histories/*.ndjson)
foreach(history ${histories})
    get_filename_component(name ${history} NAME_WE)
    string(REGEX REPLACE "-.*" "" verdict ${name})
    add_test(NAME check.${name}
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/expect_verdict $<TARGET_FILE:quorate-check> ${verdict} ${history})
endforeach()

# The world, with the rules of the code under test switchable.
set(map_io ${CMAKE_SOURCE_DIR}/api/map/io)
add_library(quo_sim STATIC again.c choose.c claims.c client.c collections.c collections_verdict.c converge.c deletions.c disk.c finish.c heal.c heap.c idle.c keys.c lineage.c statements.c
    maps.c move.c namespaces.c nemesis.c network.c oracle.c order.c process.c run.c seats.c sessions.c share.c state.c swarm.c transfers.c verdict.c
    views.c waits.c zones.c
    listings.c
    deferred.c followed.c followers.c growth.c losses.c periods.c progress.c
    ${CMAKE_SOURCE_DIR}/storage-node/engine/cache/cache.c ${CMAKE_SOURCE_DIR}/storage-node/engine/range.c
    ${CMAKE_SOURCE_DIR}/storage-node/engine/cache/store_cached.c ${CMAKE_SOURCE_DIR}/proxy/http/common/session_course.c
    ${CMAKE_SOURCE_DIR}/storage-node/engine/merge.c ${CMAKE_SOURCE_DIR}/proxy/session/token.c
    ${CMAKE_SOURCE_DIR}/proxy/cluster/inquiry.c ${CMAKE_SOURCE_DIR}/proxy/cluster/mover.c ${CMAKE_SOURCE_DIR}/proxy/cluster/update.c
    ${map_io}/map_file.c ${map_io}/map_json.c ${map_io}/map_memory.c ${map_io}/map_sharing.c ${map_io}/map_text.c
    ${CMAKE_SOURCE_DIR}/api/runtime/metrics.c ${CMAKE_SOURCE_DIR}/api/runtime/read_file.c)
target_link_libraries(quo_sim PUBLIC quo_collections_t quo_listing_t quo_deletion_t quo_change_feed_t quo_cluster_rules_t quo_background_t quo_checker PkgConfig::XXHASH)
target_compile_options(quo_sim PRIVATE ${QUO_SIMULATED_OPTIONS})

add_executable(quorate-sim main.c)
target_link_libraries(quorate-sim PRIVATE quo_sim)

add_executable(sim.schedules test_schedules.c script.c)
target_link_libraries(sim.schedules PRIVATE quo_sim quo_test)
add_test(NAME sim.schedules COMMAND sim.schedules)

set(campaign ${CMAKE_CURRENT_SOURCE_DIR}/campaign $<TARGET_FILE:quorate-sim>)
add_test(NAME sim.campaign COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_campaign)
add_test(NAME sim.smoke COMMAND ${campaign} 400)
# These follow the seeds of sim.smoke. With sanitizers each would take several times as long.
add_test(NAME sim.further COMMAND ${campaign} 1100)
set_tests_properties(sim.further PROPERTIES LABELS long TIMEOUT 2700 COST 300
    ENVIRONMENT "QUORATE_SEED=500400;KEPT_SEEDS=/dev/null")
# With all checks, and each rare state has to be reached.
add_test(NAME sim.rare COMMAND quorate-sim --seed 100000 --seeds 6000 --rare)
add_test(NAME sim.more COMMAND quorate-sim --seed 106000 --seeds 24000)
add_test(NAME sim.links_nothing_real
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/links_nothing_real $<TARGET_FILE:quorate-sim>)
add_test(NAME sim.mutants
    COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py $<TARGET_FILE:quorate-sim>)
set_tests_properties(sim.smoke PROPERTIES TIMEOUT 2700 COST 300)
set_tests_properties(sim.links_nothing_real PROPERTIES SKIP_RETURN_CODE 77)
set_tests_properties(sim.rare PROPERTIES LABELS long TIMEOUT 3600 COST 300)
set_tests_properties(sim.more PROPERTIES LABELS night TIMEOUT 3600)
set_tests_properties(sim.mutants PROPERTIES LABELS "long;mutants" TIMEOUT 1800)

# The same world from another compilation, unoptimised: what a seed does may depend on nothing that
# compilers decide. Once is enough, and not with sanitizers.
if(NOT QUO_SANITIZE)
    set(plain_sources)
    foreach(layer quo_base_t quo_version_t quo_map_t quo_rpc_t quo_change_t quo_coordinator_t quo_collection_rules_t quo_text_t quo_service_t quo_collections_t quo_listing_t quo_deletion_t quo_change_feed_t quo_cluster_rules_t
            quo_replica_t quo_antientropy_t quo_handoff_t quo_gc_t quo_catch_up_t quo_server_t quo_background_t quo_checker quo_sim quorate-sim)
        get_target_property(sources ${layer} SOURCES)
        get_target_property(folder ${layer} SOURCE_DIR)
        foreach(source ${sources})
            get_filename_component(source ${source} ABSOLUTE BASE_DIR ${folder})
            list(APPEND plain_sources ${source})
        endforeach()
    endforeach()
    add_executable(quorate-sim-plain ${plain_sources})
    target_include_directories(quorate-sim-plain PRIVATE ${CMAKE_SOURCE_DIR})
    target_compile_definitions(quorate-sim-plain PRIVATE QUO_TESTPOINTS=1)
    target_compile_options(quorate-sim-plain PRIVATE ${QUO_PLAIN_OPTIONS})
    target_link_libraries(quorate-sim-plain PRIVATE quo_options PkgConfig::YAJL PkgConfig::XXHASH)
    add_test(NAME sim.determinism
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/same_twice $<TARGET_FILE:quorate-sim>
            $<TARGET_FILE:quorate-sim-plain>)
    set_tests_properties(sim.determinism PROPERTIES LABELS thorough TIMEOUT 2700 COST 50)
endif()
