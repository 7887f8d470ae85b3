flotilla_test(fuzz
  SOURCES
    driver.cc
    driver.h
    formats_test.cc
    requests_test.cc
    texts_test.cc
    ../storage/log_rig.cc
    ../storage/log_rig.h
  DEPS
    flotilla::cli
    flotilla::client_codec
    flotilla::proto_cluster
    flotilla::server
    flotilla::simulation
)
# The server links these whole and the client plainly, and CMake wants one way for both.
set_target_properties(fuzz_test PROPERTIES LINK_LIBRARY_OVERRIDE
  "WHOLE_ARCHIVE,flotilla_proto_cluster_service,flotilla_proto_kv_service")
