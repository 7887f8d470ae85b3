#include "node/recovery/shard_loss.h"

#include "kv/commands/limits.h"
#include "kv/rows/rows.h"

namespace flotilla::node {

std::vector<LostKeys> KeysOfRows(const storage::KeyRanges& rows) {
  std::vector<LostKeys> keys;
  for (uint32_t database = 0; database <= kv::kSystemKeyspace; ++database) {
    if (database >= kv::kDatabaseCount && database != kv::kSystemKeyspace) continue;
    const std::string end = kv::DataRowsEnd(database);
    for (const auto& [from, to] : rows.Within(kv::DataRowKey(database, ""), end)) {
      const LostKeys range{database, std::string(kv::UserKey(from)),
                           std::string(to == end ? "" : kv::UserKey(to))};
      if (!keys.empty() && keys.back().database == database &&
          range.from == storage::KeyAfter(keys.back().to)) {
        keys.back().to = range.to;
      } else {
        keys.push_back(range);
      }
    }
  }
  return keys;
}

}  // namespace flotilla::node
