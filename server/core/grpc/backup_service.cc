#include <string>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "flotilla/tool/v1/backup.grpc.pb.h"
#include "node/api/backup.h"
#include "node/api/request.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/relay.h"
#include "server/core/grpc/services.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::server {

namespace {

namespace backup_wire = tool::v1;

FLOTILLA_LIMIT(Duration, kNodeTimeout, 5s, 2s);

absl::Status StatusOf(const node::Error& error) {
  if (error.reason == node::Reason::kWrongShard) return absl::OutOfRangeError(error.message);
  // The cluster's version is too old, which no other node would see differently.
  if (error.code == absl::StatusCode::kUnimplemented) {
    return absl::FailedPreconditionError(error.message);
  }
  return absl::Status(error.code, error.message);
}

class BackupService final : public RpcService {
 public:
  BackupService(node::Node& node, Guard& guard, Relay* relay, PolicyEditor& editor,
                LastBackup& last_backup)
      : node_(node), guard_(guard), relay_(relay), editor_(editor), last_backup_(last_backup) {}

  const char* name() const override { return backup_wire::BackupService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    const auto handle = [this](Caller caller, const auto& request, auto& response,
                               const FinishCall& finish) {
      const Done done = [finish](const absl::Status& how) { finish(ToGrpcStatus(how)); };
      absl::Status status = this->CheckCluster(request);
      if (status.ok()) status = this->Begin(caller, request, response, done);
      if (!status.ok()) done(status);
    };
    const auto administrator = [&](auto method) {
      ServeRelayed(calls, method, &guard_, relay_, Clearance::kAdministrator, handle);
    };
    administrator(&Methods::RequestGetLayout);
    administrator(&Methods::RequestProbeShard);
    administrator(&Methods::RequestRestorePage);
    administrator(&Methods::RequestRestoreUsers);
    administrator(&Methods::RequestRecordBackup);
    // These give away keys. So an old policy, which does for other administration, is too little,
    // also on a node that only passes the call on: no other node sees the caller's credentials.
    const auto confirmed = [&](auto method) {
      ServeRelayed(calls, method, &guard_, relay_, Clearance::kConfirmedAdministrator, handle);
    };
    confirmed(&Methods::RequestMakeCopy);
    confirmed(&Methods::RequestReadCopy);
    confirmed(&Methods::RequestReadLog);
  }

 private:
  using Methods = backup_wire::BackupService::AsyncService;
  using Caller = const std::shared_ptr<AuthContext>&;
  // Each Begin either returns an error, or sees to it that this runs.
  using Done = std::function<void(const absl::Status&)>;

  absl::Status CheckCluster(const auto& request) {
    if (cluster_.is_none()) {
      const node::NodeStatus status = node_.Status();
      cluster_ = status.cluster;
      self_ = status.self.node;
    }
    if (cluster_.is_none()) return absl::UnavailableError("this node has no cluster yet");
    if constexpr (requires { request.target(); }) {
      if (request.target().cluster_id() != cluster_.value()) {
        return absl::FailedPreconditionError("this node belongs to another cluster");
      }
    }
    return absl::OkStatus();
  }

  node::RequestContext NewContext() const {
    return node::NodeRequestUntil(guard_.clock().Now() + kNodeTimeout);
  }

  absl::Status Begin(Caller, const backup_wire::GetLayoutRequest&,
                     backup_wire::GetLayoutResponse& response, const Done& done) {
    response.set_cluster_id(cluster_.value());
    for (const auto& [descriptor, route] : node_.ShardMap()) {
      backup_wire::GetLayoutResponse::Shard& shard = *response.add_shards();
      shard.set_shard_id(descriptor.shard.value());
      shard.set_first_slot(descriptor.slot_range.first.value);
      shard.set_last_slot(descriptor.slot_range.last.value);
      shard.set_leader_node_id(route.leader.value());
    }
    response.set_cluster_version(node_.cluster_version());
    const node::NodeStatus status = node_.Status();
    for (const sharding::NodeRecord& record : status.metadata.nodes) {
      (*response.mutable_client_addresses())[record.node.value()] = record.client_address;
    }
    done(absl::OkStatus());
    return absl::OkStatus();
  }

  // A linearizable scan of an empty range tells where the shard stands.
  absl::Status Begin(Caller, const backup_wire::ProbeShardRequest& request,
                     backup_wire::ProbeShardResponse& response, const Done& done) {
    node_.Read({.context = NewContext(),
                .target = {.shard = ShardId(request.target().shard_id())},
                .read = {.operation = kv::ScanPage{.from = "a", .to = "a"}}},
               [this, &response, done](const node::ReadReply& reply) {
                 if (!reply.error.ok()) return done(absl::UnavailableError(reply.error.message));
                 const sharding::SlotRange slot_range =
                     reply.result.slot_range.value_or(sharding::SlotRange());
                 response.set_index(reply.result.applied.value());
                 response.set_first_slot(slot_range.first.value);
                 response.set_last_slot(slot_range.last.value);
                 response.set_unix_nanos(guard_.clock().WallNow().time_since_epoch().count());
                 response.set_cluster_version(node_.cluster_version());
                 done(absl::OkStatus());
               });
    return absl::OkStatus();
  }

