#include "tests/simulation/cluster/world/log_audit.h"

#include <functional>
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
  for (uint32_t i = 0; i < batch.header.item_count; ++i) {
    const absl::StatusOr<storage::Item> item = storage::DecodeItem(bytes, in);
    if (!item.ok()) return record_.Fail("log audit: " + item.status().ToString());
    for (const storage::IndexLine& line : item->index_record) {
      if (line.sequence != groups_[line.group].sequence.value_or(line.sequence))
        return Fail(line.group, "the index record does not name its newest item");
    }
    if (item->header.kind == storage::ItemKind::kIndexRecord) continue;
    Group& group = groups_[item->header.group];
    if (const std::string changed = WhatChanges(*item, group); !changed.empty()) {
      return Fail(item->header.group, "its " + std::string(ItemKindName(item->header.kind)) +
                                          " item changes " + changed);
    }
    if (item->header.kind == storage::ItemKind::kRewrite && !group.entries.empty()) {
      record_.Mark("check.rewritten_entries");
    }
    Apply(*item, segment, group);
    group.sequence = item->header.sequence;
  }
  const storage::SegmentNumber first = batch.header.first_segment;
  for (const auto& [id, group] : groups_) {
    if (group.state.has_value() && group.state_segment < first) {
      Fail(id, "the segment with its state is given up");
    } else if (!group.entries.empty() && group.entries.front().segment < first) {
      Fail(id, "the segment with entry " + ToString(group.entries.front().index) + " is given up");
    }
  }
}

std::string LogAudit::WhatChanges(const storage::Item& item, const Group& group) {
  const bool compacts = item.header.kind == storage::ItemKind::kCompact;
  if (!compacts && item.header.kind != storage::ItemKind::kRewrite) return "";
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
  const LogIndex last = written.snapshot.index + item.entries.size();
  if (last != group.last_index.value_or(last)) return "the last index";
  for (const WrittenEntry& entry : group.entries) {
    if (entry.index <= written.snapshot.index) return "the first index";
    const storage::EntryFrame& frame = item.entries[entry.index - written.snapshot.index.next()];
    if (frame.index != entry.index || frame.term != entry.term || frame.kind != entry.kind ||
        HashOfPayload(frame) != entry.payload_hash) {
      return "entry " + ToString(entry.index);
    }
  }
  return "";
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
    while (!group.entries.empty() && group.entries.back().index >= frame.index) {
      group.entries.pop_back();
    }
    group.entries.push_back({frame.index, frame.term, frame.kind, HashOfPayload(frame), segment});
    group.last_index = frame.index;
  }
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
