// What a shard lacks after it was assembled from damaged replicas, in the terms of its users.
#ifndef FLOTILLA_NODE_RECOVERY_SHARD_LOSS_H_
#define FLOTILLA_NODE_RECOVERY_SHARD_LOSS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "storage/partial_state.h"

namespace flotilla::node {

// The keys in [from, to) of one database, or of kv::kSystemKeyspace. An empty `to` is no bound.
struct LostKeys {
  uint32_t database = 0;
  std::string from{};
  std::string to{};

  bool is_one_key() const { return to == storage::KeyAfter(from); }
  static void Fields(auto& self, auto& codec) { codec(self.database, self.from, self.to); }
  friend bool operator==(const LostKeys&, const LostKeys&) = default;
};

// Names the data rows among `rows`. Ranges that only one key separates become one.
std::vector<LostKeys> KeysOfRows(const storage::KeyRanges& rows);

struct ShardLoss {
  // Keys in these ranges may be missing. None has a value that a later write has replaced.
  std::vector<LostKeys> missing{};
  // The entries from `replayed_from` on were applied without the lost rows. They wrote these keys,
  // which may therefore differ from what the clients were told.
  std::vector<LostKeys> in_doubt{};
  LogIndex replayed_from{};
  bool sessions = false;
  bool leases = false;  // and the keys that were attached to them
  bool txns = false;    // those that were open
  // The shard's counters, clock, limits or slots had to be derived from other data.
  bool bookkeeping = false;

  bool empty() const { return *this == ShardLoss(); }
  static void Fields(auto& self, auto& codec) {
    codec(self.missing, self.in_doubt, self.replayed_from);
    codec.Flags(self.sessions, self.leases, self.txns, self.bookkeeping);
  }
  friend bool operator==(const ShardLoss&, const ShardLoss&) = default;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_SHARD_LOSS_H_
