# A cluster that grows to a hundred nodes, and what it costs.
flotilla_library(simulation_large
  SOURCES
    cost_meter.cc
    counter_writers.cc
    large_cluster.cc
    large_world.cc
  HEADERS
    cost_meter.h
    counter_writers.h
    large_cluster.h
    large_world.h
  DEPS
    flotilla::simulation_worlds
  PRIVATE_DEPS
    absl::str_format
)

flotilla_executable(simulate_large
  SOURCES
    large_main.cc
  DEPS
    CLI11::CLI11
    ${allocator}
    flotilla::simulation_large
)

target_sources(flotilla_simulation_test PRIVATE large_world_test.cc)
target_link_libraries(flotilla_simulation_test PRIVATE flotilla::simulation_large)
