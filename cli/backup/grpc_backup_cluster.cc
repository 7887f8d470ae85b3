#include "cli/backup/grpc_backup_cluster.h"

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <thread>
#include <utility>

#include "absl/functional/function_ref.h"
#include "backup/hint.h"
#include "base/net/connect_error.h"
#include "base/posix/posix_clock.h"
#include "base/status_macros.h"
#include "cli/io/client_port.h"
#include "client/shell/node_contact.h"
#include "flotilla/tool/v1/backup.grpc.pb.h"
#include "sharding/arc_cover.h"

namespace flotilla::cli {

namespace {

namespace wire = tool::v1;
using client::NodeAddress;
using Stub = wire::BackupService::Stub;

constexpr std::chrono::seconds kTryTimeout{8};
constexpr Duration kBetweenRounds = std::chrono::milliseconds(50);
// A node that gave no answer is asked last for this long.
constexpr Duration kDoubt = std::chrono::seconds(30);

sharding::Arc ArcOf(const auto& message) {
  return {{static_cast<uint16_t>(message.first_slot())},
          {static_cast<uint16_t>(message.last_slot())}};
}

// A node is busy, lacks the replica, or is of a release without backups. Another may do better.
bool AnotherNodeMayServe(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsAborted(status) || absl::IsResourceExhausted(status) || absl::IsNotFound(status) ||
         absl::IsCancelled(status) || absl::IsUnknown(status) || absl::IsUnimplemented(status) ||
         absl::IsDataLoss(status);
}

// Keeps the reason and the hint.
absl::Status AsUnavailable(const absl::Status& status) {
  absl::Status unavailable = absl::UnavailableError(status.message());
  status.ForEachPayload([&](absl::string_view name, const absl::Cord& payload) {
    unavailable.SetPayload(name, payload);
  });
  return unavailable;
}

class OverGrpc final : public GrpcBackupCluster {
 public:
  explicit OverGrpc(client::AnyNode seeds) : seeds_(std::move(seeds)) {
    std::random_device device;
    reader_ = uint64_t{device()} << 32 | device();
  }

  MonoTime Now() override { return clock_.Now(); }
  void Pause(Duration time) override { std::this_thread::sleep_for(time); }

  absl::StatusOr<Layout> GetLayout() override {
    Layout layout;
    FLOTILLA_RETURN_IF_ERROR(Search(ShardId(), [&](const NodeAddress& address) -> absl::Status {
      FLOTILLA_ASSIGN_OR_RETURN(const auto response,
                                Call(address, &Stub::GetLayout, wire::GetLayoutRequest()));
      FLOTILLA_ASSIGN_OR_RETURN(layout, Adopt(response));
      return absl::OkStatus();
    }));
    return layout;
  }

  absl::StatusOr<Probe> ProbeShard(ShardId shard) override {
    FLOTILLA_ASSIGN_OR_RETURN(const auto response,
                              Ask(shard, &Stub::ProbeShard, For<wire::ProbeShardRequest>(shard)));
    return Probe{LogIndex(response.index()), ArcOf(response),
                 WallTime(Duration(response.unix_nanos()))};
  }

  absl::StatusOr<std::optional<backup::Base>> MakeCopy(ShardId shard, NodeId preferred,
                                                       LogIndex needed) override {
    if (copy_address_.endpoint.empty()) {
      if (addresses_.contains(preferred)) favourites_[shard] = addresses_[preferred];
      // The replica that answers this becomes the favourite.
      if (!needed.is_none()) {
        FLOTILLA_RETURN_IF_ERROR(ReadLog(shard, backup::kBehindAllEntries, needed).status());
      }
    }
    auto request = For<wire::MakeCopyRequest>(shard);
    request.set_number(copy_number_);
    FLOTILLA_ASSIGN_OR_RETURN(const auto response, Ask(shard, &Stub::MakeCopy, request));
    copy_address_ = favourites_[shard];
    if (response.manifest().empty()) return std::nullopt;
    FLOTILLA_ASSIGN_OR_RETURN(storage::SnapshotManifest manifest,
                              storage::DecodeSnapshotManifest(response.manifest()));
    const LogIndex index = manifest.meta.index;
    return backup::Base{.shard = shard,
                        .index = index,
                        .log_time = WallTime(Duration(response.log_time_unix_nanos())),
                        .node = NodeId(response.node_id()),
                        .manifest = std::move(manifest)};
  }

  absl::StatusOr<std::string> ReadCopy(ShardId shard, uint64_t offset) override {
    auto request = For<wire::ReadCopyRequest>(shard);
    request.set_number(copy_number_);
    request.set_offset(offset);
    auto response = Call(copy_address_, &Stub::ReadCopy, request);
    if (response.ok()) return std::move(*response->mutable_data());
    if (!AnotherNodeMayServe(response.status())) return response.status();
    return absl::AbortedError(response.status().message());
  }

