#include "tests/simulation/recording/recorded_slots.h"

#include <algorithm>

#include "tests/simulation/history/history_text.h"

namespace flotilla::simulation {

namespace {

bool IsRangeOperation(const Operation& op) {
  return op.kind == OpKind::kCount || op.kind == OpKind::kDeleteRange;
}

}  // namespace

absl::StatusOr<RecordedSlots> RecordedSlots::Of(const Recording& recording) {
  RecordedSlots slots(recording);
  for (size_t number = 0; number < recording.calls.size(); ++number) {
    const bool is_scan = IsScan(recording.calls[number]);
    absl::Status added = is_scan ? slots.AddScan(number) : slots.Add(number);
    if (!added.ok()) return added;
  }
  for (const ScanReport& scan : slots.scans_) {
    for (const ScanReport::Row& row : scan.rows()) {
      slots.slots_[std::string(TagOf(row.key))].keys.insert(row.key);
    }
  }
  for (auto& [tag, slot] : slots.slots_) slot.bound = slot.bound || slots.has_pages_;
  return slots;
}

absl::Status RecordedSlots::Add(size_t number) {
  const absl::StatusOr<History::Calls> parts = reader_.Read(number);
  if (!parts.ok()) return NoteRiddle(number, parts.status());
  for (const HistoryCall& part : *parts) Add(part);
  return absl::OkStatus();
}

void RecordedSlots::Add(const HistoryCall& part) {
  if (!part.counts.empty()) return counts_.push_back(part.recorded);
  Slot& slot = slots_[part.tag];
  if (recording_->calls[part.recorded].witness) return slot.witnesses.push_back(part.recorded);
  slot.calls.push_back(part.recorded);
  std::set<std::string> keys;
  for (const RowCondition& condition : part.conditions) keys.insert(condition.key);
  for (const auto* side : {&part.operations, &part.otherwise}) {
    for (const Operation& op : *side) {
      slot.bound = slot.bound || IsRangeOperation(op);
      if (!IsRangeOperation(op)) keys.insert(op.key);
    }
  }
  slot.bound = slot.bound || keys.size() > 1 || part.kind == CallKind::kTransaction;
  slot.keys.merge(keys);
}

absl::Status RecordedSlots::AddScan(size_t number) {
  if (recording_->calls[number].end != RecordedCall::End::kOk) return absl::OkStatus();
  absl::StatusOr<ScanReport> scan = ScanReport::Read(*recording_, reader_, number);
  if (!scan.ok()) return NoteRiddle(number, scan.status());
  has_pages_ = has_pages_ || scan->call().page;
  const std::string tag = scan->call().f == "read-all" ? DecodeText(scan->call().key) : "";
  scans_by_tag_[tag].push_back(scans_.size());
  scans_.push_back(*std::move(scan));
  return absl::OkStatus();
}

absl::Status RecordedSlots::NoteRiddle(size_t number, const absl::Status& error) {
  if (!absl::IsUnimplemented(error)) return error;
  const RecordedCall& call = recording_->calls[number];
  Riddle& riddle = riddles_[{call.workload, call.f}];
  riddle.reason = std::string(error.message());
  riddle.calls.push_back(number);
  if (call.key.empty()) {
    riddled_workloads_.insert(call.workload);
  } else {
    riddled_tags_.emplace(TagOf(DecodeText(call.key)));
  }
  return absl::OkStatus();
}

bool RecordedSlots::IsRiddled(const std::string& tag) const {
  const std::vector<size_t>& calls = slots_.at(tag).calls;
  return riddled_tags_.contains(tag) ||
         (!riddled_workloads_.empty() &&
          std::any_of(calls.begin(), calls.end(), [this](size_t call) {
            return riddled_workloads_.contains(recording_->calls[call].workload);
          }));
}

std::vector<const ScanReport*> RecordedSlots::ScansOf(const std::string& tag) const {
  std::vector<const ScanReport*> scans;
  for (const std::string& each : std::set<std::string>{"", tag}) {
    const auto of_tag = scans_by_tag_.find(each);
    if (of_tag == scans_by_tag_.end()) continue;
    for (const size_t place : of_tag->second) scans.push_back(&scans_[place]);
  }
  return scans;
}

History::Calls RecordedSlots::Read(const std::vector<size_t>& numbers,
                                   const std::string& tag) const {
  History::Calls calls;
  for (const size_t number : numbers) {
    // Whatever it is made of has been read before.
    absl::StatusOr<History::Calls> parts = reader_.Read(number);
    for (HistoryCall& part : *parts) {
      if (part.tag == tag) calls.push_back(std::move(part));
    }
  }
  return calls;
}

History::Calls RecordedSlots::CallsOf(const std::string& tag) const {
  const Slot& slot = slots_.at(tag);
  History::Calls calls = Read(slot.calls, tag);
  for (const ScanReport& scan : scans_) {
    if (!scan.call().page) continue;
    HistoryCall reads = scan.ReadsOf(slot.keys);
    if (!reads.operations.empty()) calls.push_back(std::move(reads));
  }
  return calls;
}

History::Calls RecordedSlots::WitnessesOf(const std::string& tag) const {
  return Read(slots_.at(tag).witnesses, tag);
}

History RecordedSlots::ForCounts() const {
  History history;
  if (counts_.empty()) return history;
  for (const auto& [tag, slot] : slots_) {
    for (HistoryCall& call : CallsOf(tag)) history.Add(std::move(call));
  }
  for (const size_t number : counts_) {
    absl::StatusOr<History::Calls> counts = reader_.Read(number);
    for (HistoryCall& count : *counts) history.Add(std::move(count));
  }
  return history;
}

}  // namespace flotilla::simulation
