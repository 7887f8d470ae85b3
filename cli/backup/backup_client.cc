#include "cli/backup/backup_client.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "backup/hint.h"
#include "base/status_macros.h"
#include "flotilla/tool/v1/backup.grpc.pb.h"
#include "sharding/slot_cover.h"

namespace flotilla::cli {

namespace {

namespace wire = tool::v1;

constexpr Duration kTryTimeout = std::chrono::seconds(8);
constexpr Duration kBetweenRounds = std::chrono::milliseconds(50);
constexpr Duration kUnreachableFor = std::chrono::seconds(30);

sharding::SlotRange SlotRangeOf(const auto& message) {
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

backup::Cluster::Entries EntriesOf(wire::ReadLogResponse& response, LogIndex after) {
  backup::Cluster::Entries read{.applied = LogIndex(response.applied_index())};
  for (wire::ReadLogResponse::Entry& entry : *response.mutable_entries()) {
    read.entries.push_back({++after, Term(entry.term()), static_cast<raft::EntryKind>(entry.kind()),
                            MakeBytes(std::move(*entry.mutable_payload()))});
  }
  if (response.parent_shard_id() != 0) {
    read.origin = {ShardId(response.parent_shard_id()), LogIndex(response.split_index())};
  }
  return read;
}

}  // namespace

template <typename Request>
Request BackupClient::For(ShardId shard) const {
  Request request;
  request.mutable_target()->set_cluster_id(cluster_.value());
  request.mutable_target()->set_shard_id(shard.value());
  request.mutable_target()->set_reader(reader_);
  return request;
}

template <typename Response>
absl::StatusOr<Response> BackupClient::Call(const NodeAddress& address, const Message& request) {
  // Each request is named after its method.
  const std::string method =
      absl::StrCat(wire::BackupService::service_full_name(), "/",
                   absl::StripSuffix(request.GetDescriptor()->name(), "Request"));
  Response response;
  // A node that hangs must leave time for the others.
  FLOTILLA_RETURN_IF_ERROR(
      Send(address, method, request, response, std::min(timeout_ / 3, kTryTimeout)));
  return response;
}

template <typename Response>
absl::StatusOr<Response> BackupClient::Ask(ShardId shard, const Message& request) {
  absl::StatusOr<Response> response;
  FLOTILLA_RETURN_IF_ERROR(Search(shard, [&](const NodeAddress& address) {
    response = Call<Response>(address, request);
    return response.status();
  }));
  return response;
}

absl::StatusOr<BackupClient::Layout> BackupClient::GetLayout() {
  Layout layout;
  FLOTILLA_RETURN_IF_ERROR(Search(ShardId(), [&](const NodeAddress& address) -> absl::Status {
    FLOTILLA_ASSIGN_OR_RETURN(const auto response,
                              Call<wire::GetLayoutResponse>(address, wire::GetLayoutRequest()));
    FLOTILLA_ASSIGN_OR_RETURN(layout, Adopt(response));
    return absl::OkStatus();
  }));
  return layout;
}

absl::StatusOr<BackupClient::Probe> BackupClient::ProbeShard(ShardId shard) {
  FLOTILLA_ASSIGN_OR_RETURN(const auto response, Ask<wire::ProbeShardResponse>(
                                                     shard, For<wire::ProbeShardRequest>(shard)));
  return Probe{LogIndex(response.index()), SlotRangeOf(response),
               WallTime(Duration(response.unix_nanos())), response.cluster_version()};
}

absl::StatusOr<std::optional<backup::Base>> BackupClient::MakeCopy(ShardId shard, NodeId preferred,
                                                                   LogIndex needed) {
  if (copy_address_.endpoint.empty()) {
    if (addresses_.contains(preferred)) favourites_[shard] = addresses_[preferred];
    // The replica that answers this becomes the favourite.
    if (!needed.is_none()) {
      FLOTILLA_RETURN_IF_ERROR(ReadLog(shard, backup::kBehindAllEntries, needed).status());
    }
  }
  auto request = For<wire::MakeCopyRequest>(shard);
  request.set_number(copy_number_);
  FLOTILLA_ASSIGN_OR_RETURN(const auto response, Ask<wire::MakeCopyResponse>(shard, request));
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

absl::StatusOr<std::string> BackupClient::ReadCopy(ShardId shard, uint64_t offset) {
  auto request = For<wire::ReadCopyRequest>(shard);
  request.set_number(copy_number_);
  request.set_offset(offset);
  auto response = Call<wire::ReadCopyResponse>(copy_address_, request);
  if (response.ok()) return std::move(*response->mutable_data());
  if (!AnotherNodeMayServe(response.status())) return response.status();
  return absl::AbortedError(response.status().message());
}

void BackupClient::DropCopy(ShardId shard) {
  // A node that misses this drops its copy after a while.
  if (!copy_address_.endpoint.empty() && !IsUnreachable(copy_address_)) {
    (void)Call<wire::MakeCopyResponse>(copy_address_, For<wire::MakeCopyRequest>(shard));
  }
  copy_address_ = {};
  ++copy_number_;
}

absl::StatusOr<BackupClient::Entries> BackupClient::ReadLog(ShardId shard, LogIndex after,
                                                            LogIndex needed) {
  auto request = For<wire::ReadLogRequest>(shard);
  request.set_after_index(after.value());
  Entries read;
  // Once a node has dropped the entries, every other node is asked one more time.
  std::set<NodeAddress> asked;
  const auto pass_on = [&] {
    const auto was_asked = [&](const NodeAddress& one) { return asked.contains(one); };
    return std::ranges::all_of(Candidates(shard), was_asked)
               ? absl::OutOfRangeError("the log is gone")
               : absl::UnavailableError("the log has dropped these entries");
  };
  const auto attempt = [&](const NodeAddress& address) -> absl::Status {
    if (asked.contains(address)) return pass_on();
    auto response = Call<wire::ReadLogResponse>(address, request);
    if (absl::IsOutOfRange(response.status()) || !asked.empty()) asked.insert(address);
    if (absl::IsOutOfRange(response.status())) return pass_on();
    if (!response.ok()) return response.status();
    if (response->applied_index() < needed.value()) {
      return absl::UnavailableError(address.endpoint + ": the replica lags");
    }
    read = EntriesOf(*response, after);
    return absl::OkStatus();
  };
  absl::Status found = Search(shard, attempt);
  // Silent nodes can use up the time of a search, and would do so in every later backup too.
  while (absl::IsUnavailable(found) && !asked.empty()) found = Search(shard, attempt);
  if (!found.ok()) return found;
  return read;
}

absl::StatusOr<kv::CommandResult> BackupClient::Restore(ShardId shard,
                                                        const kv::RestorePage& page) {
  auto request = For<wire::RestorePageRequest>(shard);
  kv::PutRestorePage(*request.mutable_page(), page);
  FLOTILLA_ASSIGN_OR_RETURN(const auto response, Ask<wire::RestorePageResponse>(shard, request));
  return kv::DecodeResult(response.result());
}

absl::StatusOr<BackupClient::Users> BackupClient::RestoreUsers(const std::string& policy) {
  auto request = For<wire::RestoreUsersRequest>(ShardId());
  request.set_policy(policy);
  FLOTILLA_ASSIGN_OR_RETURN(const auto response,
                            Ask<wire::RestoreUsersResponse>(ShardId(), request));
  return Users{response.taken(), response.needs_enabling()};
}

void BackupClient::RecordBackup(WallTime restore_point) {
  auto request = For<wire::RecordBackupRequest>(ShardId());
  request.set_unix_ms(restore_point.time_since_epoch() / std::chrono::milliseconds(1));
  // Only open connections are used, so that a dead node does not delay the next restore point.
  for (const NodeAddress& address : ConnectedNodes()) {
    // The backup is good even if the node fails, or runs a release without this call.
    (void)Call<wire::RecordBackupResponse>(address, request);
  }
}

absl::StatusOr<BackupClient::Layout> BackupClient::Adopt(const wire::GetLayoutResponse& response) {
  Layout layout{.id = ClusterId(response.cluster_id()),
                .cluster_version = response.cluster_version()};
  if (!cluster_.is_none() && layout.id != cluster_) {
    return backup::WithHint(
        absl::FailedPreconditionError("another cluster answers at these addresses now"),
        "check --endpoints; a restored or recovered cluster needs a new backup directory");
  }
  cluster_ = layout.id;
  for (const auto& [node, address] : response.client_addresses()) {
    addresses_[NodeId(node)] = {address, node};
  }
  sharding::SlotCover cover;
  bool overlaps = false;
  for (const wire::GetLayoutResponse::Shard& shard : response.shards()) {
    const ShardId id(shard.shard_id());
    layout.shards.push_back({.shard = id, .slot_range = SlotRangeOf(shard)});
    overlaps |= cover.Add(SlotRangeOf(shard)) != std::vector{SlotRangeOf(shard)};
    const auto leader = addresses_.find(NodeId(shard.leader_node_id()));
    if (leader != addresses_.end()) favourites_.try_emplace(id, leader->second);
  }
  if (overlaps || !cover.Missing().empty()) {
    return absl::UnavailableError("the nodes do not know all shards yet");
  }
  std::ranges::sort(layout.shards, {}, [](const auto& shard) { return shard.slot_range.first; });
  return layout;
}

absl::Status BackupClient::Search(ShardId shard,
                                  absl::FunctionRef<absl::Status(const NodeAddress&)> attempt) {
  const MonoTime deadline = Now() + timeout_;
  absl::Status telling;
  while (true) {
    for (const NodeAddress& address : Candidates(shard)) {
      absl::Status status = attempt(address);
      if (status.ok()) favourites_[shard] = address;
      if (status.ok() || !AnotherNodeMayServe(status)) return status;
      // A refusal says more than the absence of a node or a replica.
      if (telling.ok() || !(IsUnreachable(address) || absl::IsNotFound(status))) telling = status;
      if (Now() >= deadline) return AsUnavailable(telling);
    }
    // A backup that is running outlasts a renewal of certificates.
    if (cluster_.is_none()) FLOTILLA_RETURN_IF_ERROR(DiagnoseFirstContact(telling));
    Pause(kBetweenRounds);
  }
}

std::vector<BackupClient::NodeAddress> BackupClient::Candidates(ShardId shard) {
  std::vector<NodeAddress> all;
  const auto add = [&all](const NodeAddress& address) {
    if (!address.endpoint.empty() && std::ranges::count(all, address) == 0) all.push_back(address);
  };
  add(favourites_[shard]);
  for (const auto& [node, address] : addresses_) add(address);
  for (const std::string& seed : endpoints_) add({seed, 0});
  std::stable_partition(all.begin(), all.end(),
                        [&](const auto& one) { return !IsUnreachable(one); });
  return all;
}

void BackupClient::MarkUnreachable(const NodeAddress& address) {
  unreachable_until_[address] = Now() + kUnreachableFor;
}

}  // namespace flotilla::cli
