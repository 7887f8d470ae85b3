#include "kv/rows/lease_cache.h"

#include <variant>

#include "kv/command.h"
#include "kv/rows/leases.h"

namespace flotilla::kv {

absl::StatusOr<std::optional<std::string>> LeaseCache::Rows::Get(const std::string& key) const {
  if (IsLeaseRowKey(key)) {
    if (const auto row = cache_.rows_.find(key); row != cache_.rows_.end()) return row->second;
  }
  return state_.Get(key);
}

bool LeaseCache::CoversRenewal(std::string_view command) const {
  // The head rules out the commands that are costly to decode.
  if (!HandlingOf(command).maintains_lease) return false;
  const absl::StatusOr<Command> decoded = DecodeCommand(command);
  const auto* const renew = decoded.ok() ? std::get_if<RenewLease>(&decoded->operation) : nullptr;
  return renew != nullptr && !renew->condition.has_value() &&
         rows_.contains(LeaseRowKey(renew->lease));
}

void LeaseCache::Update(const storage::WriteBatch& batch) {
  for (const auto& [key, value] : batch.operations()) {
    if (!IsLeaseRowKey(key) || IsKeyListRowKey(key)) continue;
    if (!value.has_value()) {
      rows_.erase(key);
      if (rows_.empty()) rows_.rehash(0);  // frees the table
    } else if (const auto row = rows_.find(key); row != rows_.end()) {
      row->second = *value;
    } else if (rows_.size() < kMaxRows) {
      rows_.emplace(key, *value);
    }
  }
}

}  // namespace flotilla::kv
