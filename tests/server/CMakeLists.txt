flotilla_test(server
  SOURCES
    access_test.cc
    bound_sockets_test.cc
    configuration_test.cc
    crash_handler_test.cc
    descriptor_budget_test.cc
    fake_node.h
    gateway_test.cc
    lasting_names_test.cc
    listener_test.cc
    log_limit_test.cc
    log_writer_test.cc
    pages_test.cc
    recent_events_test.cc
    reply_codec_test.cc
    request_codec_test.cc
    retry_policy_test.cc
    stage_log_test.cc
    value_text_test.cc
  DEPS
    PkgConfig::HTTPLIB
    flotilla::client_core
    flotilla::proto_access_policy
    flotilla::simulation
    flotilla::server
    flotilla::server_codec
    flotilla::server_config
    nlohmann_json::nlohmann_json
)

flotilla_test(server_http SOURCES http_api_test.cc DEPS flotilla::server)

# What goes through gRPC.
flotilla_test(server_grpc
  SOURCES
    cluster_service_test.cc
    fake_node.h
    grpc_loop_test.cc
    kv_service_test.cc
    peer_transport_test.cc
    send_queue_test.cc
  DEPS
    flotilla::proto_google_rpc
    flotilla::proto_peer
    flotilla::server
    flotilla::server_codec
  LABEL grpc
)
