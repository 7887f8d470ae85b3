#include "storage/wal/log_records.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "storage/wal/log_items.h"

namespace flotilla::storage {

namespace {

enum class Plain : bool { kNo, kYes };

// An item in the making; done when it goes out of scope.
class ItemInBatch {
 public:
  ItemInBatch(ItemKind kind, ShardId id, LogGroup& group, BatchQueue& queue,
              Plain plain = Plain::kNo, bool has_outline = false)
      : kind_(kind),
        id_(id),
        is_first_(group.sequence() == 0),
        queue_(queue),
        batch_(queue.Open()) {
    began_ =
        BeginItem({.kind = kind,
                   .group = id,
                   .sequence = group.NextSequence(),
                   .replica = group.state().replica,
                   .has_copy_history = HasGroupState(kind) && !group.state().copy_history.empty(),
                   .has_outline = has_outline},
                  batch_.bytes);
    if (plain == Plain::kNo) group.EndPlainItems();
    if (DiscardsEntries(kind)) group.set_discarded_at(group.sequence());
  }
  ~ItemInBatch() {
    EndItem(began_, batch_.bytes);
    queue_.CountRecord(id_, IsLifecycle(kind_), is_first_);
  }
  ItemInBatch(const ItemInBatch&) = delete;
  ItemInBatch& operator=(const ItemInBatch&) = delete;

  Lsn lsn() const { return batch_.lsn; }
  std::string& bytes() { return batch_.bytes; }

