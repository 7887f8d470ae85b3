# How a node is configured: a table of settings, without gRPC.
flotilla_library(server_config
  SOURCES
    config/breakage.cc
    config/config_file.cc
    config/configuration.cc
    config/server_options.cc
    config/settings.cc
    config/value_text.cc
  HEADERS
    config/breakage.h
    config/configuration.h
    config/server_options.h
    config/settings.h
    config/value_text.h
  DEPS
    absl::statusor
    flotilla::base
  PRIVATE_DEPS
    absl::strings
    yaml-cpp
)

# Between the public API's messages and the node's values, without gRPC: the simulator links it, so
# that simulated clients speak real bytes too.
flotilla_library(server_codec
  SOURCES
    codec/client_operation.cc
    codec/error_codec.cc
    codec/operation_codec.cc
    codec/reply_codec.cc
    codec/request_codec.cc
  HEADERS
    codec/client_operation.h
    codec/error_codec.h
    codec/operation_codec.h
    codec/reply_codec.h
    codec/request_codec.h
  DEPS
    absl::statusor
    flotilla::base
    flotilla::kv
    flotilla::proto_kv
  PRIVATE_DEPS
    absl::strings
)

# From a client's operation to the node and back, and what a node tells of its cluster, without
# gRPC: the simulator links it too.
flotilla_library(server_gateway
  SOURCES
    api/gateway.cc
    api/merged_scan.cc
    api/request_metrics.cc
    codec/cluster_codec.cc
    codec/plan_codec.cc
  HEADERS
    api/answer_budget.h
    api/gateway.h
    api/log_limit.h
    api/merged_scan.h
    api/request_metrics.h
    codec/cluster_codec.h
    codec/plan_codec.h
  DEPS
    flotilla::base
    flotilla::node
    flotilla::server_codec
  PRIVATE_DEPS
    absl::strings
    flotilla::proto_cluster
)

# The process: services and transport over gRPC, threads, HTTP.
flotilla_library(server
  SOURCES
    node_disks.cc
    node_host.cc
    node_options.cc
    ports.cc
    api/call_info.cc
    api/cluster_service.cc
    api/health_service.cc
    api/kv_service.cc
    api/pipeline_stream.cc
    api/scan_stream.cc
    api/unary_call.cc
    codec/grpc_status.cc
    http/health_pages.cc
    http/http_endpoint.cc
    http/http_message.cc
    http/metrics_page.cc
    http/status_board.cc
    logging/json_logger.cc
    logging/log_writer.cc
    logging/stage_log.cc
    net/bound_sockets.cc
    net/credentials.cc
    net/grpc_endpoint.cc
    net/listener.cc
    peer/grpc_peer_transport.cc
    peer/lasting_names.cc
    peer/peer_dialer.cc
    peer/peer_link.cc
    peer/peer_names.cc
    peer/peer_service.cc
    peer/peer_stream.cc
    peer/send_queue.cc
    peer/send_window.cc
    process/descriptor_budget.cc
    process/failure.cc
    process/last_words.cc
    process/memory_trimmer.cc
    process/process_stats.cc
    process/signals.cc
    process/version.cc
    rpc/grpc_loop.cc
  HEADERS
    node_disks.h
    node_host.h
    node_options.h
    ports.h
    api/call_info.h
    api/cluster_service.h
    api/health_service.h
    api/kv_service.h
    api/pipeline_stream.h
    api/scan_stream.h
    api/unary_call.h
    codec/grpc_status.h
    http/health_pages.h
    http/http_endpoint.h
    http/http_message.h
    http/metrics_page.h
    http/status_board.h
    logging/json_logger.h
    logging/log_queue.h
    logging/log_writer.h
    logging/stage_log.h
    net/bound_sockets.h
    net/credentials.h
    net/descriptor.h
    net/grpc_endpoint.h
    net/listener.h
    peer/grpc_peer_transport.h
    peer/lasting_names.h
    peer/peer_dialer.h
    peer/peer_environment.h
    peer/peer_link.h
    peer/peer_names.h
    peer/peer_service.h
    peer/peer_stream.h
    peer/send_queue.h
    peer/send_window.h
    process/descriptor_budget.h
    process/failure.h
    process/last_words.h
    process/memory_trimmer.h
    process/process_stats.h
    process/signals.h
    process/version.h
    rpc/call_acceptor.h
    rpc/grpc_loop.h
    rpc/outstanding.h
    rpc/rpc_service.h
    rpc/server_calls.h
  DEPS
    absl::statusor
    flotilla::base
    flotilla::node
    flotilla::proto_kv
    flotilla::server_codec
    flotilla::server_config
    flotilla::server_gateway
    flotilla::storage
    gRPC::grpc++
  PRIVATE_DEPS
    absl::strings
    flotilla::proto_google_rpc
    flotilla::proto_health
    flotilla::proto_peer
    # Whole, because nothing but reflection asks for the descriptors of files without messages.
    $<LINK_LIBRARY:WHOLE_ARCHIVE,flotilla::proto_cluster_service>
    $<LINK_LIBRARY:WHOLE_ARCHIVE,flotilla::proto_kv_service>
    gRPC::grpc++_reflection
    nlohmann_json::nlohmann_json
)
# tcmalloc saves a tenth of a put's CPU time. Sanitizers bring an allocator of their own.
if(NOT FLOTILLA_SANITIZE)
  target_link_libraries(flotilla_server PRIVATE PkgConfig::TCMALLOC)
  set_source_files_properties(process/memory_trimmer.cc PROPERTIES
    COMPILE_DEFINITIONS FLOTILLA_TCMALLOC)
endif()
set_source_files_properties(process/version.cc PROPERTIES
  COMPILE_DEFINITIONS FLOTILLA_VERSION="${PROJECT_VERSION}")

flotilla_executable(flotillad SOURCES main.cc DEPS flotilla::server flotilla::server_config)
install(TARGETS flotillad COMPONENT programs)
