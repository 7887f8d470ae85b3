// A cluster of one shard that only collects the rows of a restore.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_ROW_COLLECTOR_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_ROW_COLLECTOR_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "backup/cluster.h"
#include "base/coding.h"
#include "kv/rows/rows.h"
#include "tests/simulation/backup/stored_tree.h"
#include "tests/simulation/backup/write_ledger.h"

namespace flotilla::simulation {

class RowCollector final : public backup::Cluster {
 public:
  MonoTime Now() override { return {}; }
  void Pause(Duration) override {}
  absl::StatusOr<Layout> GetLayout() override {
    return Layout{ClusterId(1), {sharding::ShardDescriptor{.shard = ShardId(1), .slot_range = {}}}};
  }
  absl::StatusOr<Probe> ProbeShard(ShardId) override { return Unused(); }
  absl::StatusOr<std::optional<backup::Base>> MakeCopy(ShardId, NodeId, LogIndex) override {
    return Unused();
  }
  absl::StatusOr<std::string> ReadCopy(ShardId, uint64_t) override { return Unused(); }
  void DropCopy(ShardId) override {}
  absl::StatusOr<Entries> ReadLog(ShardId, LogIndex, LogIndex) override { return Unused(); }

  absl::StatusOr<kv::CommandResult> Restore(ShardId, const kv::RestorePage& page) override {
    if (page.step != kv::RestorePage::Step::kRows) return kv::CommandResult();
    for (const kv::RestorePage::Field& field : page.fields) {
      Decoder row(field.row);
      row.Varint();
      hashes_[field.hash][field.name] = row.rest();
    }
    for (const kv::RestorePage::Key& key : page.keys) {
      FoundKey found{{}, key.version, key.created_version, key.expire_unix_ms};
      if (kv::IsTreeType(key.type)) {
        const StoredTree tree(key.value, hashes_[kv::DecodeCollectionHead(key.value).value().id]);
        if (!tree.error.empty()) return absl::InternalError(key.key + ": " + tree.error);
        if (tree.has_unused_fields) return absl::InternalError(key.key + " has unused pages");
        found.contents.tree = key.type;
        for (const std::vector<std::string>& texts : tree.elements)
          found.contents.texts.insert(found.contents.texts.end(), texts.begin(), texts.end());
      } else if (key.is_collection()) {
        found.contents.fields = hashes_[kv::DecodeCollectionHead(key.value).value().id];
      } else {
        found.contents.value = key.value;
      }
      if (!keys_[page.database].emplace(key.key, std::move(found)).second) {
        return absl::InternalError(key.key + " is restored twice");
      }
    }
    return kv::CommandResult();
  }

  FoundKey Find(const std::string& key, uint32_t database = 0) { return keys_[database][key]; }

 private:
  static absl::Status Unused() { return absl::UnimplementedError("a restore reads nothing"); }

  std::map<uint64_t, std::map<std::string, std::string>> hashes_;
  std::map<uint32_t, std::map<std::string, FoundKey>> keys_;  // by database
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_ROW_COLLECTOR_H_
