#include "tests/simulation/cluster/world/log_audit.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <memory>

#include "base/coding.h"

namespace flotilla::simulation {

namespace {

size_t HashOfPayload(const storage::EntryFrame& frame) {
  return std::hash<std::string_view>()(frame.payload);
}

}  // namespace

void LogAudit::OnWrite(uint64_t offset, std::string_view bytes) {
  if (bytes.size() < storage::kLogBlockBytes) return;
  if (offset == 0) {
    const auto header = storage::DecodeSegmentHeader(bytes.substr(0, storage::kLogBlockBytes));
    if (header.ok()) segments_[header->salt] = header->number;
    return;
  }
  const auto segment = segments_.find(storage::ClaimedSalt(bytes));
  if (segment == segments_.end()) return;
  // The copy of a segment's header is no batch.
  const absl::StatusOr<storage::BatchView> batch = storage::DecodeBatch(bytes);
  if (batch.ok()) OnBatch(*batch, bytes, segment->second);
}

void LogAudit::OnBatch(const storage::BatchView& batch, std::string_view bytes,
                       storage::SegmentNumber segment) {
  Decoder in(batch.items);
  bool is_rare = false;
  for (uint32_t i = 0; i < batch.header.item_count; ++i) {
    const absl::StatusOr<storage::Item> item = storage::DecodeItem(bytes, in);
    if (!item.ok()) return record_.Fail("log audit: " + item.status().ToString());
    for (const storage::IndexLine& line : item->index_record) {
      if (const std::string wrong = WhatIsWrong(line, groups_[line.group]); !wrong.empty())
        return Fail(line.group, "the index record does not name " + wrong);
    }
    has_summaries_ |= item->header.kind == storage::ItemKind::kSummary;
    if (item->header.kind == storage::ItemKind::kIndexRecord ||
        item->header.kind == storage::ItemKind::kSummary)
      continue;
    Group& group = groups_[item->header.group];
    if (const std::string changed = WhatChanges(*item, group); !changed.empty()) {
      return Fail(item->header.group, "its " + std::string(ItemKindName(item->header.kind)) +
                                          " item changes " + changed);
    }
    if (item->header.kind == storage::ItemKind::kRewrite && !group.entries.empty()) {
      record_.Mark("check.rewritten_entries");
    }
    if (item->header.kind == storage::ItemKind::kRestatement) continue;
    const bool is_plain = MayBePlain(*item, group);
    Apply(*item, segment, group);
    if (!is_plain) group.last_not_plain = item->header.sequence;
    is_rare |= !is_plain;
    group.sequence = item->header.sequence;
  }
  if (has_summaries_ && batch.header.kind == storage::BatchKind::kItems) {
    if (const std::string wrong = trials_.OnBatch(batch, bytes, is_rare); !wrong.empty())
      return record_.Fail("log audit: node " + std::to_string(node_) + ": " + wrong);
  }
  const storage::SegmentNumber first = batch.header.first_segment;
  for (const auto& [id, group] : groups_) {
    if (group.state.has_value() && group.state_segment < first) {
      Fail(id, "the segment with its state is given up");
    }
    // Restored entries lie in later segments than their successors.
    for (const WrittenEntry& entry : group.entries) {
      if (entry.segment < first) {
        return Fail(id, "the segment with entry " + ToString(entry.index) + " is given up");
      }
      if (!entry.is_restored) break;
    }
  }
}

std::string LogAudit::WhatIsWrong(const storage::IndexLine& line, const Group& group) {
  if (line.sequence != group.sequence.value_or(line.sequence)) return "its newest item";
  if (!line.tail.has_value()) return "";
  if (line.sequence - line.tail->items < group.last_not_plain) return "its plain items";
  if (line.tail->last_index != group.last_index.value_or(line.tail->last_index))
    return "its last index";
  return "";
}

bool LogAudit::MayBePlain(const storage::Item& item, const Group& group) {
  if (item.header.kind == storage::ItemKind::kRestore) return true;
  if (item.header.kind != storage::ItemKind::kAppend) return false;
  if (item.hard_state.has_value()) {
    const raft::HardState& now = *item.hard_state;
    const raft::HardState old =
        group.hard_state.value_or(group.state.has_value() ? group.state->hard_state : now);
    if (now.term != old.term || now.vote != old.vote) return false;
  }
  const bool knows_last = !group.entries.empty() && group.entries.back().index == group.last_index;
  return std::ranges::all_of(item.entries, [&](const storage::EntryFrame& frame) {
    return frame.kind == raft::EntryKind::kCommand &&
           frame.index > group.last_index.value_or(LogIndex()) &&
           (!knows_last || frame.term == group.entries.back().term);
  });
}

std::string LogAudit::WhatChangesInEntries(const storage::Item& item, const Group& group) {
  const bool restores = item.header.kind == storage::ItemKind::kRestore;
  const bool restates = item.header.kind == storage::ItemKind::kRestatement;
  for (const WrittenEntry& entry : group.entries) {
    const auto name = [&entry] { return "entry " + ToString(entry.index); };
    if (!restores && entry.index <= item.state->snapshot.index) return "the first index";
    if (item.outline.has_value()) {
      const auto& terms = item.outline->terms;
      const auto next =
          std::ranges::upper_bound(terms, entry.index, {}, &storage::TermStart::first);
      if (next == terms.begin() || std::prev(next)->term != entry.term) return name();
    }
    if (restates && entry.kind == raft::EntryKind::kCommand) continue;
    const auto frame =
        std::ranges::lower_bound(item.entries, entry.index, {}, &storage::EntryFrame::index);
    if (frame == item.entries.end() || frame->index != entry.index) {
      if (restores) continue;
      return name();
    }
    if (frame->term != entry.term || frame->kind != entry.kind ||
        HashOfPayload(*frame) != entry.payload_hash) {
      return name();
    }
  }
  return "";
}

std::string LogAudit::WhatChanges(const storage::Item& item, const Group& group) {
  const bool compacts = item.header.kind == storage::ItemKind::kCompact;
  const bool restates = item.header.kind == storage::ItemKind::kRestatement;
  if (item.header.kind == storage::ItemKind::kRestore) return WhatChangesInEntries(item, group);
  if (!compacts && !restates && item.header.kind != storage::ItemKind::kRewrite) return "";
  if (restates && item.header.sequence != group.sequence.value_or(item.header.sequence))
    return "the sequence";
  const storage::GroupState& written = *item.state;
  storage::GroupState expected = group.state.value_or(written);
  expected.hard_state = group.hard_state.value_or(expected.hard_state);
  if (compacts) {
    // A new copy history comes as a compaction that drops nothing.
    if (written.snapshot == expected.snapshot || written.generation != expected.generation)
      expected.copy_history = written.copy_history;
    expected.generation = written.generation;
    expected.snapshot = written.snapshot;
    expected.engine_note = written.engine_note;
  }
  if (written != expected) return "the state";
  if (compacts) return "";
  const LogIndex last = item.outline.has_value() ? item.outline->last_index
                                                 : written.snapshot.index + item.entries.size();
  if (last != group.last_index.value_or(last)) return "the last index";
  return WhatChangesInEntries(item, group);
}

void LogAudit::Apply(const storage::Item& item, storage::SegmentNumber segment, Group& group) {
  if (storage::ReplacesEverything(item.header.kind)) group = {};
  if (item.header.kind == storage::ItemKind::kTombstone) {
    group = {.state = storage::GroupState{.lowest_allowed = item.lowest_allowed},
             .state_segment = segment};
  }
  if (item.state.has_value()) {
    const LogIndex snapshot = item.state->snapshot.index;
    group.state = item.state;
    group.state_segment = segment;
    if (item.header.kind != storage::ItemKind::kCompact) group.last_index = snapshot;
    while (!group.entries.empty() && group.entries.front().index <= snapshot) {
      group.entries.pop_front();
    }
  }
  if (item.hard_state.has_value()) group.hard_state = item.hard_state;
  for (const storage::EntryFrame& frame : item.entries) {
    if (item.header.kind == storage::ItemKind::kRestore) {
      auto at = std::ranges::lower_bound(group.entries, frame.index, {}, &WrittenEntry::index);
      if (at == group.entries.end() || at->index != frame.index) at = group.entries.emplace(at);
      *at = {frame.index, frame.term, frame.kind, HashOfPayload(frame), segment, true};
      continue;
    }
    while (!group.entries.empty() && group.entries.back().index >= frame.index) {
      group.entries.pop_back();
    }
    group.entries.push_back({frame.index, frame.term, frame.kind, HashOfPayload(frame), segment});
    group.last_index = frame.index;
  }
  if (item.outline.has_value()) group.last_index = item.outline->last_index;
}

void LogAudit::Fail(ShardId group, const std::string& what) {
  record_.Fail("log audit: node " + std::to_string(node_) + ", group " + ToString(group) + ": " +
               what);
}

void AuditLogs(ClusterRun& run) {
  for (NodeIndex node = 0; node < run.options.machines(); ++node) {
    SimMachine& machine = run.host->machine(node);
    machine.disk().WatchWrites(
        [&run, &machine, node, life = uint64_t{0}, audit = std::shared_ptr<LogAudit>()](
            const std::string& path, uint64_t offset, std::string_view bytes) mutable {
          // The run is being destroyed once it has no host.
          if (run.host == nullptr || !path.starts_with("/data/log/")) return;
          if (audit == nullptr || life != machine.life()) {
            audit = std::make_shared<LogAudit>(node, run.record);
            life = machine.life();
          }
          audit->OnWrite(offset, bytes);
        });
  }
}

}  // namespace flotilla::simulation
