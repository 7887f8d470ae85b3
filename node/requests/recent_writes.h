// The lists, sorted sets and streams that a leader has written lately, from which it answers
// kv::AwaitWrites. It is only in memory: a reader that finds a gap reads its keys again.
#ifndef FLOTILLA_NODE_REQUESTS_RECENT_WRITES_H_
#define FLOTILLA_NODE_REQUESTS_RECENT_WRITES_H_

#include <algorithm>
#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "base/field_codec.h"
#include "base/limit.h"
#include "kv/applied_state.h"
#include "kv/read.h"

namespace flotilla::node {

class RecentWrites {
 public:
  FLOTILLA_LIMIT(size_t, kRecentWritesMax, 4096, 1);

  // Nothing is recorded before the first call.
  void EnsureRecording(LogIndex applied) { complete_after_ = complete_after_.value_or(applied); }

  // `keys` were written by a batch of entries that ends at `applied`.
  void Record(const std::vector<kv::KeyDigest>& keys, LogIndex applied) {
    if (!complete_after_.has_value()) return;
    for (const kv::KeyDigest& key : keys) writes_.push_back({applied, key});
    for (; writes_.size() > kRecentWritesMax; writes_.pop_front())
      complete_after_ = writes_.front().index;
  }

  bool HasNews(LogIndex after) const {
    return HasGap(after) || (!writes_.empty() && writes_.back().index > after);
  }

  kv::ReadResult Read(LogIndex after, const kv::AppliedState& state) const {
    kv::ReadResult result{.applied = state.index, .slot_range = state.descriptor.slot_range};
    if (HasGap(after)) return result;
    std::vector<kv::KeyDigest> keys;
    auto write = std::ranges::upper_bound(writes_, after, {}, &Write::index);
    for (; write != writes_.end(); ++write) keys.push_back(write->key);
    FieldWriter{result.rows.emplace_back(kv::Row())->value}(keys);
    return result;
  }

 private:
  struct Write {
    LogIndex index;
    kv::KeyDigest key;
  };

  bool HasGap(LogIndex after) const {
    return !complete_after_.has_value() || after < *complete_after_;
  }

  std::optional<LogIndex> complete_after_;
  std::deque<Write> writes_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_RECENT_WRITES_H_