  void DropCopy(ShardId shard) override {
    // A node that misses this drops its copy after a while.
    if (!copy_address_.endpoint.empty() && !IsDoubted(copy_address_)) {
      (void)Call(copy_address_, &Stub::MakeCopy, For<wire::MakeCopyRequest>(shard));
    }
    copy_address_ = {};
    ++copy_number_;
  }

  absl::StatusOr<Entries> ReadLog(ShardId shard, LogIndex after, LogIndex needed) override {
    auto request = For<wire::ReadLogRequest>(shard);
    request.set_after_index(after.value());
    Entries read;
    std::set<NodeAddress> dropped;
    absl::Status found = Search(shard, [&](const NodeAddress& address) -> absl::Status {
      // Its second turn has come, so all others have had theirs.
      if (dropped.contains(address)) return absl::OutOfRangeError("the log is gone");
      absl::StatusOr<wire::ReadLogResponse> response = Call(address, &Stub::ReadLog, request);
      if (absl::IsOutOfRange(response.status())) {
        dropped.insert(address);
        return absl::UnavailableError(response.status().message());
      }
      if (!response.ok()) return response.status();
      if (response->applied_index() < needed.value()) {
        return absl::UnavailableError(address.endpoint + ": the replica lags");
      }
      read = EntriesOf(*response, after);
      return absl::OkStatus();
    });
    if (!found.ok()) return found;
    return read;
  }

  absl::StatusOr<kv::CommandResult> Restore(ShardId shard, const kv::RestorePage& page) override {
    auto request = For<wire::RestorePageRequest>(shard);
    kv::PutRestorePage(*request.mutable_page(), page);
    FLOTILLA_ASSIGN_OR_RETURN(const auto response, Ask(shard, &Stub::RestorePage, request));
    return kv::DecodeResult(response.result());
  }

  absl::StatusOr<Users> RestoreUsers(const std::string& policy) override {
    auto request = For<wire::RestoreUsersRequest>(ShardId());
    request.set_policy(policy);
    FLOTILLA_ASSIGN_OR_RETURN(const auto response, Ask(ShardId(), &Stub::RestoreUsers, request));
    return Users{response.taken(), response.needs_enabling()};
  }

  void RecordBackup(WallTime restore_point) override {
    auto request = For<wire::RecordBackupRequest>(ShardId());
    request.set_unix_ms(restore_point.time_since_epoch() / std::chrono::milliseconds(1));
    std::set<uint64_t> told;
    // Only open connections are used, so that a dead node does not delay the next restore point.
    for (const auto& [address, link] : links_) {
      if (link.contact.channel == nullptr || !told.insert(link.contact.node.node_id).second)
        continue;
      // The backup is good even if the node fails, or runs a release without this call.
      (void)Call(address, &Stub::RecordBackup, request);
    }
  }

 private:
  template <typename Request, typename Response>
  using Method = grpc::Status (Stub::*)(grpc::ClientContext*, const Request&, Response*);
  struct Link {
    client::NodeContact contact;
    MonoTime doubted_until;
    uint64_t login_generation = 0;  // of the contact's channel
  };

  absl::StatusOr<Layout> Adopt(const wire::GetLayoutResponse& response) {
    Layout layout{.id = ClusterId(response.cluster_id())};
    if (!cluster_.is_none() && layout.id != cluster_) {
      return backup::WithHint(
          absl::FailedPreconditionError("another cluster answers at these addresses now"),
          "check --endpoints; a restored or recovered cluster needs a new backup directory");
    }
    cluster_ = layout.id;
    for (const auto& [node, address] : response.client_addresses()) {
      addresses_[NodeId(node)] = {address, node};
    }
    sharding::ArcCover cover;
    bool overlaps = false;
    for (const wire::GetLayoutResponse::Shard& shard : response.shards()) {
      const ShardId id(shard.shard_id());
      layout.shards.push_back({.shard = id, .arc = ArcOf(shard)});
      overlaps |= cover.Add(ArcOf(shard)) != std::vector{ArcOf(shard)};
      const auto leader = addresses_.find(NodeId(shard.leader_node_id()));
      if (leader != addresses_.end()) favourites_.try_emplace(id, leader->second);
    }
    if (overlaps || !cover.Missing().empty()) {
      return absl::UnavailableError("the nodes do not know all shards yet");
    }
    std::ranges::sort(layout.shards, {}, [](const auto& shard) { return shard.arc.first; });
    return layout;
  }

  static Entries EntriesOf(wire::ReadLogResponse& response, LogIndex after) {
    Entries read{.applied = LogIndex(response.applied_index())};
    for (wire::ReadLogResponse::Entry& entry : *response.mutable_entries()) {
      read.entries.push_back({++after, Term(entry.term()),
                              static_cast<raft::EntryKind>(entry.kind()),
                              MakeBytes(std::move(*entry.mutable_payload()))});
    }
    if (response.parent_shard_id() != 0) {
      read.origin = {ShardId(response.parent_shard_id()), LogIndex(response.split_index())};
    }
    return read;
  }

