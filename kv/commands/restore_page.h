// The command that fills a shard of an empty cluster from a backup (decision 28). Every step may be
// repeated, and a step that arrives after the end changes nothing.
#ifndef FLOTILLA_KV_COMMANDS_RESTORE_PAGE_H_
#define FLOTILLA_KV_COMMANDS_RESTORE_PAGE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "base/ids.h"
#include "kv/commands/definition.h"
#include "kv/commands/validator.h"
#include "kv/commands/value_type.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// What a shard remembers of the restore that filled it.
struct RestoreState {
  uint64_t id = 0;   // 0: the shard was never restored
  ClusterId source;  // the cluster that was backed up
  // Changes with each restore. Session tokens carry it, which keeps those of the new cluster apart
  // from the restored ones.
  uint8_t epoch = 0;
  bool running = false;  // the shard serves no client

  friend bool operator==(const RestoreState&, const RestoreState&) = default;
};

struct RestorePage {
  enum class Step : uint8_t {
    kCheck = 1,  // answers as kBegin would, without its effect
    kBegin = 2,
    kRows = 3,
    kEnd = 4,
    kCancel = 5,  // undoes kBegin, unless rows have followed
  };
  struct Key {
    std::string key;
    std::string value;  // of a collection: its head and root
    uint64_t version = 0;
    uint64_t created_version = 0;
    uint64_t expire_unix_ms = 0;
    ValueType type = ValueType::kString;

    bool is_collection() const { return type != ValueType::kString; }
    static void Fields(auto& self, auto& codec) {
      codec(self.key, self.value, self.version, self.created_version, self.expire_unix_ms,
            self.type);
      codec.Require(self.type <= ValueType::kStream);
    }
  };
  // Fields come before their hash's key, so that its expiry finds them all.
  struct Field {
    std::string key;
    uint64_t hash = 0;
    std::string name;
    std::string row;  // as the engine stores it

    static void Fields(auto& self, auto& codec) { codec(self.key, self.hash, self.name, self.row); }
  };
  struct Session {
    std::string token;
    uint64_t acknowledged_below = 0;
    std::string answers;  // as in a SessionRow

    static void Fields(auto& self, auto& codec) {
      codec(self.token, self.acknowledged_below, self.answers);
    }
  };

  Step step = Step::kCheck;
  uint64_t id = 0;
  sharding::SlotRange slot_range;  // a shard with other slots answers kWrongShard
  ClusterId source;                // kBegin
  uint8_t epoch = 0;               // kBegin
  uint64_t revision = 0;           // kEnd: the shard's next versions and hash ids lie above it
  std::vector<Field> fields;
  std::vector<Key> keys;
  std::vector<Session> sessions;
  uint32_t database = 0;  // of `keys`; the log has it as Command::keyspace

  static constexpr std::string_view kName = "restore_page";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 21, .since = 2}};
  static void Fields(auto& self, auto& codec) {
    codec(self.step);
    codec.Require(self.step >= Step::kCheck && self.step <= Step::kCancel);
    codec.Fixed64(self.id);
    codec(self.slot_range.first, self.slot_range.last);
    codec(self.source);
    codec(self.epoch, self.revision, self.fields, self.keys, self.sessions);
  }
  void Validate(Validator& check) const;  // in kv/restore/, because it decodes rows
  static constexpr uint32_t kNewestVersion = 5;
  uint32_t VersionNeeded() const;
};

// The page without a command around it, as the command-line tool sends it.
void PutRestorePage(std::string& out, const RestorePage& page);
RestorePage TakeRestorePage(Decoder& in);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_RESTORE_PAGE_H_
