// Records every write of the backup world, and judges what a restore or a recovery has brought
// back.
//
// A key has one writer, who repeats each write in a session until it is acknowledged. So the key
// goes through one known series of states, and only its position in that series is open.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_WRITE_LEDGER_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_WRITE_LEDGER_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "kv/command.h"
#include "storage/engine.h"

namespace flotilla::simulation {

struct KeyContents {
  std::optional<std::string> value;
  std::map<std::string, std::string> fields;
  // The type of any other collection, and its elements as a reply has them.
  std::optional<kv::ValueType> tree{};
  std::vector<std::string> texts{};

  bool exists() const { return value.has_value() || !fields.empty() || tree.has_value(); }
  friend bool operator==(const KeyContents&, const KeyContents&) = default;
};

// An absent key has the defaults.
struct FoundKey {
  KeyContents contents;
  uint64_t version = 0;
  uint64_t created_version = 0;
  uint64_t expire_unix_ms = 0;
};

// What a copy of the data promises, in the time of the original cluster's world.
struct CopyBounds {
  Duration has_acknowledged_before;
  Duration lacks_sent_after;
  // A recovery may keep another attempt of a write than the one that had been applied.
  bool has_only_applied = true;
  // A deposed leader's log may end in a write that was sent after others which it lacks.
  bool may_have_gaps = false;
  // Damage has cost rows of the shard, and perhaps this key, or the results of its writes.
  bool may_lack_sessions = false;
  bool may_be_missing = false;
  bool is_in_doubt = false;
};

class WriteLedger {
 public:
  // No run reaches the end of the long time to live. A key with the short one may be gone.
  static constexpr std::chrono::milliseconds kLongTtl = std::chrono::hours(1'000);
  static constexpr std::chrono::milliseconds kShortTtl = std::chrono::seconds(2);

  struct Write {
    kv::Command command;
    KeyContents after;
    std::chrono::milliseconds ttl{0};  // of the key afterwards
    Duration sent{};
    Duration acknowledged = Duration::max();
  };

  // Makes counters, plain keys and hashes, whose names begin with c, p and h, and one key
  // of each other type: l, s, z and x.
  explicit WriteLedger(Random& random);

  // Adds plain keys without a TTL that get only a few writes, so that their rows sink into old
  // tables.
  static constexpr std::string_view kColdPrefix = "p-cold";
  void AddColdKeys(int count);
  bool IsFinished(const std::string& key) const;

  const std::vector<std::string>& keys() const { return keys_; }
  static bool IsCounter(const std::string& key) { return key.starts_with('c'); }
  std::vector<Write>& WritesOf(const std::string& key) { return writes_.at(key); }
  // Draws the key's next write, which has no session yet.
  void AddWrite(const std::string& key, Duration now, Random& random);
  uint64_t CountWrites(bool only_acknowledged) const;

  // Takes the versions and expiry times that the original cluster gives out.
  void Witness(const storage::WriteBatch& batch);
  void NoteVersion(const std::string& key, uint64_t version);
  uint64_t HighestVersion(const std::string& key) { return highest_versions_[key]; }

  // Returns what is wrong, or an empty text.
  std::string Judge(const std::string& key, const FoundKey& found, const CopyBounds& bounds) const;

 private:
  std::string JudgeRow(const std::string& key, const FoundKey& found) const;

  std::vector<std::string> keys_;
  std::map<std::string, std::vector<Write>> writes_;
  // Maps a key and its version to the row, without contents.
  std::map<std::pair<std::string, uint64_t>, FoundKey> rows_;
  std::map<std::string, uint64_t> highest_versions_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_WRITE_LEDGER_H_
