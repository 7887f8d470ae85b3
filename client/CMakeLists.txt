# The core of the client (target flotilla::client_core, no gRPC: the simulator hosts it) and, around
# it, the library that programs link (flotilla::client).

set(public_headers
  include/flotilla/access.h
  include/flotilla/admin.h
  include/flotilla/await_check.h
  include/flotilla/client.h
  include/flotilla/cluster_plan.h
  include/flotilla/cluster_settings.h
  include/flotilla/cluster_status.h
  include/flotilla/coordination.h
  include/flotilla/credentials.h
  include/flotilla/export.h
  include/flotilla/future.h
  include/flotilla/kv_client.h
  include/flotilla/lease.h
  include/flotilla/lock.h
  include/flotilla/mirror.h
  include/flotilla/redis.h
  include/flotilla/scan.h
  include/flotilla/status.h
  include/flotilla/tx.h
  include/flotilla/types.h
  include/flotilla/upgrade.h
  include/flotilla/watch.h)

flotilla_library(client_core
  SOURCES
    call_dispatcher.cc
    call_retrier.cc
    client_core.cc
    endpoints.cc
    kv_client.cc
    types.cc
    admin/cluster_admin.cc
    admin/cluster_admin_nodes.cc
    admin/cluster_admin_replicas.cc
    calls/call_status.cc
    calls/deadline_wheel.cc
    calls/operation.cc
    calls/server_error.cc
    calls/session_manager.cc
    coordination/lease_keeper.cc
    coordination/lease_start.cc
    coordination/lock_acquisition.cc
    coordination/resuming_watch.cc
    coordination/watch_router.cc
    fanout/fan_out.cc
    fanout/fan_out_delete.cc
    fanout/fan_out_get.cc
    fanout/fan_out_runner.cc
    fanout/fan_out_scan.cc
    routing/near_replicas.cc
    routing/node_link.cc
    routing/node_set.cc
    routing/route_table.cc
    shell/handles/continuations.cc
    shell/handles/coordination_client.cc
    shell/handles/coordinator.cc
    shell/handles/lease_state.cc
    shell/handles/lock_wait.cc
    shell/handles/mirror_state.cc
    shell/handles/observer.cc
    shell/handles/transact_workers.cc
    shell/handles/watch_state.cc
    shell/handles/forks.cc
    shell/handles/grpc_poll_set.cc
    shell/handles/future.cc
    shell/scan.cc
    shell/transact/attempt_queue.cc
    shell/transact/transact.cc
    shell/transact/tx_attempt.cc
    shell/transact/tx_reads.cc
    shell/update.cc
  HEADERS
    call_dispatcher.h
    call_retrier.h
    client_core.h
    core_state.h
    endpoints.h
    admin/admin_channel.h
    admin/cluster_admin.h
    admin/node_address.h
    calls/call_backlog.h
    calls/call_status.h
    calls/call_timers.h
    calls/deadline_wheel.h
    calls/linked_list.h
    calls/node_search.h
    calls/operation.h
    calls/pending_call.h
    calls/result_as.h
    calls/server_error.h
    calls/session_manager.h
    calls/timeouts.h
    coordination/call_runner.h
    coordination/lease_keeper.h
    coordination/lease_start.h
    coordination/lock_acquisition.h
    coordination/resuming_watch.h
    coordination/watch_channel.h
    coordination/watch_router.h
    fanout/fan_out.h
    fanout/fan_out_delete.h
    fanout/fan_out_get.h
    fanout/fan_out_runner.h
    fanout/fan_out_scan.h
    routing/circuit_breaker.h
    routing/kv_channel.h
    routing/map_poller.h
    routing/near_replicas.h
    routing/node_link.h
    routing/node_set.h
    routing/route_table.h
    shell/handles/blocking.h
    shell/handles/continuations.h
    shell/handles/coordinator.h
    shell/handles/forks.h
    shell/handles/grpc_poll_set.h
    shell/handles/lease_state.h
    shell/handles/lock_wait.h
    shell/handles/mirror_state.h
    shell/handles/transact_workers.h
    shell/handles/waiting.h
    shell/handles/watch_state.h
    shell/request_rules.h
    shell/transact/attempt_queue.h
    shell/transact/tx_attempt.h
    shell/transact/tx_reads.h
    shell/ttl_checks.h
  DEPS
    absl::any_invocable
    absl::flat_hash_map
    absl::strings
    flotilla::base
    flotilla::health
    flotilla::sharding)
target_sources(flotilla_client_core PUBLIC
  FILE_SET public_headers TYPE HEADERS BASE_DIRS include FILES ${public_headers})

# Between the core and the messages of the public API, without gRPC: the simulator links it, so that
# the core speaks real bytes there too.
flotilla_library(client_codec
  SOURCES
    wire/wire_codec.cc
    wire/wire_plan_codec.cc
    wire/wire_settings_codec.cc
    wire/wire_reply_codec.cc
  HEADERS
    wire/wire_codec.h
  DEPS
    flotilla::client_core
  PRIVATE_DEPS
    flotilla::proto_client)

