# Loads on whole clusters (scripts/bench, bench-shards, demo, reshard-demo, compose-test).

flotilla_library(bench_history
  SOURCES
    history_log.cc
    recorded_writer.cc
  HEADERS
    history_log.h
    recorded_writer.h
  DEPS
    absl::statusor
    flotilla::base
    flotilla::client
    nlohmann_json::nlohmann_json)

flotilla_executable(history_recorder
  SOURCES
    history_recorder.cc
  DEPS
    CLI11::CLI11
    flotilla::bench_history)

flotilla_library(bench_chaos
  SOURCES
    answer_writer.cc
    chaos_calls.cc
  HEADERS
    answer_writer.h
    chaos_calls.h
  DEPS
    flotilla::base
    flotilla::client
    nlohmann_json::nlohmann_json)

flotilla_executable(chaos_client
  SOURCES
    chaos_client.cc
  DEPS
    CLI11::CLI11
    flotilla::bench_chaos)

flotilla_proto(unary_requests
  PROTOS bench/load/unary_requests.proto IMPORT_ROOT ${PROJECT_SOURCE_DIR})

flotilla_library(bench_load
  SOURCES
    latency_histogram.cc
    load/flotilla_store.cc
    load/load.cc
    load/store.cc
    load/unary_calls.cc
    load/unary_stores.cc
    load/workload.cc
    machine_halts.cc
    process_cpu.cc
  HEADERS
    ack_gaps.h
    call_window.h
    latency_histogram.h
    load/flotilla_store.h
    load/load.h
    load/store.h
    load/unary_calls.h
    load/unary_stores.h
    load/workload.h
    machine_halts.h
    process_cpu.h
  DEPS
    absl::any_invocable
    absl::status
    absl::statusor
    flotilla::base
    flotilla::client
  PRIVATE_DEPS
    absl::strings
    flotilla::proto_unary_requests
    gRPC::grpc++)

flotilla_executable(load_generator
  SOURCES
    load/load_generator.cc
  DEPS
    CLI11::CLI11
    flotilla::bench_load
    nlohmann_json::nlohmann_json)

flotilla_executable(shard_load
  SOURCES
    shard_load.cc
  DEPS
    CLI11::CLI11
    flotilla::bench_load
    nlohmann_json::nlohmann_json)

flotilla_library(bench_reshard
  SOURCES
    scan_check.cc
    service_log.cc
    write_record.cc
  HEADERS
    scan_check.h
    service_log.h
    write_record.h
  DEPS
    flotilla::base
    flotilla::bench_load
    flotilla::client)

flotilla_executable(reshard_load
  SOURCES
    reshard_load.cc
  DEPS
    CLI11::CLI11
    flotilla::bench_reshard
    nlohmann_json::nlohmann_json)

if(NOT benchmark_FOUND)
  return()
endif()

flotilla_executable(apply_bench
  SOURCES
    apply_bench.cc
  DEPS
    benchmark::benchmark_main
    flotilla::kv
)

flotilla_executable(engine_bench
  SOURCES
    engine_bench.cc
  DEPS
    benchmark::benchmark_main
    flotilla::storage
)

flotilla_executable(log_bench
  SOURCES
    log_bench.cc
  DEPS
    benchmark::benchmark_main
    flotilla::storage
)
