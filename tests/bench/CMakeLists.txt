flotilla_test(bench
  SOURCES
    ack_gaps_test.cc
    deliveries_test.cc
    latency_histogram_test.cc
    workload_test.cc
  DEPS
    flotilla::bench_load)
