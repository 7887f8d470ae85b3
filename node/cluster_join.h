// How a node finds its cluster: the same start forms a new one, rejoins after a restart, and joins
// as a new node, whatever the order in which nodes start (etcd#2780, #13453: bootstrap must be
// idempotent).
//
// A cluster is formed once: by the listed node with the lowest id, after *every* listed address has
// answered "empty" with the same list, all within seconds. Everybody else adopts what it hears. Who
// the initial nodes are is durable before any of them can vote.
//
// A node that lists only itself has nobody to ask whether its directory is new or its disk was
// lost. So it listens for two seconds first: a cluster that has grown out of it calls it more
// often.
//
// A member remembers its peers on disk, and finds its cluster through any of them or through the
// join list. Those addresses may belong to others by now, whom it neither enlists nor obeys.
//
// A copy of a data directory, recovered or not, says the same about itself as the original would.
// So a node judges such a claim by who answers at the address that it knows (decision 32).
#ifndef FLOTILLA_NODE_CLUSTER_JOIN_H_
#define FLOTILLA_NODE_CLUSTER_JOIN_H_

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/executor.h"
#include "base/lifetime.h"
#include "base/logger.h"
#include "base/random.h"
#include "node/api/peer_transport.h"
#include "node/rollback_watch.h"
#include "node/state/data_dir.h"
#include "node/state/peer_file.h"

namespace flotilla::node {

class ClusterJoin {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // The node belongs to a cluster, and the directory says so durably. Called once, later than
    // Start.
    virtual void OnJoined() = 0;
    // Where a peer is, as it said itself; again whenever that changes.
    virtual void OnPeerAddress(const NodeAddress& peer) = 0;
    // The peer has left the cluster. If it comes back, OnPeerAddress is called again.
    virtual void OnPeerRemoved(NodeId peer) = 0;
    virtual bool IsConnected(NodeId peer) const = 0;
    // Whether a replica on this node has the peer in its group.
    virtual bool SharesShardWith(NodeId peer) const = 0;
    // Where nodes of the cluster are, as the metadata shard says; empty until it has been heard.
    virtual std::map<NodeId, std::string> ListedAddresses() const = 0;
    // By which disk the metadata shard knows the node; none when it does not, as far as is known
    // here.
    virtual Incarnation ListedIncarnation(NodeId node) const = 0;
    // This node can never join: its disk was wiped, it is another cluster's, or the directory
    // cannot be written.
    virtual void OnJoinFailed(absl::Status status) = 0;
    // The directory holds this cluster version durably. Called at once when it may have changed.
    virtual void OnClusterVersion(uint32_t version) = 0;
    // A peer has shown that this node has gone back in time (see RollbackWatch).
    virtual void OnWentBack() = 0;
    // ClusterJoin::awaits_witnesses has become false.
    virtual void OnWitnessesHeard() = 0;
  };

  // `hello` says what to tell peers; its cluster, version and initial nodes are filled in here.
  ClusterJoin(Hello hello, std::optional<size_t> value_bytes_of_new_cluster, DataDir& dir,
              PeerFile& file, RollbackWatch& rollback, Clock& clock, Executor& executor,
              PeerTransport& transport, Logger& logger, Random random, Listener& listener);
  ~ClusterJoin();

  // Begins to ask around, and goes on for life: peers that are not connected may have moved.
  void Start();

  bool joined() const { return !dir_.identity().cluster.is_none(); }
  // True for a moment after a restart, while some peer that might know of a rollback has neither
  // answered nor failed to.
  bool awaits_witnesses() const { return !unheard_.empty(); }
  // What it waits for, in words, for an operator.
  std::string Describe() const;

  const NodeAddress& self() const { return hello_.self; }
  Hello LocalHello() const;
  // A peer says hello and gets ours; an empty node learns its cluster this way too.
  absl::StatusOr<Hello> OnExchange(const Hello& peer);
  // Names an address at which a peer may be. It is asked once, in the next round.
  void AddHint(const std::string& address);
  void OnProgress(NodeId peer, const ProgressReport& report);
  // Whether a peer may open a stream to us.
  absl::Status CheckPeer(const Hello& peer) const;
  // Stores a cluster version that is above this member's, which blocks. It fails if the node lacks
  // support for the version, or cannot write it.
  absl::Status RaiseVersion(uint32_t version);

