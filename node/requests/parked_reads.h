// Reads of changes that wait at a replica until there is one. They hold up no round. Each node has
// at most two for a shard: one for all its watches, and one for all its blocked Redis clients.
#ifndef FLOTILLA_NODE_REQUESTS_PARKED_READS_H_
#define FLOTILLA_NODE_REQUESTS_PARKED_READS_H_

#include <cstdint>
#include <utility>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "kv/applied_state.h"
#include "kv/read.h"
#include "node/requests/pending_request.h"
#include "node/requests/recent_writes.h"

namespace flotilla::node {

class ParkedReads {
 public:
  // Whether the read may wait, and the state has no news for it.
  bool ShouldWait(const PendingRead& read, const kv::AppliedState& state) const {
    const auto owns = [&owned = state.descriptor.slot_range](sharding::SlotRange slots) {
      return owned.Contains(slots.first) && owned.Contains(slots.last);
    };
    if (const auto* const writes = std::get_if<kv::AwaitWrites>(&read.request.read.operation))
      return !recent_writes_.HasNews(writes->after) && owns(writes->slots);
    const auto* const changes = std::get_if<kv::ReadChanges>(&read.request.read.operation);
    return changes != nullptr && changes->wait_ms > 0 && state.history.newest <= changes->after &&
           owns(changes->slots);
  }

  bool empty() const { return parked_.empty(); }
  RecentWrites& recent_writes() { return recent_writes_; }

  void Add(PendingRead read, MonoTime now) {
    const MonoTime until = now + kv::WaitOf(read.request.read);
    parked_.emplace_back(until, std::move(read));
  }

  // Takes the reads for which the state has news, and those that have waited long enough by `now`.
  std::vector<PendingRead> TakeDue(const kv::AppliedState& state, MonoTime now) {
    std::vector<PendingRead> due;
    for (auto& [until, read] : std::exchange(parked_, {})) {
      if (now < until && ShouldWait(read, state)) {
        parked_.emplace_back(until, std::move(read));
      } else {
        due.push_back(std::move(read));
      }
    }
    return due;
  }

 private:
  std::vector<std::pair<MonoTime, PendingRead>> parked_;
  RecentWrites recent_writes_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_PARKED_READS_H_
