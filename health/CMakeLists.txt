# Merges the nodes' reports and judges the cluster's health, for the library and the console alike.
# It implements two of the public headers: flotilla/cluster_status.h and the status.h that it needs.
flotilla_library(health
  SOURCES
    cluster_health.cc
    cluster_members.cc
    cluster_status.cc
    faulty_links.cc
    node_problems.cc
    shard_status.cc
    status.cc
    status_codec.cc
  HEADERS
    faulty_links.h
    node_problems.h
    status_codec.h
  PRIVATE_DEPS
    flotilla::proto_client
    flotilla::sharding)
target_include_directories(flotilla_health PUBLIC ${PROJECT_SOURCE_DIR}/client/include)
# Its objects are part of the shared client library.
set_target_properties(flotilla_health PROPERTIES
  CXX_VISIBILITY_PRESET hidden
  VISIBILITY_INLINES_HIDDEN ON)
