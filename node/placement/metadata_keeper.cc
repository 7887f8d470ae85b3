#include "node/placement/metadata_keeper.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/command.h"

namespace flotilla::node {

namespace {

// A transaction takes 256 operations at most (kv::Limits), and one of them is the version's.
FLOTILLA_LIMIT(size_t, kMaxMerged, 64, 4);
// The keeper pushes every change to nodes that reported this recently. Others get it when they ask.
FLOTILLA_LIMIT(Duration, kListening, 5s, 500ms);
// After this many pushed updates, further changes wait for the next tick and go together. Both the
// rate of changes and the number of listeners grow with the cluster.
FLOTILLA_LIMIT(size_t, kPushesPerTick, 64, 1);
FLOTILLA_LIMIT(Duration, kMapCheckInterval, 1s, 100ms);
constexpr uint64_t kSkippedIdsMax = 100'000;

// Counters are not the metadata shard's business: they would make every report a change.
sharding::ShardClaim WithoutCounters(sharding::ShardClaim claim) {
  claim.counters = {};
  return claim;
}

// Whether the map lacks a part of the claim, or contradicts it.
bool IsNewToMetadata(const sharding::ShardClaim& claim, const sharding::ShardMap& map) {
  const sharding::MappedShard* known = map.FindShard(claim.descriptor.shard);
  if (known == nullptr) return true;
  const sharding::ShardClaim& old = known->claim;
  const bool descriptor =
      claim.descriptor.version >= old.descriptor.version && claim.descriptor != old.descriptor;
  const bool configuration = claim.configuration.index >= old.configuration.index &&
                             claim.configuration != old.configuration;
  const bool leader = claim.leader.term >= old.leader.term && claim.leader != old.leader &&
                      !claim.leader.node.is_none();
  return descriptor || configuration || leader;
}

}  // namespace

template <typename Callback>
auto MetadataKeeper::InThisEpoch(Callback callback) {
  return lifetime_.Guard(
      [this, epoch = epoch_, callback = std::move(callback)](auto&&... args) mutable {
        if (epoch == epoch_) callback(std::forward<decltype(args)>(args)...);
      });
}

void MetadataKeeper::Tick(std::optional<Term> leads) {
  if (leads != term_) {
    if (term_.has_value())
      Forget(absl::UnavailableError("this node no longer leads the metadata shard"));
    term_ = leads;
    leading_since_ = clock_.Now();
    heard_.clear();
    fresh_.clear();
    has_skipped_ids_ = false;
  }
  if (!term_.has_value()) return;
  pushed_since_tick_ = 0;
  if (metadata_.has_value()) {
    if (push_is_due_) Push();
    Pump();
    CorrectMap();
  } else if (!loading_) {
    Load();
  }
}

// Drops the cached metadata, which may be stale, and fails all pending requests.
void MetadataKeeper::Forget(const absl::Status& why) {
  ++epoch_;
  metadata_.reset();
  loading_ = false;
  std::vector<Request> requests = std::exchange(requests_, {});
  if (const auto done = std::exchange(committing_, std::nullopt)) (*done)(why);
  for (const Request& request : requests) request.done(why);
}

void MetadataKeeper::Load() {
  FLOTILLA_CHECK(term_.has_value());
  FLOTILLA_CHECK(!committing_.has_value());
  ++epoch_;
  loading_ = true;
  kv::ScanPage version;
  version.from = kv::Metadata::VersionKey();
  port_.read(std::move(version), InThisEpoch([this](ReadReply reply) {
               if (!reply.error.ok()) {
                 loading_ = false;  // the next tick tries again
                 return;
               }
               auto loading = std::make_shared<Loading>();
               if (!reply.result.rows.empty()) {
                 loading->version_before = std::move(reply.result.rows.front());
               }
               LoadPage(kv::ScanPage{}, std::move(loading));
             }));
}

void MetadataKeeper::LoadPage(kv::ScanPage page, std::shared_ptr<Loading> loading) {
  port_.read(page, InThisEpoch([this, page, loading](ReadReply reply) mutable {
               if (!reply.error.ok()) {
                 loading_ = false;  // the next tick tries again
                 return;
               }
               for (std::optional<kv::Row>& row : reply.result.rows) {
                 loading->rows.push_back(*std::move(row));
               }
               if (!reply.result.resume_key.has_value()) return OnLoaded(*loading);
               page.from = *reply.result.resume_key;
               LoadPage(std::move(page), std::move(loading));
             }));
}

void MetadataKeeper::OnLoaded(const Loading& loading) {
  loading_ = false;
  const std::vector<kv::Row>& rows = loading.rows;
  const bool changed = rows.empty() ? loading.version_before.has_value()
                                    : loading.version_before != std::optional(rows.back());
  if (changed) return;
  absl::StatusOr<kv::Metadata> metadata = kv::Metadata::Load(rows);
  if (!metadata.ok()) {
    logger_.Error("directory_unreadable",
                  {{"error", std::string(StdView(metadata.status().message()))}});
    return;
  }
  metadata_ = *std::move(metadata);
  nodes_digest_ = NodesDigest(metadata_->nodes());
  last_delta_ = {};
  map_digest_.reset();
  corrector_ = {};
  logger_.Info("directory_loaded", {{"nodes", metadata_->nodes().size()},
                                    {"shards", metadata_->shards().shards().size()},
                                    {"version", metadata_->shards().version()}});
  for (const auto& [node, heard] : heard_) {
    if (clock_.Now() - heard.at < kListening) fresh_.insert(node);
  }
  Pump();
}

void MetadataKeeper::OnReport(NodeId from, MetadataReport report) {
  if (report.self.node != from || !term_.has_value()) return;
  if (metadata_.has_value()) {
    // A node that lost its disk is not the one that is known: it must not pass for alive.
    if (const auto allowed = metadata_->Register(report.self); !allowed.ok()) {
      return Refuse(allowed.status());
    }
  }
  // Ignore claims about the metadata shard and about shards that another node leads.
  std::erase_if(report.shards, [from](const ShardReport& shard) {
    const NodeId leader = shard.claim.leader.node;
    return shard.claim.descriptor.shard == kv::kMetadataShard ||
           (!leader.is_none() && leader != from);
  });
  Heard& heard = heard_[from];
  const MonoTime hung_since = heard.hung_since.value_or(clock_.Now());
  heard = {.report = std::move(report), .at = clock_.Now(), .told = 0};
  if (heard.report.disk == DiskCondition::kHung) heard.hung_since = hung_since;
  heard.told = heard.report.map_version;
  heard.told_nodes = heard.report.nodes_digest;
  fresh_.insert(from);
  Tell(from, heard);
  Pump();
}

void MetadataKeeper::Refuse(const absl::Status& why) {
  const std::string message(StdView(why.message()));
  if (!refused_.insert(message).second) return;
  logger_.Error("directory_report_refused", {{"error", message}});
}

void MetadataKeeper::ForgetNode(NodeId node) {
  heard_.erase(node);
  fresh_.erase(node);
}

void MetadataKeeper::Push() {
  push_is_due_ = pushed_since_tick_ >= kPushesPerTick;
  if (push_is_due_) return;
  for (auto& [node, heard] : heard_) {
    if (clock_.Now() - heard.at >= kListening) continue;
    ++pushed_since_tick_;
    Tell(node, heard);
  }
}

void MetadataKeeper::Tell(NodeId node, Heard& heard) {
  MetadataUpdate update{.leader = self_, .news = {}};
  if (metadata_.has_value()) {
    MetadataUpdate::News& news = update.news.emplace(MetadataUpdate::News());
    const sharding::ShardMap& map = metadata_->shards();
    if (last_delta_.since != heard.told || last_delta_.version != map.version()) {
      last_delta_ = map.Since(heard.told);
    }
    news.shards = last_delta_;
    if (news.shards.items.empty() && port_.cluster_version() >= kv::kVersionWithKeptReplicas) {
      if (!map_digest_.has_value()) map_digest_ = MapDigest(map);
      news.map_digest = *map_digest_;
    }
    heard.told = map.version();
    news.settings = metadata_->settings();
    if (heard.told_nodes != nodes_digest_) {
      for (const auto& [id, record] : metadata_->nodes()) news.nodes.push_back(record);
    }
    // A node that sends no digest takes every list for the whole one.
    if (heard.told_nodes != 0) heard.told_nodes = nodes_digest_;
  }
  port_.send(node, update);
}

void MetadataKeeper::Change(MakeChange make, Done done) {
  if (!metadata_.has_value()) {
    return done(absl::UnavailableError("this node does not lead the metadata shard"));
  }
  requests_.push_back({std::move(make), std::move(done)});
  Pump();
}

void MetadataKeeper::Pump() {
  while (metadata_.has_value() && !committing_.has_value()) {
    if (!requests_.empty()) {
      if (!BeginRequest()) continue;
    } else if (!fresh_.empty()) {
      BeginReports();
    }
    return;
  }
}

// Returns false if the request completed without a write.
bool MetadataKeeper::BeginRequest() {
  Request request = std::move(requests_.front());
  requests_.erase(requests_.begin());
  absl::StatusOr<kv::MetadataChange> change = request.make(*metadata_);
  if (!change.ok() || change->empty()) {
    request.done(change.status());
    return false;
  }
  if (change->named.is_none() || has_skipped_ids_ || HasHeardFromAllNodes()) {
    Commit(*std::move(change), std::move(request.done));
    return true;
  }
  // The other nodes may have a history that this one lacks, in which the next ids are taken
  // (decision 55). The clock serves as a number that the two histories do not share.
  const auto skipped =
      static_cast<uint64_t>(clock_.WallNow().time_since_epoch() / std::chrono::milliseconds(1));
  requests_.insert(requests_.begin(), std::move(request));
  Commit({.named = ShardId(change->named.value() + skipped % kSkippedIdsMax)},
         [this](const absl::Status& status) { has_skipped_ids_ = status.ok(); });
  return true;
}

bool MetadataKeeper::HasHeardFromAllNodes() const {
  return std::ranges::all_of(metadata_->nodes(),
                             [this](const auto& node) { return heard_.contains(node.first); });
}

void MetadataKeeper::BeginReports() {
  kv::MetadataChange change = MergeReports();
  if (!change.empty()) Commit(std::move(change), [](const absl::Status&) {});
}

kv::MetadataChange MetadataKeeper::MergeReports() {
  kv::MetadataChange change;
  if (metadata_->is_new() && port_.initial_settings) change.settings = port_.initial_settings();
  std::vector<sharding::ShardClaim> claims;
  while (!fresh_.empty() && change.nodes.size() + claims.size() < kMaxMerged) {
    const MetadataReport& report = heard_.at(*fresh_.begin()).report;
    const auto registered = metadata_->Register(report.self);
    if (registered.ok()) {
      change.nodes.insert(change.nodes.end(), registered->nodes.begin(), registered->nodes.end());
    } else {
      Refuse(registered.status());
    }
    bool all = true;
    for (const ShardReport& shard : report.shards) {
      if (!IsNewToMetadata(shard.claim, metadata_->shards())) continue;
      all = claims.size() < kMaxMerged;
      if (!all) break;  // the rest with the next change
      claims.push_back(WithoutCounters(shard.claim));
    }
    if (!all) break;
    fresh_.erase(fresh_.begin());
  }
  if (claims.empty()) return change;
  auto merged = metadata_->Claim(claims);
  if (!merged.ok() || merged->shards.items.size() > 2 * kMaxMerged) merged = ClaimFirst(claims);
  if (merged.ok()) change.shards = std::move(merged->shards);
  return change;
}

// Tries the claims one by one and takes the first that changes the map. The next reports repeat the
// rest.
absl::StatusOr<kv::MetadataChange> MetadataKeeper::ClaimFirst(
    const std::vector<sharding::ShardClaim>& claims) {
  absl::StatusOr<kv::MetadataChange> change = kv::MetadataChange();
  for (const sharding::ShardClaim& claim : claims) {
    change = metadata_->Claim({&claim, 1});
    if (change.ok() && !change->empty()) break;
    if (!change.ok()) Refuse(change.status());
  }
  return change;
}

void MetadataKeeper::CorrectMap() {
  const MonoTime now = clock_.Now();
  const bool has_merged_all = metadata_.has_value() && !committing_.has_value() && fresh_.empty();
  if (!has_merged_all || now < map_checked_at_ + kMapCheckInterval) return;
  std::vector<sharding::ShardClaim> claims;
  for (const auto& [node, heard] : heard_) {
    if (now - heard.at >= kListening) continue;
    for (const ShardReport& shard : heard.report.shards) {
      claims.push_back(WithoutCounters(shard.claim));
    }
  }
  std::optional<kv::MetadataChange> change =
      corrector_.Check(metadata_->shards(), std::move(claims), now, logger_);
  if (!change.has_value()) {
    map_checked_at_ = now;
    return;
  }
  logger_.Warning("shard_map_corrected",
                  {{"shard", change->shards.items.front().shard.claim.descriptor.shard},
                   {"abandoned_shards", change->abandoned.size()}});
  Commit(*std::move(change), [](const absl::Status&) {});
}

void MetadataKeeper::Commit(kv::MetadataChange change, Done done) {
  // Each change is made against the metadata shard as the one before has left it.
  FLOTILLA_CHECK(metadata_.has_value());
  FLOTILLA_CHECK(!committing_.has_value());
  committing_ = std::move(done);
  kv::Operation operation = metadata_->CommandFor(change).operation;
  port_.write(std::move(operation),
              InThisEpoch([this, change = std::move(change)](const WriteReply& reply) {
                OnCommitted(change, reply);
              }));
}

void MetadataKeeper::OnCommitted(const kv::MetadataChange& change, const WriteReply& reply) {
  FLOTILLA_CHECK(committing_.has_value());
  const bool held =
      reply.error.ok() && reply.result.code == kv::ResultCode::kOk && reply.result.conditions_held;
  if (!held || !metadata_->Apply(change).ok()) {
    return Forget(absl::UnavailableError("the metadata shard could not be updated"));
  }
  const Done done = *std::exchange(committing_, std::nullopt);
  if (!change.nodes.empty() || !change.forgotten.empty()) {
    nodes_digest_ = NodesDigest(metadata_->nodes());
  }
  if (!change.shards.items.empty()) map_digest_.reset();
  // A change of operations contains nothing else, and their records stay with the leader.
  if (change.operations.empty()) Push();
  done(absl::OkStatus());
  Pump();
}

}  // namespace flotilla::node
