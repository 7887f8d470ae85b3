#include "storage/wal/log_replay.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "base/status_macros.h"

namespace flotilla::storage {

namespace {

raft::Entry CommandWithoutPayload(LogIndex index, Term term) {
  return {.index = index, .term = term, .kind = raft::EntryKind::kCommand, .payload = nullptr};
}

}  // namespace

RecoveredGroup ToRecovered(ShardId id, const LogGroup& group) {
  const GroupState& state = group.state();
  return {.group = id,
          .replica = state.replica,
          .generation = state.generation,
          .hard_state = state.hard_state,
          .snapshot = state.snapshot,
          .engine_note = state.engine_note,
          .entries = {},
          .suspect = group.suspect(),
          .copy_history = state.copy_history,
          .lost = group.lost()};
}

RecoveredGroup ToRecoveredWithEntries(ShardId id, const LogGroup& group) {
  RecoveredGroup recovered = ToRecovered(id, group);
  recovered.entries.reserve(group.last_index().next() - group.first_index());
  for (LogIndex index = group.first_index(); index <= group.last_index(); ++index) {
    recovered.entries.push_back(CommandWithoutPayload(index, group.TermAt(index)));
  }
  for (const raft::Entry& entry : group.non_commands()) {
    recovered.entries[entry.index - group.first_index()] = entry;
  }
  return recovered;
}

absl::Status LogReplay::ApplyBatch(const BatchView& batch, std::string_view batch_bytes) {
  const BatchHeader& header = batch.header;
  // The oldest batch says where the count stands, unless it is the very first of the stream.
  if (first_batch_ && !lost_anything_) lifecycle_items_ = header.lifecycle_items;
  first_batch_ = false;
  groups_said_ = std::max(groups_said_, header.groups);
  if (header.lifecycle_items != lifecycle_items_) {
    all_heard_of_ = absl::DataLossError(
        "acknowledged records before batch " + ToString(header.lsn) +
        " are lost, and replicas were created or removed by them: which ones cannot be told");
    lifecycle_items_ = header.lifecycle_items;
  }
  Decoder in(batch.items);
  for (uint32_t i = 0; i < header.item_count; ++i) {
    FLOTILLA_ASSIGN_OR_RETURN(const Item item, DecodeItem(batch_bytes, in));
    if (item.header.kind == ItemKind::kRestatement) {
      Restate(item, header.lsn, groups_[item.header.group]);
    } else if (IsRecord(item.header.kind)) {
      Group& group = groups_[item.header.group];
      CheckSequence(item.header, group);
      Apply(item, header.lsn, group);
      if (IsLifecycle(item.header.kind)) ++lifecycle_items_;
    } else {
      ApplyLines(item, header.lsn);
    }
  }
  return in.Finish("batch " + ToString(header.lsn));
}

void LogReplay::NoteLoss(Lsn first, Lsn last) {
  lost_anything_ = true;
  losses_.push_back({.first = first, .last = last, .all_heard_of_before = all_heard_of_});
}

void LogReplay::ApplyLines(const Item& item, Lsn lsn) {
  // Lines matter only after a loss. They may list a group whose only item comes later.
  if (!lost_anything_) return;
  for (const IndexLine& line : item.index_record) Compare(line, lsn);
  if (item.header.kind == ItemKind::kIndexRecord) {
    all_heard_of_ = absl::OkStatus();
  } else if (!losses_.empty() && losses_.back().first == lsn.prev()) {
    // This batch names every group of the only one that was lost here.
    all_heard_of_ = losses_.back().all_heard_of_before;
    losses_.pop_back();
  }
}

void LogReplay::Compare(const IndexLine& line, Lsn lsn) {
  Group& group = groups_[line.group];
  LogGroup& log = group.log;
  group.last_item = lsn;
  if (log.sequence() != line.sequence) {
    OpenGap(group);
    log.set_sequence(line.sequence);
    // All records of the current replica are lost. The first new batch rewrites the group.
    if (line.replica != log.state().replica || line.replica.is_none()) {
      log.Bury(line.lowest_allowed, Lsn());
      log.SetReplica(line.replica);
      group.slots.clear();
      group.outlined = false;
    }
  }
  // A tombstone was lost, and an append has since named the replica that followed it.
  if (log.state().lowest_allowed < line.lowest_allowed) {
    GroupState state = log.state();
    state.lowest_allowed = line.lowest_allowed;
    log.SetState(std::move(state), log.state_lsn());
  }
  CloseGapIfPlain(line, group);
}

void LogReplay::CheckSequence(const ItemHeader& header, Group& group) const {
  // Where nothing was lost before, a group may begin anywhere: what came earlier was superseded and
  // its segments deleted.
  const bool may_begin = group.log.sequence() == 0 && !lost_anything_;
  if (!may_begin && header.sequence != group.log.sequence() + 1) OpenGap(group);
  group.log.set_sequence(header.sequence);
}

void LogReplay::OpenGap(Group& group) {
  if (group.gap.has_value()) return;
  const raft::SnapshotMeta& snapshot = group.log.state().snapshot;
  const bool empty = group.slots.empty();
  group.gap = Gap{.sequence = group.log.sequence(),
                  .last_index = empty ? snapshot.index : group.slots.back().entry.index,
                  .last_term = empty ? snapshot.term : group.slots.back().entry.term};
}

// If all items since the gap are plain, the entries that are missing are commands of one term.
void LogReplay::CloseGapIfPlain(const IndexLine& line, Group& group) {
  if (!group.gap.has_value() || !group.outlined || !line.tail.has_value()) return;
  const Gap gap = *group.gap;
  if (line.sequence - gap.sequence > line.tail->items) return;
  std::vector<Slot> later;  // descending
  for (; !group.slots.empty() && group.slots.back().entry.index > gap.last_index;
       group.slots.pop_back()) {
    later.push_back(std::move(group.slots.back()));
  }
  for (LogIndex index = gap.last_index.next(); index <= line.tail->last_index; ++index) {
    if (!later.empty() && later.back().entry.index == index) {
      group.slots.push_back(std::move(later.back()));
      later.pop_back();
    } else {
      group.slots.push_back({.entry = CommandWithoutPayload(index, gap.last_term)});
    }
  }
  raft::HardState hard_state = group.log.state().hard_state;
  hard_state.commit = line.tail->commit;
  group.log.SetHardState(hard_state);
  group.gap.reset();
}

void LogReplay::Apply(const Item& item, Lsn lsn, Group& group) {
  LogGroup& log = group.log;
  group.last_item = lsn;
  if (DiscardsEntries(item.header.kind)) log.set_discarded_at(item.header.sequence);
  if (ReplacesEverything(item.header.kind)) {
    // A suspect replica writes only kSuspect items, so any other kind comes from its successor.
    log.SetSuspect(item.header.kind == ItemKind::kSuspect);
    group.slots.clear();
    group.outlined = true;
    group.gap.reset();
  }
  if (item.header.kind == ItemKind::kTombstone) return log.Bury(item.lowest_allowed, lsn);
  if (item.state.has_value()) {
    log.SetState(*item.state, lsn);
    while (!group.slots.empty() && group.slots.front().entry.index <= item.state->snapshot.index) {
      group.slots.pop_front();
    }
  }
  log.SetReplica(item.header.replica);
  if (item.hard_state.has_value()) log.SetHardState(*item.hard_state);
  if (item.outline.has_value()) {
    FitToOutline(item, lsn, group);
  } else if (item.header.kind == ItemKind::kRestore) {
    RestoreEntries(item, lsn, group);
  } else {
    AppendEntries(item, lsn, group);
  }
}

void LogReplay::Restate(const Item& item, Lsn lsn, Group& group) {
  LogGroup& log = group.log;
  group.last_item = lsn;
  log.set_discarded_at(std::max(log.discarded_at(), item.outline->discarded_at));
  // An earlier recovery may have found the group suspect, which takes no sequence number.
  const bool is_known = group.outlined && !group.gap.has_value() &&
                        log.sequence() == item.header.sequence &&
                        log.suspect() == item.outline->suspect;
  if (is_known) return;
  log.set_sequence(item.header.sequence);
  log.SetState(*item.state, lsn);
  log.SetSuspect(item.outline->suspect);
  FitToOutline(item, lsn, group);
  group.outlined = true;
  group.gap.reset();
}

LogReplay::Slot LogReplay::SlotOf(const EntryFrame& frame, const Item& item, Lsn lsn) {
  const bool is_command = frame.kind == raft::EntryKind::kCommand;
  return {.entry = is_command ? CommandWithoutPayload(frame.index, frame.term) : ToEntry(frame),
          .location = {.lsn = lsn, .offset = frame.offset, .bytes = frame.bytes},
          .sequence = item.header.sequence};
}

void LogReplay::AppendEntries(const Item& item, Lsn lsn, Group& group) {
  if (item.entries.empty()) return;
  const LogIndex first = item.entries.front().index;
  while (!group.slots.empty() && group.slots.back().entry.index >= first) group.slots.pop_back();
  for (const EntryFrame& frame : item.entries) group.slots.push_back(SlotOf(frame, item, lsn));
}

// An entry has no slot yet if its restatement was released. A later one then confirms it.
void LogReplay::RestoreEntries(const Item& item, Lsn lsn, Group& group) {
  const auto index_of = [](const Slot& slot) { return slot.entry.index; };
  std::deque<Slot>& slots = group.slots;
  const auto old_size = static_cast<std::ptrdiff_t>(slots.size());
  for (const EntryFrame& frame : item.entries) {
    const auto old_end = slots.begin() + old_size;
    const auto slot = std::ranges::lower_bound(slots.begin(), old_end, frame.index, {}, index_of);
    if (slot != old_end && slot->entry.index == frame.index) {
      *slot = SlotOf(frame, item, lsn);
    } else {
      slots.push_back(SlotOf(frame, item, lsn));
    }
  }
  std::ranges::inplace_merge(slots, slots.begin() + old_size, {}, index_of);
}

// Gives the group exactly the entries of the item's outline. Each is an earlier frame that agrees
// with the outline, or else the item's own frame, or else a lost command.
void LogReplay::FitToOutline(const Item& item, Lsn lsn, Group& group) {
  const EntryOutline& outline = *item.outline;
  std::deque<Slot> earlier = std::exchange(group.slots, {});
  auto frame = item.entries.begin();
  auto start = outline.terms.begin();
  for (LogIndex index = item.state->snapshot.index.next(); index <= outline.last_index; ++index) {
    if (std::next(start) != outline.terms.end() && std::next(start)->first == index) ++start;
    Slot slot = {.entry = CommandWithoutPayload(index, start->term)};
    if (frame != item.entries.end() && frame->index == index) slot = SlotOf(*frame++, item, lsn);
    while (!earlier.empty() && earlier.front().entry.index < index) earlier.pop_front();
    if (!earlier.empty()) {
      Slot& old = earlier.front();
      const bool agrees = old.entry.index == index && old.entry.term == slot.entry.term &&
                          old.entry.kind == slot.entry.kind;
      if (agrees && old.sequence > outline.discarded_at) slot = std::move(old);
    }
    group.slots.push_back(std::move(slot));
  }
}

void LogReplay::Judge(Group& group) const {
  LogGroup& log = group.log;
  if (!log.alive() || log.suspect()) return;
  const bool nothing_heard_since_loss = !losses_.empty() && group.last_item <= losses_.back().last;
  // Either condition means data loss or a bug, and would otherwise lose data silently.
  const bool state_unknown = log.state_lsn().is_none();
  const LogIndex snapshot = log.state().snapshot.index;
  const bool entries_missing =
      !group.slots.empty() && (group.slots.front().entry.index != snapshot.next() ||
                               group.slots.back().entry.index != snapshot + group.slots.size());
  if (group.gap.has_value() || nothing_heard_since_loss || state_unknown || entries_missing) {
    log.SetSuspect(true);
  }
}

absl::Status LogReplay::Finish(Recovery* recovery) {
  FLOTILLA_RETURN_IF_ERROR(all_heard_of_);
  // An idle group may have just one item, rewritten when a segment was released.
  if (groups_.size() < groups_said_) {
    return absl::DataLossError("of " + std::to_string(groups_said_) + " groups only " +
                               std::to_string(groups_.size()) +
                               " are in what is left of the log: which others there were cannot "
                               "be told");
  }
  for (auto& [id, group] : groups_) {
    Judge(group);
    LogGroup& log = group.log;
    const GroupState& state = log.state();
    if (!state.lowest_allowed.is_none()) {
      recovery->tombstones.push_back({.group = id, .lowest_allowed = state.lowest_allowed});
    }
    if (!log.alive()) continue;
    log.DropAll(state.snapshot.index.next());
    if (log.suspect()) group.slots.clear();
    for (; !group.slots.empty(); group.slots.pop_front()) {
      log.Put(group.slots.front().entry, group.slots.front().location);
    }
    log.FindOldestEntry();
    recovery->groups.push_back(ToRecoveredWithEntries(id, log));
  }
  return absl::OkStatus();
}

std::map<ShardId, LogGroup> LogReplay::TakeGroups() {
  std::map<ShardId, LogGroup> groups;
  for (auto& [id, group] : groups_) groups.emplace_hint(groups.end(), id, std::move(group.log));
  groups_.clear();
  return groups;
}

}  // namespace flotilla::storage
