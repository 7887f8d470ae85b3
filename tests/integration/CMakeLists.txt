# Real processes on loopback, driven from Python: one ctest case per file.
find_program(FLOTILLA_SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)

# flotilla_integration_test(<name> [<sub-folder>])
function(flotilla_integration_test name)
  add_test(
    NAME integration/${name}
    COMMAND ${FLOTILLA_SYSTEM_PYTHON} -B -m pytest -p no:cacheprovider -q
            ${CMAKE_CURRENT_SOURCE_DIR}/${ARGN}/test_${name}.py
            --flotillad=$<TARGET_FILE:flotillad>)
  set_tests_properties(integration/${name} PROPERTIES LABELS integration TIMEOUT 300)
endfunction()

flotilla_integration_test(any_node)
flotilla_integration_test(bad_input)
flotilla_integration_test(clock)
flotilla_integration_test(cluster)
flotilla_integration_test(disks)
flotilla_integration_test(failover)
flotilla_integration_test(hardening)
flotilla_integration_test(losses)
flotilla_integration_test(names)
flotilla_integration_test(nodes)
flotilla_integration_test(outcomes)
flotilla_integration_test(operator)
flotilla_integration_test(process)
flotilla_integration_test(released)
flotilla_integration_test(shards)
flotilla_integration_test(slow_link)
flotilla_integration_test(start)
flotilla_integration_test(surface)

foreach(name IN ITEMS backup bundle monitoring recover scrub)
  flotilla_integration_test(${name} operations)
endforeach()

# The C++ client against the same nodes.
add_executable(client_integration_test client_test.cc ../client/kv_client_contract.cc)
target_link_libraries(client_integration_test PRIVATE flotilla::client flotilla::test_main)
flotilla_integration_test(cli)
flotilla_integration_test(client)
flotilla_integration_test(export)
flotilla_integration_test(import)

flotilla_integration_test(console)
flotilla_integration_test(http_keys)
flotilla_integration_test(http_status)

add_executable(hiredis_counter hiredis_counter.cc)
target_link_libraries(hiredis_counter PRIVATE hiredis)
flotilla_integration_test(redis)
flotilla_integration_test(redis_clients)
flotilla_integration_test(redis_replies)

# This one compiles the client on every core.
flotilla_integration_test(dependency)
set_tests_properties(integration/dependency PROPERTIES RUN_SERIAL ON TIMEOUT 900)
