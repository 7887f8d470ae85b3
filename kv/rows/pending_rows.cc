#include "kv/rows/pending_rows.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"

namespace flotilla::kv {

using storage::WriteBatch;

PendingRows::PendingRows(const RowSource& below, WriteBatch& batch)
    : below_(below),
      batch_(batch),
      index_(0, Hash{{&batch}}, Equal{{&batch}}),
      ordered_(Less{{&batch}}) {}

void PendingRows::IndexNewRows() const {
  // Only this object writes to the batch, and it only appends.
  FLOTILLA_CHECK_LE(indexed_, batch_.operations().size());
  batch_.Merge(indexed_, [&](size_t position) { return *index_.insert(position).first; });
  indexed_ = batch_.operations().size();
  FLOTILLA_CHECK_EQ(index_.size(), indexed_);
}

absl::StatusOr<std::optional<std::string>> PendingRows::Get(const std::string& key) const {
  IndexNewRows();
  const auto at = index_.find(std::string_view(key));
  if (at == index_.end()) return below_.Get(key);
  return batch_.operations()[*at].value;
}

void PendingRows::ListChanges(const std::string& from, const std::string& to,
                              Changes& changes) const {
  FLOTILLA_LIMIT(size_t, kWalksBeforeOrdering, 32, 1);
  IndexNewRows();
  const auto& all = batch_.operations();
  if (++walks_ <= kWalksBeforeOrdering) {
    for (const WriteBatch::Operation& change : all) {
      if (from <= change.key && change.key < to) changes.push_back(&change);
    }
  } else {
    while (ordered_.size() < indexed_) ordered_.insert(ordered_.size());
    for (auto at = ordered_.lower_bound(std::string_view(from));
         at != ordered_.end() && all[*at].key < to; ++at)
      changes.push_back(&all[*at]);
  }
  below_.ListChanges(from, to, changes);
}

absl::Status PendingRows::Walk(storage::RowIterator& engine, const std::string& from,
                               const std::string& to, Visit visit) const {
  Changes changes;
  ListChanges(from, to, changes);
  std::ranges::stable_sort(changes, {}, &WriteBatch::Operation::key);
  changes.erase(std::ranges::unique(changes, {}, &WriteBatch::Operation::key).begin(),
                changes.end());

  engine.SeekWithin(from, to);
  auto change = changes.begin();
  while (true) {
    // Without this check the changes would be visited as if the unreadable rows did not exist.
    if (!engine.Valid()) FLOTILLA_RETURN_IF_ERROR(engine.status());
    const bool row_left = engine.Valid() && engine.key() < to;
    const bool change_left = change != changes.end();
    if (!row_left && !change_left) return absl::OkStatus();
    if (!change_left || (row_left && engine.key() < (*change)->key)) {
      if (!visit(engine.key(), engine.value())) return absl::OkStatus();
      engine.Next();
      continue;
    }
    // The change hides the row that it replaces or deletes.
    if (row_left && engine.key() == (*change)->key) engine.Next();
    if ((*change)->value.has_value() && !visit((*change)->key, *(*change)->value)) {
      return absl::OkStatus();
    }
    ++change;
  }
}

absl::StatusOr<bool> PendingRows::HasAny(const storage::StateReader& engine,
                                         const std::string& from, const std::string& to) const {
  bool found = false;
  FLOTILLA_RETURN_IF_ERROR(Walk(engine, from, to, [&found](std::string_view, std::string_view) {
    found = true;
    return false;
  }));
  return found;
}

}  // namespace flotilla::kv
