# Transactions across shards and snapshot reads.
flotilla_library(simulation_transactions
  SOURCES
    bank_judge.cc
    bank_workload.cc
    dependency_graph.cc
    event_judge.cc
    list_judge.cc
    list_watchers.cc
    list_workload.cc
    node_port.cc
    outcome_judge.cc
    transactions_world.cc
    txn_caller.cc
    txn_oracle.cc
  HEADERS
    bank_judge.h
    bank_workload.h
    dependency_graph.h
    event_judge.h
    list_history.h
    list_judge.h
    list_watchers.h
    list_workload.h
    node_port.h
    outcome_judge.h
    transactions_world.h
    txn_caller.h
    txn_oracle.h
  DEPS
    flotilla::simulation_coordination
  PRIVATE_DEPS
    absl::flat_hash_set
    absl::strings
)

flotilla_test(txn_simulation
  SOURCES
    interleavings_test.cc
    list_judge_test.cc
    txn_judges_test.cc
  DEPS
    flotilla::simulation_transactions
)

target_sources(flotilla_simulation_test PRIVATE transactions_sweep_test.cc)
