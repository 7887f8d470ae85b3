#include "tests/storage/log_model.h"

#include <algorithm>
#include <sstream>
#include <variant>

#include "base/check.h"
#include "storage/wal/log_entry_reader.h"

namespace flotilla::storage {

namespace {

void ApplyRecord(ModelGroup& group, const AppendRecord& record) {
  if (record.hard_state.has_value()) group.hard_state = *record.hard_state;
  if (record.entries.empty()) return;
  const uint64_t keep = record.entries.front().index - group.snapshot.index.next();
  FLOTILLA_CHECK_LE(keep, group.entries.size());
  group.entries.resize(keep);
  group.entries.insert(group.entries.end(), record.entries.begin(), record.entries.end());
}

void ApplyRecord(ModelGroup& group, const CompactRecord& record) {
  const uint64_t drop = record.meta.index - group.snapshot.index;
  FLOTILLA_CHECK_LE(drop, group.entries.size());
  group.entries.erase(group.entries.begin(), group.entries.begin() + static_cast<ptrdiff_t>(drop));
  group.snapshot = record.meta;
  group.engine_note = record.engine_note;
}

void ApplyRecord(ModelGroup& group, const SnapshotRecord& record) {
  group.replica = record.replica;
  group.generation = record.generation;
  group.hard_state = record.hard_state;
  group.snapshot = record.meta;
  group.engine_note = record.engine_note;
  group.entries.clear();
  group.suspect = false;
  group.copy_history = record.copy_history;
}

void ApplyRecord(ModelGroup& group, const GenerationRecord& record) {
  ApplyRecord(group, CompactRecord{record.meta, record.engine_note});
  group.generation = record.generation;
  group.copy_history = record.copy_history;
}

void ApplyRecord(ModelGroup& group, const CopyHistoryRecord& record) {
  group.copy_history = record.copy_history;
}

void ApplyRecord(ModelGroup& group, const TombstoneRecord& record) {
  group = {.lowest_allowed = std::max(group.lowest_allowed, record.lowest_allowed)};
}

void ApplyRecord(ModelGroup& group, const SuspectRecord& /*record*/) {
  group.entries.clear();
  group.suspect = true;
}

// The model loses no entries.
void ApplyRecord(ModelGroup& /*group*/, const RestoreRecord& /*record*/) {}

void DescribeGroup(std::ostream& os, ShardId id, ReplicaId replica, Generation generation,
                   const raft::HardState& hard_state, const raft::SnapshotMeta& snapshot,
                   const std::string& note, const std::vector<raft::Entry>& entries) {
  os << "group " << id << " replica " << replica << " generation " << generation << " term "
     << hard_state.term << " vote " << hard_state.vote << " commit " << hard_state.commit
     << " snapshot " << snapshot.index << "@" << snapshot.term << " of "
     << snapshot.configuration.voters.size() << " note '" << note << "' entries";
  for (const raft::Entry& entry : entries) os << " " << entry.index << "@" << entry.term;
  os << "\n";
}

void DescribeTombstone(std::ostream& os, ShardId id, ReplicaId lowest_allowed) {
  os << "tombstone " << id << " below " << lowest_allowed << "\n";
}

std::string WhatIsWrongWithEntries(const RecoveredGroup& found, const ModelGroup& group,
                                   RecoveredLog& log, Disk& disk, const std::string& dir) {
  auto lost = found.lost.begin();
  for (size_t i = 0; i < group.entries.size(); ++i) {
    const raft::Entry& entry = group.entries[i];
    const std::string name = "entry " + ToString(entry.index);
    const bool is_command = entry.kind == raft::EntryKind::kCommand;
    raft::Entry outlined = entry;
    if (is_command) outlined.payload = nullptr;
    if (found.entries[i] != outlined) return name + " differs";
    auto runs = PlanReads(log.groups.at(found.group), log.segments, dir, entry.index, entry.index,
                          1, log.last_lsn);
    if (lost != found.lost.end() && lost->first <= entry.index) {
      if (!is_command || !absl::IsDataLoss(runs.status())) return name + " should not be lost";
      if (entry.index == lost->last) {
        ++lost;
      } else if (group.entries.at(i + 1).term != entry.term) {
        return "the lost range with " + name + " spans terms";
      }
      continue;
    }
    if (!runs.ok()) return name + ": " + runs.status().ToString();
    const auto read = ReadRuns(disk, found.group, *runs);
    if (!read.ok() || read->front() != entry) return name + " is not read back";
  }
  return lost == found.lost.end() ? "" : "a lost range is outside of the log";
}

}  // namespace

std::string LogModel::WhatIsWrong(RecoveredLog& log, Disk& disk, const std::string& dir) const {
  LogModel expected = *this;
  for (const RecoveredGroup& found : log.recovery.groups) {
    if (!found.suspect) continue;
    ModelGroup& group = expected.groups_[found.group];
    // An earlier tombstone is part of the state, which a suspect replica may have lost altogether.
    const GroupState& state = log.groups.at(found.group).state();
    const bool knows_nothing = state.generation.is_none() && state.lowest_allowed.is_none();
    group = {.replica = group.replica,
             .lowest_allowed = knows_nothing ? ReplicaId() : group.lowest_allowed,
             .generation = found.generation,
             .hard_state = found.hard_state,
             .snapshot = found.snapshot,
             .engine_note = found.engine_note,
             .suspect = true,
             .copy_history = found.copy_history};
  }
  if (expected.Describe() != storage::Describe(log.recovery)) {
    return "found\n" + storage::Describe(log.recovery) + "instead of\n" + Describe();
  }
  for (const RecoveredGroup& found : log.recovery.groups) {
    const std::string wrong =
        WhatIsWrongWithEntries(found, expected.groups_.at(found.group), log, disk, dir);
    if (!wrong.empty()) return "group " + ToString(found.group) + ": " + wrong;
  }
  return "";
}

int LogModel::NewSuspects(const Recovery& recovery) const {
  return static_cast<int>(std::ranges::count_if(recovery.groups, [this](const auto& found) {
    return found.suspect && !groups_.at(found.group).suspect;
  }));
}

void LogModel::Apply(ShardId group, const LogRecord& record) {
  std::visit([&](const auto& r) { ApplyRecord(groups_[group], r); }, record);
}

std::string LogModel::Describe() const {
  std::ostringstream os;
  for (const auto& [id, group] : groups_) {
    if (group.replica.is_none()) continue;
    if (group.suspect) os << "SUSPECT ";
    DescribeGroup(os, id, group.replica, group.generation, group.hard_state, group.snapshot,
                  group.engine_note + group.copy_history, group.entries);
  }
  for (const auto& [id, group] : groups_) {
    if (!group.lowest_allowed.is_none()) DescribeTombstone(os, id, group.lowest_allowed);
  }
  return os.str();
}

std::string Describe(const Recovery& recovery) {
  std::ostringstream os;
  for (const RecoveredGroup& group : recovery.groups) {
    if (group.suspect) os << "SUSPECT ";
    DescribeGroup(os, group.group, group.replica, group.generation, group.hard_state,
                  group.snapshot, group.engine_note + group.copy_history, group.entries);
  }
  for (const RecoveredTombstone& tombstone : recovery.tombstones) {
    DescribeTombstone(os, tombstone.group, tombstone.lowest_allowed);
  }
  return os.str();
}

size_t RecordHistory::Add(ShardId group, LogRecord record, bool must_survive_once_acked) {
  records_.push_back({group, std::move(record), must_survive_once_acked});
  return records_.size() - 1;
}

void RecordHistory::Acknowledge(size_t number) {
  if (records_[number].must_survive_once_acked) acked_ = std::max(acked_, number + 1);
}

std::optional<size_t> RecordHistory::FindPrefix(const Recovery& recovery) const {
  const std::string found = storage::Describe(recovery);
  LogModel model = After(acked_);
  for (size_t size = acked_;; ++size) {
    if (model.Describe() == found) return size;
    if (size == records_.size()) return std::nullopt;
    model.Apply(records_[size].group, records_[size].record);
  }
}

void RecordHistory::CutTo(size_t size) {
  records_.resize(size);
  acked_ = size;
}

LogModel RecordHistory::After(size_t size) const {
  LogModel model;
  for (size_t i = 0; i < size; ++i) model.Apply(records_[i].group, records_[i].record);
  return model;
}

}  // namespace flotilla::storage
