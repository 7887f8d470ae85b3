// The metadata leader: it has the metadata in memory, merges into it what the nodes report,
// and makes each change durable in the metadata shard before it tells anyone.
//
//   not leading --> loading: a linearizable scan of all rows --> ready
//   ready:  reports --> one change --> one transaction --> applied here, told to all
//
// One change is in flight at a time. If a transaction fails or its outcome is unknown, the keeper
// reloads: the shard's contents are authoritative.
#ifndef FLOTILLA_NODE_PLACEMENT_METADATA_KEEPER_H_
#define FLOTILLA_NODE_PLACEMENT_METADATA_KEEPER_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/lifetime.h"
#include "base/logger.h"
#include "kv/metadata/metadata.h"
#include "node/api/request.h"
#include "node/peer/metadata_messages.h"
#include "node/placement/map_corrector.h"

namespace flotilla::node {

class MetadataKeeper {
 public:
  // How it reaches its shard and the nodes. Callbacks may come at once, late or never.
  struct Port {
    std::function<void(kv::ScanPage page, ReadDone done)> read;
    std::function<void(kv::Operation operation, WriteDone done)> write;
    std::function<void(NodeId to, const MetadataUpdate& update)> send;
    // What a new metadata shard stores with its first nodes. May be null.
    std::function<std::optional<sharding::ClusterSettings>()> initial_settings{};
    std::function<uint32_t()> cluster_version;
  };
  // What a node said last, and when.
  struct Heard {
    MetadataReport report;
    MonoTime at;
    uint64_t told = 0;        // the version of the map that it was sent
    uint64_t told_nodes = 0;  // the digest of the nodes that it has or was sent; 0: unknown
    // Set while its reports say that its disk is hung.
    std::optional<MonoTime> hung_since{};
  };
  // An empty change writes nothing. An error is passed on to the caller.
  using MakeChange = std::function<absl::StatusOr<kv::MetadataChange>(const kv::Metadata&)>;
  using Done = std::function<void(const absl::Status&)>;

  MetadataKeeper(NodeId self, Clock& clock, Logger& logger, Port port)
      : self_(self), clock_(clock), logger_(logger), port_(std::move(port)) {}

  // Call on every tick with the term in which this node leads the metadata shard, or nullopt.
  void Tick(std::optional<Term> leads);
  void OnReport(NodeId from, MetadataReport report);
  // Makes a change that is independent of reports. `done` runs once it is durable, or with
  // kUnavailable if this node does not lead the metadata shard or the outcome is unknown.
  void Change(MakeChange make, Done done);
  // Discards everything that the node has reported.
  void ForgetNode(NodeId node);

  // Null unless this node leads and has loaded it.
  const kv::Metadata* metadata() const { return metadata_.has_value() ? &*metadata_ : nullptr; }
  // Each node's last report since this node became the metadata leader.
  const std::map<NodeId, Heard>& heard() const { return heard_; }
  MonoTime leading_since() const { return leading_since_; }

 private:
  struct Request {
    MakeChange make;
    Done done;
  };

  void Forget(const absl::Status& why);
  void Load();
  // Each page is read at a different moment. The pages are consistent only if the metadata shard's
  // version is the same before and after them.
  struct Loading {
    std::optional<kv::Row> version_before;
    std::vector<kv::Row> rows;
  };
  void LoadPage(kv::ScanPage page, std::shared_ptr<Loading> loading);
  void OnLoaded(const Loading& loading);
  void Pump();
  bool BeginRequest();
  bool HasHeardFromAllNodes() const;
  void BeginReports();
  // Nodes and claims that the metadata shard does not have yet; those that contradict it are left
  // out.
  kv::MetadataChange MergeReports();
  absl::StatusOr<kv::MetadataChange> ClaimFirst(const std::vector<sharding::ShardClaim>& claims);
  void CorrectMap();
  void Commit(kv::MetadataChange change, Done done);
  void OnCommitted(const kv::MetadataChange& change, const WriteReply& reply);
  // Sends the changes to all nodes that listen, now or with the next tick.
  void Push();
  void Tell(NodeId node, Heard& heard);
  void Refuse(const absl::Status& why);
  // Wraps a callback so that it does nothing once the keeper is destroyed or has started over.
  template <typename Callback>
  auto InThisEpoch(Callback callback);

  const NodeId self_;
  Clock& clock_;
  Logger& logger_;
  const Port port_;

  std::optional<Term> term_;
  MonoTime leading_since_;
  // Counts the loads. Replies to requests from an earlier epoch are ignored.
  uint64_t epoch_ = 0;
  bool loading_ = false;
  std::optional<kv::Metadata> metadata_;
  uint64_t nodes_digest_ = 0;           // of `metadata_`
  std::optional<uint64_t> map_digest_;  // of `metadata_`, once a node has needed it
  // The last delta that was sent. Most nodes need the same one.
  sharding::ShardMapDelta last_delta_;
  size_t pushed_since_tick_ = 0;
  bool push_is_due_ = false;
  // The callback of the change in flight.
  std::optional<Done> committing_;
  std::vector<Request> requests_;
  std::map<NodeId, Heard> heard_;
  // Nodes whose reports have yet to be merged.
  std::set<NodeId> fresh_;
  // Refusals already logged. A contradiction persists, so each is logged once.
  std::set<std::string> refused_;
  bool has_skipped_ids_ = false;  // in this term
  MapCorrector corrector_;
  MonoTime map_checked_at_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_METADATA_KEEPER_H_
