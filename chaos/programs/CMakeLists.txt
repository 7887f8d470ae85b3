# The clients that the chaos suite, the demos and the drills run against a cluster.

# The benchmarks use these too.
flotilla_library(chaos_meters
  SOURCES
    machine_halts.cc
  HEADERS
    call_window.h
    machine_halts.h
  DEPS
    flotilla::base
    flotilla::client)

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
    write_record.cc
  HEADERS
    scan_check.h
    service_log.h
    write_record.h
  DEPS
    flotilla::base
    flotilla::chaos_meters
    flotilla::client)

flotilla_executable(reshard_load
  SOURCES
    reshard_load.cc
  DEPS
    CLI11::CLI11
    flotilla::chaos_reshard
    nlohmann_json::nlohmann_json)

# Most of their code is the templates of CLI11 and of JSON.
flotilla_optimize_less(-O1 chaos_client flotilla_chaos_calls reshard_load)
