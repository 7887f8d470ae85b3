#include "tests/simulation/history/history.h"

#include <algorithm>

#include "tests/simulation/history/hindsight.h"

namespace flotilla::simulation {

namespace {

bool IsObscure(const HistoryCall& call) {
  if (call.fate != OpFate::kInfo && call.fate != OpFate::kOver) return false;
  const auto is_obscure = [](const Operation& op) {
    const bool writes = op.kind != OpKind::kRead && op.kind != OpKind::kCount;
    return writes && Hindsight::MarkIn(op.argument).empty();
  };
  return std::any_of(call.operations.begin(), call.operations.end(), is_obscure) ||
         std::any_of(call.otherwise.begin(), call.otherwise.end(), is_obscure);
}

}  // namespace

void HistoryCall::Stamp(OpFate became, Duration begin, Duration end) {
  if (fate != OpFate::kOver || became != OpFate::kOk) fate = became;
  invoked = begin;
  completed = end;
  for (auto* side : {&operations, &otherwise}) {
    for (Operation& op : *side) {
      op.process = process;
      op.fate = fate;
      op.invoked = begin;
      op.completed = end;
    }
  }
  for (RangeCount& count : counts) {
    count.invoked = begin;
    count.completed = end;
  }
}

std::string_view TagOf(std::string_view key) {
  const size_t begin = key.find('{');
  const size_t end = begin == std::string_view::npos ? begin : key.find('}', begin);
  if (end == std::string_view::npos || end == begin + 1) return key;
  return key.substr(begin + 1, end - begin - 1);
}

void History::AddWitness(HistoryCall call) { witnessed_[call.tag].push_back(std::move(call)); }

History::Calls History::WithWitness(const std::string& tag) const {
  Calls calls = slots_.at(tag);
  const auto witnessed = witnessed_.find(tag);
  if (witnessed == witnessed_.end()) return calls;
  calls.insert(calls.end(), witnessed->second.begin(), witnessed->second.end());
  return calls;
}

size_t History::obscure_writes(const std::string& tag) const {
  const auto found = obscure_writes_.find(tag);
  return found == obscure_writes_.end() ? 0 : found->second;
}

void History::Add(HistoryCall call) {
  if (call.kind == CallKind::kScan) {
    AddPages(call);
  } else {
    const bool has_operation = !call.operations.empty();
    const std::string& key = has_operation             ? call.operations.front().key
                             : !call.otherwise.empty() ? call.otherwise.front().key
                                                       : call.conditions.front().key;
    call.tag = TagOf(key);
    slots_[call.tag].push_back(call);
    if (IsObscure(call)) ++obscure_writes_[call.tag];
  }
  calls_.push_back(std::move(call));
}

// What was seen of one slot in one view is of one moment.
void History::AddPages(const HistoryCall& scan) {
  std::map<std::pair<uint32_t, std::string_view>, HistoryCall> parts;
  for (const Operation& op : scan.operations) {
    HistoryCall& part = parts[{op.view, TagOf(op.key)}];
    part.kind = CallKind::kReadMany;
    part.process = scan.process;
    part.invoked = op.invoked;
    part.completed = op.completed;
    part.fate = scan.fate;
    part.operations.push_back(op);
  }
  for (auto& [place, part] : parts) slots_[std::string(place.second)].push_back(std::move(part));
}

}  // namespace flotilla::simulation
