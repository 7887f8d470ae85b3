#include "node/peer/log_history.h"

#include <algorithm>
#include <iterator>

#include "base/bytes.h"
#include "base/crc32c.h"

namespace flotilla::node {

bool LogHistory::Append(std::span<const raft::Entry> entries) {
  if (entries.empty()) return false;
  bool has_changed = TruncateFrom(entries.front().index);
  for (const raft::Entry& entry : entries) {
    if (terms_.empty() || terms_.back().term != entry.term) {
      if (terms_.size() == kTermsMax) terms_.erase(terms_.begin());
      terms_.push_back({.term = entry.term, .index = entry.index});
      has_changed = true;
    } else if (entry.index == terms_.back().index.next() && entry.payload != nullptr) {
      terms_.back().checksum = Crc32c(View(entry.payload));
      has_changed = true;
    }
  }
  return has_changed;
}

bool LogHistory::TruncateFrom(LogIndex index) {
  const size_t before = terms_.size();
  while (!terms_.empty() && terms_.back().index >= index) terms_.pop_back();
  const bool loses_checksum =
      !terms_.empty() && terms_.back().index.next() == index && terms_.back().checksum.has_value();
  if (loses_checksum) terms_.back().checksum.reset();
  return loses_checksum || terms_.size() < before;
}

void LogHistory::Reconcile(std::span<const raft::Entry> entries, LogIndex last) {
  TruncateFrom(last.next());
  const auto differs = [this](const raft::Entry& entry) {
    const TermStart* const start = Covering(entry.index);
    return start != nullptr && start->term != entry.term;
  };
  Append({std::ranges::find_if(entries, differs), entries.end()});
}

LogHistory LogHistory::Newest(size_t terms) const {
  LogHistory newest;
  const auto count = static_cast<std::ptrdiff_t>(std::min(terms, terms_.size()));
  newest.terms_.assign(terms_.end() - count, terms_.end());
  return newest;
}

Term LogHistory::TermAt(LogIndex index) const {
  const TermStart* const start = Covering(index);
  return start == nullptr ? Term() : start->term;
}

Agreement LogHistory::Compare(const LogHistory& other, LogIndex index) const {
  if (Covering(index) == nullptr || other.Covering(index) == nullptr) return Agreement::kUnknown;
  const bool differs = ContradictsUpTo(other, index) || other.ContradictsUpTo(*this, index);
  return differs ? Agreement::kDifferent : Agreement::kSame;
}

bool LogHistory::ShowsRivalLeaders(const LogHistory& other) const {
  return std::ranges::any_of(terms_, [&](const TermStart& own) {
    const auto theirs = std::ranges::find(other.terms_, own.term, &TermStart::term);
    if (theirs == other.terms_.end()) return false;
    return own.HasOtherSecondEntry(*theirs) ||
           Compare(other, std::min(own.index, theirs->index)) == Agreement::kDifferent;
  });
}

bool LogHistory::Precedes(const LogHistory& other) const {
  std::vector<TermStart> starts;
  std::ranges::merge(terms_, other.terms_, std::back_inserter(starts), {}, &TermStart::index,
                     &TermStart::index);
  for (const TermStart& start : starts) {
    const TermStart* const own = Covering(start.index);
    const TermStart* const theirs = other.Covering(start.index);
    if (own == nullptr || theirs == nullptr) continue;
    if (own->term != theirs->term) return own->term < theirs->term;
    if (own->HasOtherSecondEntry(*theirs)) return own->checksum < theirs->checksum;
  }
  return false;
}

bool LogHistory::IsSorted() const {
  const auto is_out_of_order = [](const TermStart& a, const TermStart& b) {
    return a.index >= b.index;
  };
  return std::ranges::adjacent_find(terms_, is_out_of_order) == terms_.end();
}

const LogHistory::TermStart* LogHistory::Covering(LogIndex index) const {
  const auto later = std::ranges::upper_bound(terms_, index, {}, &TermStart::index);
  return later == terms_.begin() ? nullptr : &*std::prev(later);
}

// The first term of either history may have begun before its index, so only the terms must agree.
bool LogHistory::ContradictsUpTo(const LogHistory& other, LogIndex index) const {
  return std::ranges::any_of(terms_, [&](const TermStart& own) {
    const TermStart* const theirs = own.index <= index ? other.Covering(own.index) : nullptr;
    if (theirs == nullptr) return false;
    return own.term != theirs->term || (own.index < index && own.HasOtherSecondEntry(*theirs));
  });
}

Agreement CommittedLog::Compare(const CommittedLog& other) const {
  return history.Compare(other.history, std::min(commit, other.commit));
}

}  // namespace flotilla::node
