// A Timeline is what has really happened to all keys and leases of a run, in one order. The oracle
// derives it from the committed logs, and the checkers compare it with what callers were told.
//
// A position is the state after that many commits. The timeline only grows.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_MODEL_TIMELINE_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_MODEL_TIMELINE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "kv/commands/value_type.h"
#include "sharding/slot.h"

namespace flotilla::simulation::store {

// Stands for a created_version that the port does not show.
inline constexpr uint64_t kUnseenVersion = UINT64_MAX;

// Both ends are included.
struct NumberRange {
  int64_t min = 0;
  int64_t max = 0;

  bool Contains(int64_t number) const { return min <= number && number <= max; }
};

struct KeyRange {
  std::string from;
  std::string to;  // empty: to the last key

  bool Contains(std::string_view key) const { return from <= key && (to.empty() || key < to); }
  bool Covers(const KeyRange& other) const {
    return from <= other.from && (to.empty() || (!other.to.empty() && other.to <= to));
  }
};

// The type of a key, and the elements of a collection. Copies share them.
//
//   hash         field and value, in the order in which they were added
//   list         element
//   set          member, ascending
//   sorted set   member and TextOfScore, in their order
//   stream       id, and the fields and values as an array in RESP
struct ModelFields {
  using List = std::vector<std::pair<std::string, std::string>>;

  // Orders the members of a set or a sorted set.
  static void Sort(kv::ValueType type, List& list);

  std::shared_ptr<const List> list;
  kv::ValueType type = kv::ValueType::kString;
  std::pair<uint64_t, uint64_t> last_id{};  // of a stream

  friend bool operator==(const ModelFields& a, const ModelFields& b) {
    return a.type == b.type && a.last_id == b.last_id && (a.list == b.list || *a.list == *b.list);
  }
};

double ScoreOf(const std::string& text);
std::string TextOfScore(double score);

// A lease is stored like a key, with its TTL as the value. Its name has the hash tag of its slot.
inline std::string LeaseName(std::string_view key, uint64_t number) {
  const size_t tag = key.find('{');
  return "lease" + std::string(key.substr(tag, key.find('}') + 1 - tag)) + std::to_string(number);
}
inline bool IsLeaseName(std::string_view name) { return name.starts_with("lease{"); }

// Runs with several databases use this one besides 0, with the same keys. The timeline and the
// permissions tell them apart by a prefix, which leaves the hash tag as it is.
inline constexpr uint32_t kSecondDatabase = 15;
inline constexpr std::string_view kSecondDatabasePrefix = "db15:";
inline uint32_t DatabaseOf(std::string_view name) {
  return name.starts_with(kSecondDatabasePrefix) ? kSecondDatabase : 0;
}
// Leaves a name as it is if it has the prefix.
inline std::string NameIn(uint32_t database, const std::string& key) {
  return database == 0 || DatabaseOf(key) != 0 ? key : std::string(kSecondDatabasePrefix) + key;
}
inline std::string KeyOfName(const std::string& name) {
  return name.substr(DatabaseOf(name) == 0 ? 0 : kSecondDatabasePrefix.size());
}

struct StoredKey {
  std::string value;
  ModelFields fields;
  uint64_t version = 0;
  uint64_t created_version = 0;
  int64_t deadline_ms = 0;  // by the shard's clock; 0: none
  int64_t expire_unix_ms = 0;
  std::string lease;  // empty: none

  bool HasExpired(int64_t clock_ms) const { return deadline_ms != 0 && deadline_ms < clock_ms; }
};
// Null for an absent key.
using KeyState = std::shared_ptr<const StoredKey>;

// The clocks by which a shard has run a command.
struct ShardTime {
  sharding::SlotRange slots;
  int64_t clock_ms = 0;
  int64_t unix_ms = 0;
  // By key, the members that an SPOP may have taken and the ids that an XADD may have given. The
  // model tries these if the caller got no reply.
  std::map<std::string, std::vector<std::vector<std::string>>> choices{};
};

// One atomic change. A transaction across shards commits at its decision.
struct Commit {
  bool is_expiry = false;  // every other commit must be the effect of a call
  // When the first replica applied it. No caller can have seen it before.
  Duration time{};
  Duration finished{};  // when it had reached the rows of all its shards
  std::vector<ShardTime> shards;
  size_t shares = SIZE_MAX;  // how many calls may have written in it
  std::map<std::string, KeyState> changes;
  // Only the history for watches stores the version of a deletion, so it may be a range.
  std::map<std::string, NumberRange> deleted_versions;

  // Returns null if the key's shard took no part.
  const ShardTime* TimeOf(const std::string& key) const;
};

class Timeline {
 public:
  // A shard's clock has moved.
  struct Tick {
    Duration time{};
    int64_t clock_ms = 0;
    Duration fast{};  // by the fastest clock that may age keys
  };
  struct Version {
    size_t commit = 0;
    KeyState state;
  };

  // Returns the commit's number. Its changes follow, those of a transaction as its shards finish.
  size_t Add(Commit commit);
  // Precondition: no later commit has changed the key.
  void Change(size_t commit, const std::string& key, KeyState state,
              NumberRange deleted_version = {});
  void Finish(size_t commit, Duration time) { commits_[commit].finished = time; }
  void AddTick(sharding::Slot slot, const Tick& tick);

  size_t size() const { return commits_.size(); }
  const Commit& operator[](size_t commit) const { return commits_[commit]; }
  const std::map<std::string, std::vector<Version>>& keys() const { return keys_; }
  KeyState At(const std::string& key, size_t position) const;
  KeyState Newest(const std::string& key) const { return At(key, size()); }
  // The ticks of the key's shard from this time on, and its clock just before the time.
  std::span<const Tick> TicksSince(const std::string& key, Duration time) const;
  int64_t ClockBefore(const std::string& key, Duration time = Duration::max()) const;

  std::string Describe(size_t commit) const;

 private:
  std::vector<Commit> commits_;
  std::map<std::string, std::vector<Version>> keys_;
  std::map<sharding::Slot, std::vector<Tick>> ticks_;
};

std::string DescribeKey(const std::string& key, const KeyState& state);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_MODEL_TIMELINE_H_