 private:
  struct HelloRequest {
    uint64_t round = 0;
    MonoTime asked_at;
  };

  std::string DescribeMissingAnswers() const;
  void AskAround();
  void ForgetRemovedPeers(const std::map<NodeId, std::string>& listed);
  std::set<std::string> TakeAddressesToAsk(const std::map<NodeId, std::string>& listed);
  void OnReply(const HelloRequest& request, const std::string& address,
               absl::StatusOr<std::string> reply);
  void JudgeRefusals();
  bool AllOthersListedRefuse() const;
  bool MayHaveMovedOn() const;
  bool IsCurrentAddress(NodeId node, const std::string& address) const;
  void OnRecoveredPeer(const Hello& peer, const std::string& called);
  // `called` is the address at which the peer has answered; empty if it has called this node.
  absl::Status CheckIsOnlyProcess(const Hello& peer, const std::string& called);
  absl::Status CheckIsNotOutdated(const Hello& peer, const std::string& former) const;
  bool ConcernsEmptyNode(const Hello& caller) const;
  void NoteHeard(const std::string& address);
  void Learn(const Hello& peer, const std::string& called);
  void Adopt(const Hello& peer);
  void MaybeForm();
  bool AllListedAreEmpty(std::map<NodeId, NodeAddress>& initial_nodes);
  uint32_t VersionOfAllListed() const;
  void Save(ClusterId cluster, std::vector<NodeAddress> initial_nodes, const BootstrapPlan& plan,
            uint32_t version);
  // What keeps this node from joining: to be described, and logged once.
  void WarnOfOtherSettings();
  void NoteRefusal(std::string why);
  void Fail(absl::Status status);

  const Hello hello_;
  const std::optional<size_t> value_bytes_of_new_cluster_;  // as in NodeOptions
  DataDir& dir_;
  PeerFile& file_;
  RollbackWatch& rollback_;
  Clock& clock_;
  Executor& executor_;
  PeerTransport& transport_;
  Logger& logger_;
  Random random_;
  Listener& listener_;

  // One round asks every address once. Answers count for forming for some seconds, whatever the
  // round: from far away they come when the next ones have begun.
  uint64_t round_ = 0;
  struct HelloReply {
    Hello hello;
    MonoTime asked_at;
  };
  std::map<std::string, HelloReply> answers_;
  // The addresses whose reply this node awaits, while it has no cluster.
  std::set<std::string> awaited_;
  // Why the listed addresses have not answered, while this node has no cluster.
  std::map<std::string, std::string> failures_;
  std::set<std::string> refusals_;  // who refused in this round
  // Rounds in a row in which all others that are listed refused, and nobody had taken this node.
  uint64_t refused_rounds_ = 0;
  bool was_accepted_ = false;  // a member of its cluster has taken this process
  // A node of another cluster has called this address as that of a member.
  bool is_expected_by_stranger_ = false;
  // A peer has said in this round that another process runs as this node; and such rounds in a row
  // in which this node was connected to nobody.
  bool is_duplicate_ = false;
  uint64_t duplicate_rounds_ = 0;
  std::map<NodeId, NodeAddress>& peers_ = file_.memory().peers;
  // The addresses of the peers for which `awaits_witnesses` waits.
  std::set<std::string> unheard_;
  // For how many rounds in a row a peer has been silent, and unknown to the metadata shard.
  std::map<NodeId, uint64_t> unlisted_rounds_;
  // The addresses in the join list at which a removed peer was.
  std::set<std::string>& vacated_ = file_.memory().vacated;
  // Addresses of connected peers that have also called from elsewhere, or have gone back in time;
  // asked in the next round.
  std::set<std::string> disputed_;
  // Addresses that peers named, to be asked in the next round.
  std::set<std::string> hearsay_;
  std::string last_refusal_;
  MonoTime refused_at_;
  std::set<std::string> logged_refusals_;
  // A failed write of the version is repeated from this time on.
  MonoTime next_raise_ = MonoTime::min();
  TimerId timer_ = 0;
  bool failed_ = false;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_CLUSTER_JOIN_H_
