# Benchmarks: loads on whole clusters (make bench, bench-shards), and microbenchmarks.

flotilla_library(bench_meters
  SOURCES
    latency_histogram.cc
    process_cpu.cc
  HEADERS
    ack_gaps.h
    latency_histogram.h
    process_cpu.h
  DEPS
    absl::statusor
    flotilla::base
    flotilla::chaos_meters
  PRIVATE_DEPS
    absl::strings)

flotilla_proto(unary_requests
  MESSAGES bench/load/unary_requests.proto IMPORT_ROOT ${PROJECT_SOURCE_DIR})

flotilla_library(bench_load
  SOURCES
    load/coordination_loads.cc
    load/deliveries.cc
    load/echo.cc
    load/etcd_coordinator.cc
    load/flotilla_coordinator.cc
    load/flotilla_store.cc
    load/load.cc
    load/probe_load.cc
    load/scale_load.cc
    load/store.cc
    load/stream_calls.cc
    load/txn_loads.cc
    load/unary_calls.cc
    load/unary_stores.cc
    load/value_pool.cc
    load/workload.cc
  HEADERS
    load/coordination_loads.h
    load/coordinator.h
    load/deliveries.h
    load/echo.h
    load/flotilla_store.h
    load/load.h
    load/probe_load.h
    load/scale_load.h
    load/store.h
    load/stream_calls.h
    load/txn_loads.h
    load/unary_calls.h
    load/unary_stores.h
    load/value_pool.h
    load/workload.h
  DEPS
    absl::any_invocable
    absl::status
    absl::statusor
    flotilla::base
    flotilla::bench_meters
    flotilla::client
  PRIVATE_DEPS
    absl::int128
    absl::strings
    flotilla::proto_etcd
    flotilla::proto_unary_requests
    gRPC::grpc++
    nlohmann_json::nlohmann_json)

flotilla_executable(load_generator
  SOURCES
    load/load_generator.cc
  DEPS
    CLI11::CLI11
    flotilla::bench_load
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
