# Public, versioned: what the client library and programs in other languages speak. Messages apart
# from services, so that the codec and simulated clients link no gRPC.
flotilla_proto(google_rpc PROTOS google/rpc/error_details.proto google/rpc/status.proto)
flotilla_proto(kv PROTOS flotilla/v1/error.proto flotilla/v1/kv.proto)
flotilla_proto(cluster PROTOS flotilla/v1/cluster.proto DEPS flotilla::proto_kv)
flotilla_proto(kv_service GRPC PROTOS flotilla/v1/kv_service.proto DEPS flotilla::proto_kv)
flotilla_proto(lease_service GRPC PROTOS flotilla/v1/lease_service.proto DEPS flotilla::proto_kv)
flotilla_proto(snapshot GRPC PROTOS flotilla/v1/snapshot.proto DEPS flotilla::proto_kv)
flotilla_proto(watch GRPC PROTOS flotilla/v1/watch.proto DEPS flotilla::proto_kv)
flotilla_proto(cluster_service GRPC PROTOS flotilla/v1/cluster_service.proto
  DEPS flotilla::proto_cluster)
flotilla_proto(auth GRPC PROTOS flotilla/v1/auth.proto)
flotilla_proto(upgrade GRPC PROTOS flotilla/v1/upgrade.proto)

if(FLOTILLA_CLIENT_ONLY)
  return()
endif()

# Public as well, but only the command-line tool calls them.
flotilla_proto(coordination_admin GRPC PROTOS flotilla/v1/coordination_admin.proto)
flotilla_proto(debug GRPC PROTOS flotilla/v1/debug.proto)

# Between nodes.
flotilla_proto(peer GRPC PROTOS flotilla/internal/v1/peer.proto)
flotilla_proto(relay GRPC PROTOS flotilla/internal/v1/relay.proto)
flotilla_proto(report GRPC PROTOS flotilla/console/v1/report.proto DEPS flotilla::proto_cluster)
flotilla_proto(access_policy PROTOS flotilla/internal/v1/access_policy.proto
  DEPS flotilla::proto_auth)

# Between the command-line tool and the nodes.
flotilla_proto(backup GRPC PROTOS flotilla/tool/v1/backup.proto)

# For copies from etcd, and for benchmarks beside it.
flotilla_proto(etcd GRPC PROTOS etcdserverpb/etcd.proto)

# Compiled in, not taken from gRPC's own library, so that reflection can describe it and grpcurl can
# call it.
flotilla_proto(health GRPC PROTOS grpc/health/v1/health.proto)
flotilla_proto(reflection GRPC PROTOS grpc/reflection/v1alpha/reflection.proto)
