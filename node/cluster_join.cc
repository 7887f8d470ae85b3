#include "node/cluster_join.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/peer/address_codec.h"
#include "node/state/recovery_marks.h"

namespace flotilla::node {

namespace {

constexpr Duration kAskAroundWhileJoining = std::chrono::milliseconds(100);
constexpr Duration kAskAroundAfterwards = std::chrono::seconds(1);
// How old an answer may be that a cluster is formed by.
constexpr Duration kAnswerCounts = std::chrono::seconds(2);
// Every message from a peer asks for the version again, and each try blocks the node.
FLOTILLA_LIMIT(Duration, kPauseAfterFailedRaise, 1s, 50ms);
FLOTILLA_LIMIT(size_t, kHearsayMax, 1000, 8);
// Time in rounds, of which none passes while the process is stopped. Members ask for one that is
// gone every 1.25 s at the latest (kAskAroundAfterwards and jitter), and dial it more often: two
// seconds.
constexpr uint64_t kRoundsBeforeBootstrapAlone = 20;
// A peer on a dead host never answers, and one that is alive needs a few round trips.
FLOTILLA_LIMIT(Duration, kWaitForWitnesses, 250ms, 50ms);
// A new node has time to appear in the metadata shard. One that is forgotten too early calls again.
FLOTILLA_LIMIT(uint64_t, kRoundsBeforeForgetting, 5, 1);

const NodeAddress* Find(const std::vector<NodeAddress>& addresses, NodeId node) {
  const auto it = std::find_if(addresses.begin(), addresses.end(),
                               [&](const NodeAddress& a) { return a.node == node; });
  return it == addresses.end() ? nullptr : &*it;
}

absl::Status TooOld(NodeId node, uint32_t supported, uint32_t version) {
  return absl::FailedPreconditionError(
      "no common version of the peer protocol: the cluster is at version " +
      std::to_string(version) + ", and node " + ToString(node) + " supports up to " +
      std::to_string(supported) + "; start it with a newer release");
}

// The node serves on, because a refusal would let one edit of a shared file stop all nodes.
void WarnOfFixedSettings(const BootstrapPlan& own, const BootstrapPlan& fixed, Logger& logger) {
  const auto compare = [&](const char* setting, uint64_t value, uint64_t cluster_value,
                           const char* effect) {
    if (value == cluster_value) return;
    logger.Warning(
        "setting_fixed_at_founding",
        {{"setting", setting},
         {"value", value},
         {"cluster_value", cluster_value},
         {"why", std::string("the cluster was bootstrapped with a different value; ") + effect}});
  };
  const auto compare_limit = [&](const char* setting, size_t kv::Limits::*limit) {
    compare(setting, own.limits.*limit, fixed.limits.*limit,
            own.limits.*limit < fixed.limits.*limit
                ? "this node refuses requests that the cluster would accept"
                : "flotilla cluster settings shows the current limit, and raises it");
  };
  compare("shards", own.shards, fixed.shards, "flotilla shard split adds shards");
  compare("replicas", own.replicas, fixed.replicas,
          "flotilla cluster settings shows the current number, and changes it");
  compare_limit("max-key-size", &kv::Limits::max_key_bytes);
  compare_limit("max-value-size", &kv::Limits::max_value_bytes);
  compare_limit("max-command-size", &kv::Limits::max_command_bytes);
}

}  // namespace

ClusterJoin::ClusterJoin(Hello hello, std::optional<size_t> value_bytes_of_new_cluster,
                         DataDir& dir, PeerFile& file, RollbackWatch& rollback, Clock& clock,
                         Executor& executor, PeerTransport& transport, Logger& logger,
                         Random random, Listener& listener)
    : hello_(std::move(hello)),
      value_bytes_of_new_cluster_(value_bytes_of_new_cluster),
      dir_(dir),
      file_(file),
      rollback_(rollback),
      clock_(clock),
      executor_(executor),
      transport_(transport),
      logger_(logger),
      random_(random),
      listener_(listener) {}

ClusterJoin::~ClusterJoin() { executor_.Cancel(timer_); }

void ClusterJoin::WarnOfOtherSettings() {
  const BootstrapPlan& fixed = dir_.identity().plan;
  BootstrapPlan own = hello_.plan;
  if (value_bytes_of_new_cluster_.has_value())
    own.limits.max_value_bytes = std::max(own.limits.max_value_bytes, fixed.limits.max_value_bytes);
  WarnOfFixedSettings(own, fixed, logger_);
}

void ClusterJoin::Start() {
  if (joined()) WarnOfOtherSettings();
  if (!file_.was_read()) {
    for (const NodeAddress& initial_node : dir_.identity().initial_members) {
      if (initial_node.node != hello_.self.node) peers_.emplace(initial_node.node, initial_node);
    }
  }
  if (dir_.identity().cluster_version >= kv::kVersionWithRememberedPeers) {
    for (const auto& [node, address] : peers_) unheard_.insert(address.peer_address);
  }
  executor_.Post(lifetime_.Guard([this] {
    if (awaits_witnesses()) {
      executor_.PostAt(clock_.Now() + kWaitForWitnesses, lifetime_.Guard([this] {
        if (!std::exchange(unheard_, {}).empty()) listener_.OnWitnessesHeard();
      }));
    }
    for (const auto& [node, address] : peers_) listener_.OnPeerAddress(address);
    if (joined()) listener_.OnJoined();
    AskAround();
  }));
}

std::string ClusterJoin::Describe() const {
  const bool is_refused = !was_accepted_ && !last_refusal_.empty();
  if (joined() && !is_refused) return "member of cluster " + ToString(dir_.identity().cluster);
  // Each round renews a refusal whose cause is still there.
  const bool is_current = joined() || failed_ || clock_.Now() - refused_at_ <= kAnswerCounts;
  if (!last_refusal_.empty() && is_current) return last_refusal_;
  const std::string missing = DescribeMissingAnswers();
  if (!missing.empty()) return "waiting for " + missing;
  const HelloReply* lowest = nullptr;
  for (const auto& [address, answer] : answers_) {
    const NodeId least = lowest == nullptr ? hello_.self.node : lowest->hello.self.node;
    if (answer.hello.self.node < least) lowest = &answer;
  }
  if (lowest == nullptr) return "bootstrapping the cluster";
  return "waiting for node " + ToString(lowest->hello.self.node) + " at " +
         lowest->hello.self.peer_address +
         " to bootstrap the cluster; that node's log says what it is waiting for";
}

std::string ClusterJoin::DescribeMissingAnswers() const {
  std::string missing;
  for (const std::string& address : hello_.join) {
    if (address == hello_.self.peer_address || answers_.contains(address)) continue;
    missing += (missing.empty() ? "" : ", ") + address;
    const auto failure = failures_.find(address);
    if (failure != failures_.end()) missing += " (" + failure->second + ")";
  }
  return missing;
}

Hello ClusterJoin::LocalHello() const {
  Hello hello = hello_;
  hello.protocol_oldest = dir_.identity().cluster_version;
  hello.cluster = dir_.identity().cluster;
  hello.initial_members = dir_.identity().initial_members;
  if (joined()) hello.plan = dir_.identity().plan;
  for (const auto& [node, peer] : peers_) hello.others.push_back(peer.peer_address);
  hello.progress = rollback_.Report();
  hello.witnessed = rollback_.Witnessed();
  return hello;
}

void ClusterJoin::AddHint(const std::string& address) {
  if (hearsay_.size() < kHearsayMax) hearsay_.insert(address);
}

void ClusterJoin::OnProgress(NodeId peer, const ProgressReport& report) {
  // This node's hello tells the peer what it has lost.
  if (!rollback_.OnReport(peer, report)) disputed_.insert(peers_.at(peer).peer_address);
}

void ClusterJoin::NoteHeard(const std::string& address) {
  if (unheard_.erase(address) > 0 && unheard_.empty()) listener_.OnWitnessesHeard();
}

void ClusterJoin::AskAround() {
  if (failed_) return;
  JudgeRefusals();
  if (failed_) return;
  ++round_;
  const HelloRequest request{.round = round_, .asked_at = clock_.Now()};
  std::erase_if(answers_, [&](const auto& answer) {
    return request.asked_at - answer.second.asked_at > kAnswerCounts;
  });
  const std::map<NodeId, std::string> listed = listener_.ListedAddresses();
  ForgetRemovedPeers(listed);
  const std::set<std::string> addresses = TakeAddressesToAsk(listed);
  const std::string hello = addresses.empty() ? "" : EncodeHello(LocalHello());
  for (const std::string& address : addresses) {
    // Each request costs both nodes a TLS handshake, so asking a slow peer again slows it further.
    if (!joined() && !awaited_.insert(address).second) continue;
    transport_.Exchange(
        address, hello,
        lifetime_.Guard([this, request, address](absl::StatusOr<std::string> reply) {
          awaited_.erase(address);
          OnReply(request, address, std::move(reply));
          NoteHeard(address);
        }));
  }
  MaybeForm();
  // Jitter keeps nodes that started together from asking in step for ever.
  const Duration pause = joined() ? kAskAroundAfterwards : kAskAroundWhileJoining;
  const Duration jitter(random_.Below(static_cast<uint64_t>(pause.count() / 4)));
  timer_ =
      executor_.PostAt(clock_.Now() + pause + jitter, lifetime_.Guard([this] { AskAround(); }));
}

// The metadata shard drops a node once it has been removed and stopped. This node's copy may be
// old, and omits the members of the metadata shard's own group, so a peer in a local group stays in
// any case.
void ClusterJoin::ForgetRemovedPeers(const std::map<NodeId, std::string>& listed) {
  std::map<NodeId, uint64_t> before = std::exchange(unlisted_rounds_, {});
  if (listed.empty()) return;
  for (auto next = peers_.begin(); next != peers_.end();) {
    const auto peer = next++;
    const NodeId node = peer->first;
    if (listed.contains(node) || listener_.IsConnected(node) || listener_.SharesShardWith(node)) {
      continue;
    }
    if (before[node] < kRoundsBeforeForgetting) {
      unlisted_rounds_[node] = before[node] + 1;
      continue;
    }
    const std::string& address = peer->second.peer_address;
    logger_.Info("peer_removed", {{"peer", node}, {"address", address}});
    if (std::ranges::count(hello_.join, address) > 0) vacated_.insert(address);
    peers_.erase(peer);
    file_.memory().seen.erase(node);
    file_.SaveNow();
    listener_.OnPeerRemoved(node);
  }
}

std::set<std::string> ClusterJoin::TakeAddressesToAsk(const std::map<NodeId, std::string>& listed) {
  std::set<std::string> addresses = std::exchange(hearsay_, {});
  std::set<std::string> connected;
  for (const auto& [node, peer] : peers_) {
    addresses.insert(peer.peer_address);
    if (joined() && listener_.IsConnected(node)) connected.insert(peer.peer_address);
  }
  // A node that has lost all its peers tries everything.
  for (const std::string& address : hello_.join) {
    if (connected.empty() || !vacated_.contains(address)) addresses.insert(address);
  }
  // Two that joined at the same time may be connected to all whom they know, who are then not asked
  // any more, before these know of both.
  for (const auto& [node, address] : listed) addresses.insert(address);
  const std::set<std::string> disputed = std::exchange(disputed_, {});
  for (const std::string& address : connected) {
    if (!disputed.contains(address)) addresses.erase(address);
  }
  addresses.erase(hello_.self.peer_address);
  return addresses;
}

void ClusterJoin::OnReply(const HelloRequest& request, const std::string& address,
                          absl::StatusOr<std::string> reply) {
  if (failed_) return;
  if (!reply.ok()) {
    if (!joined() && std::ranges::count(hello_.join, address) > 0) {
      failures_[address] = std::string(StdView(reply.status().message()));
    }
    const bool is_duplicate = absl::IsAlreadyExists(reply.status());
    if (request.round == round_ && (is_duplicate || absl::IsFailedPrecondition(reply.status()))) {
      is_duplicate_ = is_duplicate_ || is_duplicate;
      refusals_.insert(address);
      NoteRefusal(address +
                  " refuses this node: " + std::string(StdView(reply.status().message())));
    }
    return;
  }
  failures_.erase(address);
  const absl::StatusOr<Hello> hello = DecodeHello(*reply);
  if (!hello.ok()) {
    NoteRefusal(address + ": " + std::string(StdView(hello.status().message())));
    return;
  }
  if (IsRecoveredFrom(hello->cluster, dir_.identity().cluster)) {
    return OnRecoveredPeer(*hello, address);
  }
  Learn(*hello, address);
  if (failed_ || clock_.Now() - request.asked_at > kAnswerCounts) return;
  HelloReply& answer = answers_[address];
  if (answer.asked_at <= request.asked_at) answer = {*hello, request.asked_at};
  MaybeForm();
}

absl::Status ClusterJoin::CheckPeer(const Hello& peer) const {
  const uint32_t version = dir_.identity().cluster_version;
  if (peer.protocol_oldest > hello_.protocol_newest) {
    return TooOld(hello_.self.node, hello_.protocol_newest, peer.protocol_oldest);
  }
  if (peer.protocol_newest < version) return TooOld(peer.self.node, peer.protocol_newest, version);
  const ClusterId ours = dir_.identity().cluster;
  if (IsRecoveredFrom(ours, peer.cluster)) {
    return absl::FailedPreconditionError("node " + ToString(peer.self.node) +
                                         " is back, but the cluster was recovered without it");
  }
  if (!ours.is_none() && !peer.cluster.is_none() && ours != peer.cluster) {
    return absl::FailedPreconditionError("node " + ToString(peer.self.node) +
                                         " belongs to another cluster");
  }
  if (peer.self.node == hello_.self.node && peer.self.incarnation != hello_.self.incarnation) {
    return absl::FailedPreconditionError("two nodes use the id " + ToString(peer.self.node));
  }
  const NodeAddress* initial_node = Find(dir_.identity().initial_members, peer.self.node);
  if (initial_node != nullptr && initial_node->incarnation != peer.self.incarnation) {
    return absl::FailedPreconditionError(
        "node " + ToString(peer.self.node) +
        " bootstrapped this cluster with a different data directory: mount that disk or correct "
        "--data-dir. If it is lost, add a node under a new node id");
  }
  const Incarnation listed = listener_.ListedIncarnation(peer.self.node);
  if (!listed.is_none() && listed != peer.self.incarnation) {
    return absl::FailedPreconditionError("the cluster knows node " + ToString(peer.self.node) +
                                         " by a different data directory: mount that disk, or "
                                         "correct --data-dir or --node-id. If it is lost, add a "
                                         "node under a node id that was never used");
  }
  return absl::OkStatus();
}

// What any hello teaches: where the peer is and, for an empty node, which cluster there is.
void ClusterJoin::Learn(const Hello& peer, const std::string& called) {
  if (peer.self.node == hello_.self.node) {
    if (peer.self.incarnation != hello_.self.incarnation) {
      NoteRefusal("another node at " + peer.self.peer_address + " uses this node's id");
    }
    return;
  }
  if (const absl::Status status = CheckPeer(peer); !status.ok()) {
    NoteRefusal(std::string(StdView(status.message())));
    return;
  }
  if (!CheckIsOnlyProcess(peer, called).ok()) return;
  // An empty node that wants to join this cluster calls. One that only answers is a stranger.
  if (joined() && peer.cluster.is_none() && !called.empty()) return;
  unlisted_rounds_.erase(peer.self.node);
  NodeAddress& known = peers_[peer.self.node];
  if (known != peer.self) {
    if (known.incarnation != peer.self.incarnation) file_.memory().seen.erase(peer.self.node);
    known = peer.self;
    vacated_.erase(known.peer_address);
    file_.SaveNow();
    listener_.OnPeerAddress(known);
  }
  // Two nodes that joined later stand in nobody's join list: they meet through those who know both.
  for (const std::string& other : peer.others) AddHint(other);
  if (peer.cluster.is_none()) return;
  if (!joined()) return Adopt(peer);
  // The node refuses this peer's messages until a later try succeeds.
  RaiseVersion(peer.protocol_oldest).IgnoreError();
  rollback_.OnReport(peer.self.node, peer.progress);
  if (rollback_.OnWitness(peer, hello_.self)) listener_.OnWentBack();
  NoteHeard(peer.self.peer_address);
}

absl::Status ClusterJoin::RaiseVersion(uint32_t version) {
  if (version <= dir_.identity().cluster_version) return absl::OkStatus();
  if (version > hello_.protocol_newest) {
    return TooOld(hello_.self.node, hello_.protocol_newest, version);
  }
  if (!joined() || clock_.Now() < next_raise_) {
    return absl::UnavailableError("this node cannot store the cluster version now");
  }
  Identity identity = dir_.identity();
  identity.cluster_version = version;
  if (const absl::Status saved = dir_.SaveIdentity(std::move(identity)); !saved.ok()) {
    next_raise_ = clock_.Now() + kPauseAfterFailedRaise;
    logger_.Error("cluster_version_not_stored",
                  {{"version", uint64_t{version}}, {"error", StdView(saved.message())}});
    return Annotate(saved, "cannot write IDENTITY");
  }
  logger_.Info("cluster_version_raised", {{"version", uint64_t{version}}});
  listener_.OnClusterVersion(version);
  return absl::OkStatus();
}

void ClusterJoin::Adopt(const Hello& peer) {
  const NodeAddress* self = Find(peer.initial_members, hello_.self.node);
  if (self != nullptr && self->incarnation != hello_.self.incarnation) {
    // Its votes and its log are gone: as this member it could break promises (etcd#10254, #13509).
    Fail(absl::FailedPreconditionError(
        "node " + ToString(hello_.self.node) +
        " is an initial node of the cluster, but its data directory is empty: mount its disk or "
        "correct --data-dir. If the disk is lost, add a node under a new node id"));
    return;
  }
  Save(peer.cluster, peer.initial_members, peer.plan, peer.protocol_oldest);
}

bool ClusterJoin::AllListedAreEmpty(std::map<NodeId, NodeAddress>& initial_nodes) {
  initial_nodes.emplace(hello_.self.node, hello_.self);
  for (const std::string& address : hello_.join) {
    if (address == hello_.self.peer_address) continue;
    const auto answer = answers_.find(address);
    if (answer == answers_.end()) return false;
    const Hello& peer = answer->second.hello;
    if (!peer.cluster.is_none()) return false;
    const auto [it, added] = initial_nodes.emplace(peer.self.node, peer.self);
    // The same node under two addresses is one initial node; two nodes under one id are none.
    if (!added && it->second.incarnation != peer.self.incarnation) return false;
    const bool same_plan = peer.initial_nodes == hello_.initial_nodes && peer.plan == hello_.plan &&
                           peer.join == hello_.join;
    if (!same_plan && peer.self.node != hello_.self.node) {
      NoteRefusal(
          "node " + ToString(peer.self.node) +
          " would bootstrap the cluster with different settings: join, initial-nodes, shards, "
          "replicas, max-key-size, max-value-size and max-command-size must be the same "
          "on all initial nodes");
      return false;
    }
  }
  return true;
}

void ClusterJoin::MaybeForm() {
  if (joined() || failed_) return;
  std::map<NodeId, NodeAddress> initial_nodes;
  if (!AllListedAreEmpty(initial_nodes)) return;
  if (initial_nodes.size() != hello_.initial_nodes) {
    NoteRefusal("--join names " + std::to_string(initial_nodes.size()) +
                " nodes, but --initial-nodes is " + std::to_string(hello_.initial_nodes));
    return;
  }
  if (initial_nodes.begin()->first != hello_.self.node) return;
  if (initial_nodes.size() == 1 && round_ <= kRoundsBeforeBootstrapAlone) {
    last_refusal_ = "listening for members of an earlier cluster before bootstrapping a new one";
    refused_at_ = clock_.Now();
    return;
  }
  std::vector<NodeAddress> members;
  for (const auto& [node, address] : initial_nodes) members.push_back(address);
  logger_.Info("cluster_formed", {{"founders", members.size()}});
  BootstrapPlan plan = hello_.plan;
  if (value_bytes_of_new_cluster_.has_value() && VersionOfAllListed() >= kv::kVersionWithLargeTxns)
    plan.limits.max_value_bytes = *value_bytes_of_new_cluster_;
  Save(ClusterId(random_.Next() | 1), std::move(members), plan, VersionOfAllListed());
}

// A new cluster begins at the newest version that all its initial nodes support.
uint32_t ClusterJoin::VersionOfAllListed() const {
  uint32_t version = hello_.protocol_newest;
  for (const auto& [address, answer] : answers_) {
    if (std::ranges::count(hello_.join, address) == 0) continue;
    version = std::min(version, answer.hello.protocol_newest);
  }
  return version;
}

void ClusterJoin::Save(ClusterId cluster, std::vector<NodeAddress> initial_nodes,
                       const BootstrapPlan& plan, uint32_t version) {
  Identity identity = dir_.identity();
  identity.cluster = cluster;
  identity.initial_members = std::move(initial_nodes);
  identity.plan = plan;
  identity.cluster_version = std::max(identity.cluster_version, version);
  if (const absl::Status status = dir_.SaveIdentity(std::move(identity)); !status.ok()) {
    Fail(Annotate(status, "cannot write IDENTITY"));
    return;
  }
  logger_.Info("cluster_joined", {{"cluster", cluster}});
  WarnOfOtherSettings();
  listener_.OnClusterVersion(dir_.identity().cluster_version);
  last_refusal_.clear();
  for (const NodeAddress& initial_node : dir_.identity().initial_members) {
    if (initial_node.node == hello_.self.node || peers_.contains(initial_node.node)) continue;
    peers_[initial_node.node] = initial_node;
    listener_.OnPeerAddress(initial_node);
  }
  file_.SaveNow();
  executor_.Post(lifetime_.Guard([this] { listener_.OnJoined(); }));
}

void ClusterJoin::NoteRefusal(std::string why) {
  FLOTILLA_LIMIT(size_t, kLoggedMax, 100, 1);
  if (logged_refusals_.size() < kLoggedMax && logged_refusals_.insert(why).second) {
    logger_.Warning("join_refused", {{"why", why}});
  }
  last_refusal_ = std::move(why);
  refused_at_ = clock_.Now();
}

void ClusterJoin::Fail(absl::Status status) {
  failed_ = true;
  last_refusal_ = std::string(StdView(status.message()));
  logger_.Error("join_failed", {{"error", last_refusal_}});
  listener_.OnJoinFailed(std::move(status));
}

}  // namespace flotilla::node
