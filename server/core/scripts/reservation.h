// Keeps other writers away from keys between a batch's read and its commit, so that a busy key
// cannot starve its scripts. The commit checks the versions anyway, so a reservation may fail or
// lapse.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_RESERVATION_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_RESERVATION_H_

#include <vector>

#include "base/clock.h"
#include "base/executor.h"
#include "base/lifetime.h"
#include "base/random.h"
#include "kv/commands/txn_operations.h"
#include "node/node.h"

namespace flotilla::server::scripts {

// Lives on the node's executor. If it is destroyed without a commit or Release, the shards end the
// reservation after two seconds (node/txn/lock_ages.h).
class Reservation {
 public:
  // `keys` has reserved keys, and nothing else.
  Reservation(node::Node& node, const Clock& clock, Random& random, uint32_t database,
              kv::TxnBody keys);

  // Asks the shards in the order of their slots, which cannot deadlock. Runs `done` once all have
  // agreed, or one has not.
  void Acquire(Task done);
  // A commit that names this id, and all the keys, ends the reservation.
  const kv::TxnId& id() const { return id_; }
  void Release();

 private:
  void Send(kv::Operation step, node::WriteDone done);

  node::Node& node_;
  const Clock& clock_;
  const uint32_t database_;
  kv::TxnBody remaining_;
  const kv::TxnId id_;
  std::vector<sharding::Slot> asked_;  // one slot of each shard
  Lifetime lifetime_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_RESERVATION_H_