 private:
  const ItemKind kind_;
  const ShardId id_;
  const bool is_first_;
  BatchQueue& queue_;
  PendingBatch& batch_;
  size_t began_ = 0;
};

EntryLocation PutEntry(ShardId id, const raft::Entry& entry, ItemInBatch& item) {
  const auto offset = static_cast<uint32_t>(item.bytes().size());
  const uint32_t bytes = PutEntryFrame(id, entry, item.bytes());
  return {.lsn = item.lsn(), .offset = offset, .bytes = bytes};
}

// The state of the group is `state` from now on, written as a whole.
void PutState(ItemKind kind, ShardId id, GroupState state, LogGroup& group, BatchQueue& queue) {
  // First the state, for the item's header names the new replica.
  group.SetState(std::move(state), queue.Open().lsn);
  ItemInBatch item(kind, id, group, queue);
  PutGroupState(group.state(), item.bytes());
}

void CheckRunning(const LogGroup& group) {
  FLOTILLA_CHECK_MSG(group.alive(), "no replica of the group was created");
  FLOTILLA_CHECK_MSG(!group.suspect(), "a suspect replica may not go on");
}

Plain IsPlain(const AppendRecord& record, const LogGroup& group) {
  const raft::HardState& old = group.state().hard_state;
  const raft::HardState now = record.hard_state.value_or(old);
  if (now.term != old.term || now.vote != old.vote) return Plain::kNo;
  if (record.entries.empty()) return Plain::kYes;
  if (record.entries.front().index <= group.last_index()) return Plain::kNo;
  for (const raft::Entry& entry : record.entries) {
    if (entry.kind != raft::EntryKind::kCommand) return Plain::kNo;
    if (entry.term != group.last_term()) return Plain::kNo;
  }
  return Plain::kYes;
}

IndexLine LineOf(ShardId id, const LogGroup& group, bool with_tail) {
  IndexLine line = {.group = id,
                    .sequence = group.sequence(),
                    .replica = group.state().replica,
                    .lowest_allowed = group.state().lowest_allowed};
  if (with_tail) {
    line.tail = PlainTail{.items = group.plain_items(),
                          .last_index = group.last_index(),
                          .commit = group.state().hard_state.commit};
  }
  return line;
}

}  // namespace

void WriteAppend(ShardId id, const AppendRecord& record, LogGroup& group, BatchQueue& queue) {
  CheckRunning(group);
  LogIndex next = group.last_index().next();
  if (!record.entries.empty()) {
    FLOTILLA_CHECK_GT(record.entries.front().index, group.state().snapshot.index);
    FLOTILLA_CHECK_LE(record.entries.front().index, next);
    next = record.entries.front().index;
  }
  FLOTILLA_CHECK(record.must_sync || record.entries.empty());
  for (const raft::Entry& entry : record.entries) {
    FLOTILLA_CHECK_EQ(entry.index, next);
    ++next;
  }
  ItemInBatch item(ItemKind::kAppend, id, group, queue, IsPlain(record, group));
  if (record.hard_state.has_value()) group.SetHardState(*record.hard_state);
  PutHardState(record.hard_state, item.bytes());
  PutVarint(item.bytes(), record.entries.size());
  for (const raft::Entry& entry : record.entries) group.Put(entry, PutEntry(id, entry, item));
}

void WriteCompact(ShardId id, CompactRecord record, LogGroup& group, BatchQueue& queue) {
  CheckRunning(group);
  FLOTILLA_CHECK_GE(record.meta.index, group.state().snapshot.index);
  FLOTILLA_CHECK_LE(record.meta.index, group.last_index());
  GroupState state = group.state();
  state.snapshot = std::move(record.meta);
  state.engine_note = std::move(record.engine_note);
  group.DropThrough(state.snapshot.index);
  PutState(ItemKind::kCompact, id, std::move(state), group, queue);
}

void WriteGeneration(ShardId id, GenerationRecord record, LogGroup& group, BatchQueue& queue) {
  GroupState state = group.state();
  state.generation = record.generation;
  state.copy_history = std::move(record.copy_history);
  group.SetState(std::move(state), group.state_lsn());
  WriteCompact(id, {std::move(record.meta), std::move(record.engine_note)}, group, queue);
}

void WriteSnapshot(ShardId id, SnapshotRecord record, LogGroup& group, BatchQueue& queue) {
  const bool created = record.replica != group.state().replica;
  FLOTILLA_CHECK(!record.replica.is_none());
  FLOTILLA_CHECK_GE(record.replica, group.state().lowest_allowed);
  if (!created) CheckRunning(group);
  GroupState state{.replica = record.replica,
                   .lowest_allowed = group.state().lowest_allowed,
                   .generation = record.generation,
                   .hard_state = record.hard_state,
                   .snapshot = std::move(record.meta),
                   .engine_note = std::move(record.engine_note),
                   .copy_history = std::move(record.copy_history)};
  group.DropAll(state.snapshot.index.next());
  group.SetSuspect(false);
  PutState(created ? ItemKind::kReplicaCreated : ItemKind::kSnapshot, id, std::move(state), group,
           queue);
}

// A compaction that drops nothing carries the new state.
void WriteCopyHistory(ShardId id, CopyHistoryRecord record, LogGroup& group, BatchQueue& queue) {
  CheckRunning(group);
  GroupState state = group.state();
  state.copy_history = std::move(record.copy_history);
  PutState(ItemKind::kCompact, id, std::move(state), group, queue);
}

void WriteSuspect(ShardId id, LogGroup& group, BatchQueue& queue) {
  CheckRunning(group);
  group.DropAll(group.state().snapshot.index.next());
  group.SetSuspect(true);
  PutState(ItemKind::kSuspect, id, group.state(), group, queue);
}

void WriteTombstone(ShardId id, const TombstoneRecord& record, LogGroup& group, BatchQueue& queue) {
  const ReplicaId lowest = std::max(record.lowest_allowed, group.state().lowest_allowed);
  FLOTILLA_CHECK_MSG(!group.alive() || group.state().replica < lowest,
                     "a replica would go with its predecessor");
  ItemInBatch item(ItemKind::kTombstone, id, group, queue);
  PutVarint(item.bytes(), lowest.value());
  group.Bury(lowest, item.lsn());
}

void WriteRestore(ShardId id, const std::vector<raft::Entry>& entries, LogGroup& group,
                  BatchQueue& queue) {
  ItemInBatch item(ItemKind::kRestore, id, group, queue, Plain::kYes);
  PutVarint(item.bytes(), entries.size());
  for (const raft::Entry& entry : entries) group.Move(entry.index, PutEntry(id, entry, item));
  group.FindOldestEntry();
}

void WriteRewrite(ShardId id, const std::vector<raft::Entry>& entries, LogGroup& group,
                  BatchQueue& queue) {
  if (!group.alive()) {
    return WriteTombstone(id, {.lowest_allowed = group.state().lowest_allowed}, group, queue);
  }
  if (group.suspect()) return PutState(ItemKind::kSuspect, id, group.state(), group, queue);
  const bool has_lost = !group.lost().empty();
  uint64_t all = entries.size();
  for (const IndexRange& range : group.lost()) all += range.last.next() - range.first;
  FLOTILLA_CHECK_EQ(all, group.last_index().next() - group.first_index());
  group.MoveState(queue.Open().lsn);
  ItemInBatch item(ItemKind::kRewrite, id, group, queue, Plain::kNo, has_lost);
  PutGroupState(group.state(), item.bytes());
  if (has_lost) PutOutline(group.Outline(), item.bytes());
  PutVarint(item.bytes(), entries.size());
  for (const raft::Entry& entry : entries) group.Move(entry.index, PutEntry(id, entry, item));
  group.FindOldestEntry();
}

void WriteIndexRecord(const std::map<ShardId, LogGroup>& groups, bool with_tails,
                      BatchQueue& queue) {
  std::string& batch = queue.Open().bytes;
  const size_t began =
      BeginItem({.kind = ItemKind::kIndexRecord, .has_outline = with_tails}, batch);
  PutVarint(batch, groups.size());
  for (const auto& [id, group] : groups) PutIndexLine(LineOf(id, group, with_tails), batch);
  EndItem(began, batch);
  queue.CountOtherItem();
}

// The group's state and entries keep their older locations, so that both copies stay.
void WriteRestatement(ShardId id, const LogGroup& group, BatchQueue& queue) {
  std::string& batch = queue.back().bytes;
  const size_t began = BeginItem({.kind = ItemKind::kRestatement,
                                  .group = id,
                                  .sequence = group.sequence(),
                                  .replica = group.state().replica,
                                  .has_copy_history = !group.state().copy_history.empty(),
                                  .has_outline = true},
                                 batch);
  PutGroupState(group.state(), batch);
  PutOutline(group.Outline(), batch);
  PutVarint(batch, group.non_commands().size());
  for (const raft::Entry& entry : group.non_commands()) PutEntryFrame(id, entry, batch);
  EndItem(began, batch);
  queue.CountOtherItem();
}

void WriteSummary(std::vector<ShardId>& previous, std::map<ShardId, LogGroup>& groups,
                  BatchQueue& queue) {
  std::ranges::sort(previous);
  previous.erase(std::unique(previous.begin(), previous.end()), previous.end());
  size_t plain = 0;
  for (const ShardId id : previous) {
    if (LogGroup& group = groups.at(id); group.TakeNeedsRestatement()) {
      WriteRestatement(id, group, queue);
    } else {
      previous[plain++] = id;
    }
  }
  previous.resize(plain);
  std::string& batch = queue.back().bytes;
  const size_t began = BeginItem({.kind = ItemKind::kSummary, .has_outline = true}, batch);
  PutVarint(batch, previous.size());
  for (const ShardId id : previous) PutIndexLine(LineOf(id, groups.at(id), true), batch);
  EndItem(began, batch);
  queue.CountOtherItem();
}

}  // namespace flotilla::storage
