// Notices that a data directory has gone back in time, as when a machine is restored from a
// snapshot. Such a node has forgotten votes and entries, and with a member that lags it could elect
// a leader that lacks acknowledged writes (etcd#13509, decision 54).
//
// Each node tells its peers how far its write-ahead log reaches. They remember that, and repeat it
// in their hellos. A node that hears of writes which its log lacks deletes nothing: each of its
// replicas abstains from elections until it has caught up with a leader.
//
// The node owns this object, and calls it on its executor. Its state is in the PeerFile.
#ifndef FLOTILLA_NODE_ROLLBACK_WATCH_H_
#define FLOTILLA_NODE_ROLLBACK_WATCH_H_

#include <cstdint>
#include <set>
#include <vector>

#include "base/ids.h"
#include "base/logger.h"
#include "base/random.h"
#include "node/api/peer_transport.h"
#include "node/state/peer_file.h"

namespace flotilla::node {

class RollbackWatch {
 public:
  RollbackWatch(PeerFile& file, Logger& logger, Random random)
      : file_(file), memory_(file.memory()), logger_(logger), random_(random) {}

  // --- This node.

  // Begins the span of this process, once the cluster's version allows it. Until then the watch
  // does nothing. Later calls have no effect.
  void Begin(Lsn durable);
  void OnDurable(Lsn durable);
  // Has no spans before Begin.
  ProgressReport Report() const;
  // Takes the spans in the hello of an accepted peer of this cluster. Returns whether they show
  // that this node, `self`, has gone back in time, so that its replicas must begin to abstain.
  bool OnWitness(const Hello& peer, const NodeAddress& self);

  bool went_back() const { return memory_.went_back; }
  // Whether this process, and not only its directory, has come back from a snapshot.
  bool was_resumed() const { return was_resumed_; }
  bool MustAbstain(ShardId shard) const {
    return went_back() && !memory_.caught_up.contains(shard);
  }
  void OnCaughtUp(ShardId shard);
  // Call it when every replica that this node has, or should have, has caught up.
  void OnAllCaughtUp();

  // --- Its peers.

  std::vector<KnownPeer> Witnessed() const;
  // Returns false if the peer lacks writes that it has reported, and does not know it yet.
  bool OnReport(NodeId peer, const ProgressReport& report);
  // Whether the report's directory lacks writes that this node has seen the peer make.
  bool IsOutdated(NodeId peer, const ProgressReport& report) const;
  // Whether its node knows that.
  bool Admits(NodeId peer, const ProgressReport& report) const;

 private:
  void BeginSpan(Lsn after);
  bool OnOwnSpan(NodeId witness, const LogSpan& seen);
  void OnHearsay(const KnownPeer& other);

  PeerFile& file_;
  PeerMemory& memory_;
  Logger& logger_;
  Random random_;
  bool has_begun_ = false;
  bool was_resumed_ = false;
  // The peers that have reported to this process themselves.
  std::set<NodeId> reporters_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_ROLLBACK_WATCH_H_
