# Each target is compiled as one unit, so a program that links it registers all of its files with
# protobuf. The client library must not register files that a user's program may have too.

# What the client library speaks. Public and versioned.
flotilla_proto(client
  MESSAGES
    flotilla/v1/cluster.proto
    flotilla/v1/error.proto
    flotilla/v1/kv.proto
    google/rpc/error_details.proto
    google/rpc/status.proto
  SERVICES
    flotilla/v1/auth.proto
    flotilla/v1/cluster_service.proto
    flotilla/v1/kv_service.proto
    flotilla/v1/upgrade.proto
    flotilla/v1/watch.proto)

if(FLOTILLA_CLIENT_ONLY)
  return()
endif()

# What else a node serves: to other languages, to the command-line tool and to other nodes. The
# standard services are compiled in, not taken from gRPC's own library, so that reflection can
# describe them and grpcurl can call them.
flotilla_proto(server
  MESSAGES
    flotilla/internal/v1/access_policy.proto
  SERVICES
    flotilla/console/v1/report.proto
    flotilla/internal/v1/peer.proto
    flotilla/internal/v1/relay.proto
    flotilla/tool/v1/backup.proto
    flotilla/v1/coordination_admin.proto
    flotilla/v1/debug.proto
    flotilla/v1/lease_service.proto
    flotilla/v1/snapshot.proto
    grpc/health/v1/health.proto
    grpc/reflection/v1alpha/reflection.proto
  DEPS flotilla::proto_client)

# For copies from etcd, and for benchmarks beside it.
flotilla_proto(etcd SERVICES etcdserverpb/etcd.proto)
