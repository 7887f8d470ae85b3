#include "backup/session_merge.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"
#include "kv/rows/rows.h"
#include "sharding/slot_cover.h"

namespace flotilla::backup {

namespace {

// A session travels in one command, so that a shard has all its answers or none.
constexpr size_t kAnswerBytesMax = 2 << 20;

bool MayHaveKnown(const kv::AppliedState& shard, const kv::SessionToken& token) {
  if (token.epoch() != shard.restore.epoch || token.shard == shard.descriptor.shard) return true;
  return std::ranges::any_of(shard.origins, [&](const kv::ShardOrigin& origin) {
    return origin.parent == token.shard && token.index <= origin.split;
  });
}

}  // namespace

absl::Status SessionMerge::AddRow(std::string_view key, std::string_view value) {
  FLOTILLA_CHECK(!shards_.empty());
  FLOTILLA_ASSIGN_OR_RETURN(const kv::SessionRowId id, kv::DecodeSessionRowKey(key));
  FLOTILLA_ASSIGN_OR_RETURN(const kv::SessionRow row, kv::DecodeSessionRow(value));
  kv::RestorePage::Session& copy = sessions_[id.token][shards_.size() - 1];
  copy.acknowledged_below = std::max(copy.acknowledged_below, row.acknowledged_below);
  // The cluster that takes the backup may be below version 5.
  FLOTILLA_ASSIGN_OR_RETURN(const std::string answers, kv::WithoutFingerprints(row.answers));
  copy.answers += answers;
  return absl::OkStatus();
}

std::vector<kv::RestorePage::Session> SessionMerge::For(
    const sharding::SlotRange& slot_range) const {
  std::vector<size_t> sources;
  for (size_t i = 0; i < shards_.size(); ++i) {
    if (sharding::Overlap(shards_[i].descriptor.slot_range, slot_range).has_value())
      sources.push_back(i);
  }
  std::vector<kv::RestorePage::Session> sessions;
  for (const auto& [token, copies] : sessions_) {
    kv::RestorePage::Session merged;
    bool is_known = false;
    bool is_forgotten = false;
    for (const size_t source : sources) {
      const auto copy = copies.find(source);
      if (copy == copies.end()) {
        is_forgotten |= MayHaveKnown(shards_[source], token);
        continue;
      }
      is_known = true;
      // The higher number may refuse a retry, where the lower one might repeat a write.
      merged.acknowledged_below =
          std::max(merged.acknowledged_below, copy->second.acknowledged_below);
      merged.answers += copy->second.answers;
    }
    if (!is_known || is_forgotten || merged.answers.size() > kAnswerBytesMax) continue;
    merged.token = kv::EncodeSessionToken(token);
    sessions.push_back(std::move(merged));
  }
  return sessions;
}

}  // namespace flotilla::backup