  absl::Status Begin(Caller caller, const backup_wire::RestorePageRequest& request,
                     backup_wire::RestorePageResponse& response, const Done& done) {
    Decoder in(request.page());
    kv::RestorePage page = kv::TakeRestorePage(in);
    if (!in.ok() || !in.done()) return absl::InvalidArgumentError("the page is malformed");
    const ShardId shard(request.target().shard_id());
    if (page.step == kv::RestorePage::Step::kBegin) {
      caller->Audit("backup", "Restore shard_id: " + ToString(shard), "begun");
    }
    node_.Write({.context = NewContext(),
                 .target = {.shard = shard},
                 .command = MakeBytes(
                     kv::EncodeCommand({.keyspace = page.database, .operation = std::move(page)}))},
                [&response, done](const node::WriteReply& reply) {
                  response.set_result(kv::EncodeResult(reply.result));
                  done(StatusOf(reply.error));
                });
    return absl::OkStatus();
  }

  absl::Status Begin(Caller caller, const backup_wire::RestoreUsersRequest& request,
                     backup_wire::RestoreUsersResponse& response, const Done& done) {
    editor_.Restore(request.policy(),
                    [caller, &response, done](const absl::StatusOr<PolicyEditor::Restored>& how) {
                      if (!how.ok()) return done(how.status());
                      if (how->taken) caller->Audit("access_change", "RestoreUsers", "ok");
                      response.set_taken(how->taken);
                      response.set_needs_enabling(how->needs_enabling);
                      done(absl::OkStatus());
                    });
    return absl::OkStatus();
  }

  absl::Status Begin(Caller, const backup_wire::RecordBackupRequest& request,
                     backup_wire::RecordBackupResponse&, const Done& done) {
    if (request.unix_ms() <= 0) return absl::InvalidArgumentError("the backup's time is missing");
    last_backup_.Record(cluster_, request.unix_ms(), done);
    return absl::OkStatus();
  }

  absl::Status Begin(Caller caller, const backup_wire::MakeCopyRequest& request,
                     backup_wire::MakeCopyResponse& response, const Done& done) {
    const ShardId shard(request.target().shard_id());
    FLOTILLA_ASSIGN_OR_RETURN(node::BackupSource* const source, node_.BackupSourceOf(shard));
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<node::BackupSource::Copy> copy,
                              source->MakeCopy(request.target().reader(), request.number()));
    if (copy.has_value()) {
      caller->Audit("backup", "Copy shard_id: " + ToString(shard), "ok");
      response.set_manifest(storage::EncodeSnapshotManifest(copy->manifest));
      response.set_log_time_unix_nanos(copy->log_time.time_since_epoch().count());
      response.set_node_id(self_.value());
    }
    done(absl::OkStatus());
    return absl::OkStatus();
  }

  absl::Status Begin(Caller, const backup_wire::ReadCopyRequest& request,
                     backup_wire::ReadCopyResponse& response, const Done& done) {
    FLOTILLA_ASSIGN_OR_RETURN(node::BackupSource* const source,
                              node_.BackupSourceOf(ShardId(request.target().shard_id())));
    source->ReadCopy(request.target().reader(), request.number(), request.offset(),
                     [&response, done](absl::StatusOr<storage::SnapshotChunk> chunk) {
                       if (chunk.ok()) response.set_data(std::move(chunk->data));
                       done(chunk.status());
                     });
    return absl::OkStatus();
  }

  absl::Status Begin(Caller caller, const backup_wire::ReadLogRequest& request,
                     backup_wire::ReadLogResponse& response, const Done& done) {
    FLOTILLA_ASSIGN_OR_RETURN(node::BackupSource* const source,
                              node_.BackupSourceOf(ShardId(request.target().shard_id())));
    if (std::exchange(last_reader_, request.target().reader()) != request.target().reader()) {
      caller->Audit("backup", "ReadLog", "ok");
    }
    source->ReadLog(request.target().reader(), LogIndex(request.after_index()),
                    [&response, done](const absl::StatusOr<node::BackupSource::Entries>& read) {
                      if (read.ok()) Encode(*read, response);
                      done(read.status());
                    });
    return absl::OkStatus();
  }

  static void Encode(const node::BackupSource::Entries& read,
                     backup_wire::ReadLogResponse& response) {
    for (const raft::Entry& entry : read.entries) {
      backup_wire::ReadLogResponse::Entry& one = *response.add_entries();
      one.set_term(entry.term.value());
      one.set_kind(static_cast<uint32_t>(entry.kind));
      one.set_payload(std::string(View(entry.payload)));
    }
    response.set_applied_index(read.applied.value());
    if (!read.origin.has_value()) return;
    response.set_parent_shard_id(read.origin->parent.value());
    response.set_split_index(read.origin->split.value());
  }

  node::Node& node_;
  Guard& guard_;
  Relay* const relay_;
  PolicyEditor& editor_;
  LastBackup& last_backup_;
  // Both stay as they are once the node has joined.
  ClusterId cluster_;
  NodeId self_;
  // A backup reads the log in many calls, and gets one line of the audit log for them.
  std::optional<uint64_t> last_reader_;
};

}  // namespace

std::unique_ptr<RpcService> NewBackupService(node::Node& node, Guard& guard, Relay* relay,
                                             PolicyEditor& editor, LastBackup& last_backup) {
  return std::make_unique<BackupService>(node, guard, relay, editor, last_backup);
}

}  // namespace flotilla::server
