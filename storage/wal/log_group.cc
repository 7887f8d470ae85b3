#include "storage/wal/log_group.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"

namespace flotilla::storage {

namespace {

Lsn OlderOf(Lsn a, Lsn b) { return a.is_none() || (!b.is_none() && b < a) ? b : a; }

}  // namespace

void LogGroup::EndPlainItems() {
  plain_after_ = sequence_;
  needs_restatement_ = true;
}

void LogGroup::SetState(GroupState state, Lsn lsn) {
  state_ = std::move(state);
  state_lsn_ = lsn;
}

void LogGroup::Bury(ReplicaId lowest_allowed, Lsn lsn) {
  SetState(GroupState{.lowest_allowed = lowest_allowed}, lsn);
  suspect_ = false;
  DropAll(LogIndex(1));
}

void LogGroup::Put(const raft::Entry& entry, const EntryLocation& location) {
  if (entry.index != last_index().next()) TruncateFrom(entry.index);
  if (terms_.empty() || terms_.back().term != entry.term) {
    terms_.push_back({.first = entry.index, .term = entry.term});
  }
  if (entry.kind != raft::EntryKind::kCommand) non_commands_.push_back(entry);
  entries_.push_back(location);
  entry_bytes_ += location.bytes;
  newest_entry_lsn_ = std::max(newest_entry_lsn_, location.lsn);
  if (!location.lsn.is_none()) return;
  if (terms_.back().first < entry.index && IsLost(entry.index.prev())) {
    lost_.back().last = entry.index;
  } else {
    lost_.push_back({.first = entry.index, .last = entry.index});
  }
}

void LogGroup::TruncateFrom(LogIndex index) {
  FLOTILLA_CHECK(index >= first_index_ && index <= last_index());
  ++truncations_;
  UnmarkLost(index, last_index());
  while (last_index() >= index) {
    entry_bytes_ -= entries_.back().bytes;
    entries_.pop_back();
  }
  while (!terms_.empty() && terms_.back().first >= index) terms_.pop_back();
  while (!non_commands_.empty() && non_commands_.back().index >= index) non_commands_.pop_back();
  if (unordered_ > 0) FindOldestEntry();
}

void LogGroup::Move(LogIndex index, const EntryLocation& location) {
  EntryLocation& moved = entries_[index - first_index_];
  entry_bytes_ += location.bytes - uint64_t{moved.bytes};
  moved = location;
  newest_entry_lsn_ = std::max(newest_entry_lsn_, location.lsn);
  UnmarkLost(index, index);
}

void LogGroup::FindOldestEntry() {
  unordered_ = entries_.size();
  for (Lsn next = newest_entry_lsn_; unordered_ > 0; --unordered_) {
    const Lsn lsn = entries_[unordered_ - 1].lsn;
    if (lsn.is_none() || lsn > next) break;
    next = lsn;
  }
  oldest_unordered_ = Lsn();
  for (size_t i = 0; i < unordered_; ++i) {
    oldest_unordered_ = OlderOf(oldest_unordered_, entries_[i].lsn);
  }
}

void LogGroup::DropThrough(LogIndex index) {
  if (index < first_index_) return;
  UnmarkLost(first_index_, index);
  while (has_entries() && first_index_ <= index) {
    entry_bytes_ -= entries_.front().bytes;
    entries_.pop_front();
    ++first_index_;
  }
  first_index_ = index.next();
  std::erase_if(non_commands_, [index](const raft::Entry& entry) { return entry.index <= index; });
  if (has_entries()) {
    const auto later = std::ranges::upper_bound(terms_, first_index_, {}, &TermStart::first);
    terms_.erase(terms_.begin(), std::prev(later));
    terms_.front().first = first_index_;
  } else {
    terms_.clear();
  }
  if (unordered_ > 0) FindOldestEntry();
}

void LogGroup::DropAll(LogIndex next) {
  if (has_entries()) ++truncations_;
  entries_.clear();
  terms_.clear();
  non_commands_.clear();
  lost_.clear();
  entry_bytes_ = 0;
  first_index_ = next;
  FindOldestEntry();
}

Lsn LogGroup::OldestLsn() const {
  const Lsn ordered = unordered_ < entries_.size() ? entries_[unordered_].lsn : Lsn();
  const Lsn entry = OlderOf(oldest_unordered_, ordered);
  return OlderOf(state_lsn_, entry);
}

Term LogGroup::TermAt(LogIndex index) const {
  return std::prev(std::ranges::upper_bound(terms_, index, {}, &TermStart::first))->term;
}

EntryOutline LogGroup::Outline() const {
  return {.suspect = suspect_,
          .discarded_at = discarded_at_,
          .last_index = last_index(),
          .terms = terms_};
}

bool LogGroup::Holds(const raft::Entry& entry) const {
  if (entry.index < first_index_ || entry.index > last_index()) return false;
  const auto other = std::ranges::lower_bound(non_commands_, entry.index, {}, &raft::Entry::index);
  const bool is_command = other == non_commands_.end() || other->index != entry.index;
  return entry.term == TermAt(entry.index) &&
         entry.kind == (is_command ? raft::EntryKind::kCommand : other->kind);
}

void LogGroup::UnmarkLost(LogIndex first, LogIndex last) {
  auto range = std::ranges::lower_bound(lost_, first, {}, &IndexRange::last);
  if (range != lost_.end() && range->first < first) {
    const IndexRange before = {.first = range->first, .last = first.prev()};
    range->first = first;
    range = std::next(lost_.insert(range, before));
  }
  range = lost_.erase(range, std::ranges::upper_bound(lost_, last, {}, &IndexRange::last));
  if (range != lost_.end()) range->first = std::max(range->first, last.next());
}

}  // namespace flotilla::storage