# The same with its thread and gRPC: what the programs and tests of this tree link.
flotilla_library(client
  SOURCES
    shell/access.cc
    shell/any_node.cc
    shell/client.cc
    shell/grpc_admin_channel.cc
    shell/grpc_cluster.cc
    shell/grpc_connection.cc
    shell/grpc_event_loop.cc
    shell/grpc_kv_channel.cc
    shell/grpc_watch_channel.cc
    shell/handshake_probe.cc
    shell/login.cc
    shell/node_contact.cc
    shell/running_client.cc
    shell/upgrade.cc
  HEADERS
    shell/any_node.h
    shell/grpc_cluster.h
    shell/grpc_connection.h
    shell/grpc_event_loop.h
    shell/grpc_kv_channel.h
    shell/grpc_watch_channel.h
    shell/handshake_probe.h
    shell/known_cluster.h
    shell/login.h
    shell/node_contact.h
    shell/running_client.h
    shell/secret_line.h
    shell/stream_event.h
  DEPS
    flotilla::client_core
    gRPC::grpc++
  PRIVATE_DEPS
    flotilla::base_tls
    flotilla::client_codec
    flotilla::proto_client
    OpenSSL::SSL
    Threads::Threads)
set_target_properties(flotilla_client flotilla_client_codec flotilla_client_core PROPERTIES
  CXX_VISIBILITY_PRESET hidden
  VISIBILITY_INLINES_HIDDEN ON)

# And as a shared library that hides all but its API: what is installed. Programs outside cannot
# clash with our copies of protobuf's and Abseil's types, and need no headers of theirs.
add_library(flotilla_client_shared SHARED
  $<TARGET_OBJECTS:flotilla_client>
  $<TARGET_OBJECTS:flotilla_client_codec>
  $<TARGET_OBJECTS:flotilla_client_core>
  $<TARGET_OBJECTS:flotilla_health>)
set_target_properties(flotilla_client_shared PROPERTIES
  OUTPUT_NAME flotilla_client
  EXPORT_NAME client
  LINKER_LANGUAGE CXX
  INSTALL_RPATH ""
  VERSION ${PROJECT_VERSION}
  # Options and reports grow with a minor version, so a linked program must keep its library.
  SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exported_symbols.map)
target_sources(flotilla_client_shared PUBLIC
  FILE_SET public_headers TYPE HEADERS BASE_DIRS include FILES ${public_headers})
# Users may be in C++17; the library itself is in C++20.
target_compile_features(flotilla_client_shared INTERFACE cxx_std_17)
target_link_options(flotilla_client_shared PRIVATE
  -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exported_symbols.map)
target_link_libraries(flotilla_client_shared PRIVATE
  absl::strings
  flotilla::base_tls
  flotilla::proto_client
  flotilla::sharding
  OpenSSL::SSL
  Threads::Threads)

# For tests of programs that use a KvClient.
add_library(flotilla_testing STATIC
  shell/fake/fake_kv_client.cc
  shell/fake/fake_checks.h
  shell/fake/fake_leases.cc
  shell/fake/fake_leases.h
  shell/fake/fake_loop.cc
  shell/fake/fake_loop.h
  shell/fake/fake_scans.cc
  shell/fake/fake_scans.h
  shell/fake/fake_store.cc
  shell/fake/fake_store.h
  shell/fake/fake_watches.cc
  shell/fake/fake_watches.h)
add_library(flotilla::testing ALIAS flotilla_testing)
set_target_properties(flotilla_testing PROPERTIES EXPORT_NAME testing UNITY_BUILD ${FLOTILLA_UNITY})
target_sources(flotilla_testing PUBLIC
  FILE_SET testing_headers TYPE HEADERS BASE_DIRS include
  FILES include/flotilla/testing/fake_kv_client.h)

# Another project gets the same two targets as from the installed package.
if(FLOTILLA_CLIENT_ONLY)
  add_library(flotilla::client ALIAS flotilla_client_shared)
  target_link_libraries(flotilla_testing PUBLIC flotilla::client PRIVATE flotilla::base)
  set_target_properties(flotilla_testing PROPERTIES EXCLUDE_FROM_ALL ON)
  install(TARGETS flotilla_client_shared LIBRARY NAMELINK_SKIP)
  return()
endif()

target_link_libraries(flotilla_testing
  PUBLIC $<BUILD_INTERFACE:flotilla::client_core> $<INSTALL_INTERFACE:flotilla_client_shared>
  PRIVATE $<BUILD_INTERFACE:flotilla::base>)

# The example of docs/client.md, compiled with the tree; scripts/consumer-test compiles it outside.
flotilla_executable(quickstart SOURCES examples/quickstart.cc DEPS flotilla::client)

# The programs of the README and of docs/recipes.md link the shared library, as a user's would.
flotilla_executable(bank SOURCES examples/bank.cc DEPS flotilla_client_shared)
flotilla_executable(bulk_load SOURCES examples/bulk_load.cc DEPS flotilla_client_shared)
flotilla_executable(change_feed SOURCES examples/change_feed.cc DEPS flotilla_client_shared)
flotilla_executable(config_reload SOURCES examples/config_reload.cc DEPS flotilla_client_shared)
flotilla_executable(hello SOURCES examples/hello.cc DEPS flotilla_client_shared)
flotilla_executable(session_store SOURCES examples/session_store.cc DEPS flotilla_client_shared)
add_custom_target(examples)
add_dependencies(examples bank bulk_load change_feed config_reload hello session_store)