  template <typename Request>
  Request For(ShardId shard) const {
    Request request;
    request.mutable_target()->set_cluster_id(cluster_.value());
    request.mutable_target()->set_shard_id(shard.value());
    request.mutable_target()->set_reader(reader_);
    return request;
  }

  template <typename Request, typename Response>
  absl::StatusOr<Response> Ask(ShardId shard, Method<Request, Response> method,
                               const Request& request) {
    absl::StatusOr<Response> response;
    FLOTILLA_RETURN_IF_ERROR(Search(shard, [&](const NodeAddress& address) {
      response = Call(address, method, request);
      return response.status();
    }));
    return response;
  }

  // Tries the nodes in turn, first the one that served the shard last.
  absl::Status Search(ShardId shard, absl::FunctionRef<absl::Status(const NodeAddress&)> attempt) {
    const MonoTime deadline = Now() + seeds_.timeout;
    absl::Status telling;
    while (true) {
      for (const NodeAddress& address : Candidates(shard)) {
        absl::Status status = attempt(address);
        if (status.ok()) favourites_[shard] = address;
        if (status.ok() || !AnotherNodeMayServe(status)) return status;
        // A refusal says more than the absence of a node or a replica.
        if (telling.ok() || !(IsDoubted(address) || absl::IsNotFound(status))) telling = status;
        if (Now() >= deadline) return AsUnavailable(telling);
      }
      // A backup that is running outlasts a renewal of certificates.
      if (cluster_.is_none() && IsHandshakeError(StdView(telling.message()))) {
        FLOTILLA_RETURN_IF_ERROR(ToAbsl(seeds_.FindMismatch()));
      }
      Pause(kBetweenRounds);
    }
  }

  std::vector<NodeAddress> Candidates(ShardId shard) {
    std::vector<NodeAddress> all;
    const auto add = [&all](const NodeAddress& address) {
      if (!address.endpoint.empty() && std::ranges::count(all, address) == 0)
        all.push_back(address);
    };
    add(favourites_[shard]);
    for (const auto& [node, address] : addresses_) add(address);
    for (const std::string& seed : seeds_.endpoints) add({seed, 0});
    std::stable_partition(all.begin(), all.end(), [&](const auto& one) { return !IsDoubted(one); });
    return all;
  }

  bool IsDoubted(const NodeAddress& address) { return Now() < links_[address].doubted_until; }

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(const NodeAddress& address, Method<Request, Response> method,
                                const Request& request) {
    // A node that hangs must leave time for the others.
    const auto patience = std::min<std::chrono::milliseconds>(seeds_.timeout / 3, kTryTimeout);
    Link& link = links_[address];
    client::NodeContact& contact = link.contact;
    if (contact.channel == nullptr) {
      link.login_generation = seeds_.login.generation();
      contact = client::ContactNodes({address}, {seeds_.endpoints, seeds_.login, patience}).front();
    }
    if (!contact.node.status.ok()) {
      link.doubted_until = Now() + kDoubt;
      return ToAbsl(contact.node.status);
    }
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + patience);
    seeds_.login.Sign(context);
    contact.Address(context);
    Response response;
    const grpc::Status status = (Stub(contact.channel).*method)(&context, request, &response);
    if (status.ok()) return response;
    const Status failure = client::TakeFailure(status, contact.target);
    if (failure.code() == StatusCode::kUnauthenticated &&
        seeds_.login.RenewSince(link.login_generation)) {
      contact.channel.reset();
      return Call(address, method, request);
    }
    if (contact.channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY ||
        failure.code() == StatusCode::kDeadlineExceeded) {
      contact.channel.reset();
      link.doubted_until = Now() + kDoubt;
    }
    // A node that passes the calls on may have lost its peer, which another still reaches.
    if (failure.reason() == reason::kUnreachable) contact.channel.reset();
    if (failure.code() == StatusCode::kUnimplemented) {
      return backup::WithHint(
          absl::UnimplementedError(address.endpoint + " runs a release without backups"),
          "upgrade that node (docs/upgrades.md)");
    }
    return ToAbsl(failure);
  }

  const client::AnyNode seeds_;
  const PosixClock clock_{};
  uint64_t reader_ = 0;
  ClusterId cluster_;
  std::map<NodeId, NodeAddress> addresses_;
  std::map<NodeAddress, Link> links_;
  std::map<ShardId, NodeAddress> favourites_;
  // The present checkpoint lies on this node, and is named by this number.
  NodeAddress copy_address_;
  uint64_t copy_number_ = 1;
};

}  // namespace

std::unique_ptr<GrpcBackupCluster> GrpcBackupCluster::Of(client::AnyNode seeds) {
  return std::make_unique<OverGrpc>(std::move(seeds));
}

}  // namespace flotilla::cli
