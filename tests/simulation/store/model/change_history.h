// A ChangeHistory holds the events that watches owe for each key, and what the shards have
// discarded of their own histories. Unlike the timeline, it follows the rows: a key's EXPIRE comes
// when its row is removed. It only grows.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_MODEL_CHANGE_HISTORY_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_MODEL_CHANGE_HISTORY_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/simulation/store/model/timeline.h"

namespace flotilla::simulation::store {

struct KeyEvent {
  enum class Type { kPut = 1, kDelete = 2, kExpire = 3 };  // as in watch.proto

  Type type = Type::kPut;
  std::string key;
  NumberRange version;  // one number, except for a deletion that no shard has recorded
  // The other fields describe a put.
  std::string value;
  uint64_t created_version = 0;
  int64_t expire_unix_ms = 0;
  kv::ValueType value_type = kv::ValueType::kString;
  bool is_leased = false;

  // Whether a watch that reports this event means that one.
  bool Reports(const KeyEvent& other) const {
    return type == other.type && other.version.Contains(version.min) && value == other.value &&
           (created_version == kUnseenVersion || created_version == other.created_version) &&
           expire_unix_ms == other.expire_unix_ms && value_type == other.value_type &&
           is_leased == other.is_leased;
  }
  std::string Describe() const {
    constexpr const char* kNames[] = {"", "PUT ", "DELETE ", "EXPIRE "};
    return kNames[static_cast<int>(type)] + key + " at version " + std::to_string(version.min);
  }
};

struct ChangeHistory {
  // Commands are numbered over all shards. Only a transaction across shards takes several.
  struct Origin {
    uint64_t prepared = 0;
    uint64_t decided = 0;
    uint64_t stored = 0;
    Duration decided_at{};
    Duration stored_at{};
    bool is_reap = false;  // whose events need not stay together
  };
  struct Change {
    KeyEvent event;
    Origin origin;
    int64_t deadline_ms = 0;
  };
  // A shard has trimmed its history of the range, or let the range lapse, up to this time.
  struct Loss {
    KeyRange range;
    Duration up_to{};
  };

  std::map<sharding::Slot, std::map<std::string, std::vector<Change>>> slots;
  std::vector<Loss> losses;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_MODEL_CHANGE_HISTORY_H_
