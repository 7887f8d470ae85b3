# Real processes on loopback, driven from Python: one ctest case per file.
find_program(FLOTILLA_SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)

file(GLOB_RECURSE files CONFIGURE_DEPENDS test_*.py)
foreach(file IN LISTS files)
  string(REGEX REPLACE ".*/test_(.*)\\.py$" "integration/\\1" name ${file})
  add_test(
    NAME ${name}
    COMMAND ${FLOTILLA_SYSTEM_PYTHON} -B -m pytest -p no:cacheprovider -q ${file}
            --flotillad=$<TARGET_FILE:flotillad>)
  set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 300)
endforeach()
# This one compiles the client on every core.
set_tests_properties(integration/dependency PROPERTIES RUN_SERIAL ON TIMEOUT 900)

# The C++ client against the same nodes. The shared main would remove its endpoints.
add_executable(client_integration_test
  clients/client_test.cc
  clients/fork_test.cc
  ../client/contract/kv_client_contract.cc
  ../client/contract/kv_client_contract_conditions.cc
  ../client/contract/kv_client_contract_transactions.cc
  ../client/contract/coordination_contract_await.cc
  ../client/contract/coordination_contract_leases.cc
  ../client/contract/coordination_contract_watches.cc)
target_link_libraries(client_integration_test PRIVATE flotilla::client GTest::gmock_main gRPC::grpc)
flotilla_compile_as_test(client_integration_test)

add_executable(exiting_program clients/exiting_program.cc)
target_link_libraries(exiting_program PRIVATE flotilla_client_shared)

add_executable(hiredis_counter redis/hiredis_counter.cc)
target_link_libraries(hiredis_counter PRIVATE hiredis)

# All programs that these tests run or inspect.
add_custom_target(flotilla_integration_tests)
add_dependencies(flotilla_integration_tests
  client_integration_test exiting_program flotilla flotilla_client_shared flotillad hiredis_counter
  quickstart)
