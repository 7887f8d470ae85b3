// How the steps of a transaction across shards name the transaction and each other.
#ifndef FLOTILLA_KV_COMMANDS_TXN_IDS_H_
#define FLOTILLA_KV_COMMANDS_TXN_IDS_H_

#include <compare>
#include <cstdint>

#include "base/ids.h"
#include "sharding/slot.h"

namespace flotilla::kv {

struct TxnId {
  sharding::Slot home;
  // The revision that BeginTxn took. It never repeats within the slot, even after a recovery.
  uint64_t number = 0;

  // A reservation (TxnBody::reserved_keys) has a random number from here on, above all revisions.
  static constexpr uint64_t kFirstReservation = uint64_t{1} << 63;
  bool is_reservation() const { return number >= kFirstReservation; }

  static void Fields(auto& self, auto& codec) { codec(self.home, self.number); }
  friend auto operator<=>(const TxnId&, const TxnId&) = default;
};

// An entry in the log of a shard.
struct LogPosition {
  ShardId shard;
  uint64_t index = 0;

  bool is_none() const { return index == 0; }
  static void Fields(auto& self, auto& codec) { codec(self.shard, self.index); }
  friend bool operator==(const LogPosition&, const LogPosition&) = default;
};

// The entry that has prepared a transaction's keys in these slots.
struct PreparedSlots {
  sharding::SlotRange slots;
  LogPosition position;

  static void Fields(auto& self, auto& codec) { codec(self.slots, self.position); }
  friend bool operator==(const PreparedSlots&, const PreparedSlots&) = default;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_TXN_IDS_H_
