# The clients that the chaos suite, the demos and the drills run against a cluster.

flotilla_library(chaos_history
  SOURCES
    history_log.cc
    recorded_writer.cc
    write_record.cc
  HEADERS
    history_log.h
    recorded_writer.h
    write_record.h
  DEPS
    absl::statusor
    flotilla::base
    flotilla::bench_meters
    flotilla::client
    nlohmann_json::nlohmann_json)

flotilla_executable(history_recorder
  SOURCES
    history_recorder.cc
  DEPS
    CLI11::CLI11
    flotilla::chaos_history)

flotilla_library(chaos_calls
  SOURCES
    answer_writer.cc
    answers.cc
    chaos_calls.cc
    lock_calls.cc
    txn_calls.cc
    watch_calls.cc
  HEADERS
    answer_writer.h
    answers.h
    chaos_calls.h
    lock_calls.h
    question.h
    txn_calls.h
    watch_calls.h
  DEPS
    absl::strings
    flotilla::base
    flotilla::client
    nlohmann_json::nlohmann_json)

flotilla_executable(chaos_client
  SOURCES
    chaos_client.cc
  DEPS
    CLI11::CLI11
    flotilla::chaos_calls)

flotilla_library(chaos_reshard
  SOURCES
    scan_check.cc
    service_log.cc
  HEADERS
    scan_check.h
    service_log.h
  DEPS
    flotilla::base
    flotilla::bench_meters
    flotilla::chaos_history
    flotilla::client)

flotilla_executable(reshard_load
  SOURCES
    reshard_load.cc
  DEPS
    CLI11::CLI11
    flotilla::chaos_reshard
    nlohmann_json::nlohmann_json)
