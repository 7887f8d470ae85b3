#include "tests/simulation/history/slot_model.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

namespace flotilla::simulation {

namespace {

bool IsOfRange(OpKind kind) { return kind == OpKind::kCount || kind == OpKind::kDeleteRange; }

bool NamesVersion(const RowCondition& condition) {
  return condition.kind == RowCondition::Kind::kVersion && condition.version != 0;
}

bool NamesVersion(const HistoryCall& call) {
  const auto swaps = [](const Operation& op) {
    return op.kind == OpKind::kCas && NamesVersion(op.condition);
  };
  return std::any_of(call.conditions.begin(), call.conditions.end(),
                     [](const RowCondition& condition) { return NamesVersion(condition); }) ||
         std::any_of(call.operations.begin(), call.operations.end(), swaps) ||
         std::any_of(call.otherwise.begin(), call.otherwise.end(), swaps);
}

}  // namespace

SlotModel::SlotModel(const History::Calls& calls, const Hindsight& hindsight,
                     size_t value_bytes_max)
    : value_bytes_max_(value_bytes_max) {
  CollectKeys(calls);
  calls_.reserve(calls.size());
  for (const HistoryCall& call : calls) {
    Call& compiled = calls_.emplace_back();
    compiled.known = call.fate == OpFate::kOk;
    compiled.held = call.held;
    compiled.refusal = call.refusal;
    compiled.refused_operation = call.refused_operation;
    const bool told = compiled.known && call.refusal == Refusal::kNone;
    compiled.may_doubt = !told && NamesVersion(call);
    for (const RowCondition& condition : call.conditions) {
      compiled.conditions.push_back(Compile(condition));
    }
    compiled.then = Compile(call.operations, hindsight, compiled.known);
    compiled.otherwise = Compile(call.otherwise, hindsight, compiled.known);
  }
}

void SlotModel::CollectKeys(const History::Calls& calls) {
  std::set<std::string> keys;
  for (const HistoryCall& call : calls) {
    for (const RowCondition& condition : call.conditions) keys.insert(condition.key);
    for (const auto* side : {&call.operations, &call.otherwise}) {
      for (const Operation& op : *side) {
        if (!IsOfRange(op.kind)) keys.insert(op.key);
      }
    }
  }
  keys_.assign(keys.begin(), keys.end());
}

size_t SlotModel::KeyOf(const std::string& key) const {
  return static_cast<size_t>(std::lower_bound(keys_.begin(), keys_.end(), key) - keys_.begin());
}

SlotModel::Condition SlotModel::Compile(const RowCondition& condition) const {
  return {.kind = condition.kind,
          .key = KeyOf(condition.key),
          .version = condition.version,
          .value = TextDigest(condition.value)};
}

std::vector<SlotModel::Step> SlotModel::Compile(const std::vector<Operation>& operations,
                                                const Hindsight& hindsight, bool known) const {
  std::vector<Step> steps;
  steps.reserve(operations.size());
  for (const Operation& op : operations) {
    Step& step = steps.emplace_back();
    step.operation = &op;
    step.key = KeyOf(op.key);
    if (IsOfRange(op.kind)) {
      step.end = op.argument.empty() ? keys_.size() : KeyOf(op.argument);
    } else {
      step.argument = TextDigest(op.argument);
      step.delta = step.argument.number().value_or(0);
    }
    if (op.kind == OpKind::kCas) step.condition = Compile(op.condition);
    if (known && op.value.has_value()) step.value = TextDigest(*op.value);
    const Hindsight::Write* seen = hindsight.Find(&op);
    step.version = known ? op.version : 0;
    if (seen == nullptr) continue;
    step.becomes = seen->becomes;
    if (step.version == 0) step.version = seen->version;
  }
  return steps;
}

std::optional<SlotState> SlotModel::After(const SlotState& state, size_t number,
                                          bool doubts_hold) const {
  const Call& call = calls_[number];
  // Who is refused hears neither which side that was nor what was found before.
  const bool results_known = call.known && call.refusal == Refusal::kNone;
  const bool in_doubt = results_known ? call.held : doubts_hold;
  SlotState after = state;
  const bool held =
      std::all_of(call.conditions.begin(), call.conditions.end(),
                  [&](const Condition& each) { return Holds(each, after, in_doubt); });
  if (results_known && held != call.held) return std::nullopt;
  // The reader of a write would refute an order without that write too, but only after the search
  // has tried all that can stand between the two.
  if (WasSeen(held ? call.otherwise : call.then)) return std::nullopt;
  if (!held) after = state;
  Run run{.state = after, .known = results_known, .doubts_hold = doubts_hold};
  const std::vector<Step>& steps = held ? call.then : call.otherwise;
  for (size_t i = 0; i < steps.size(); ++i) {
    if (!Do(steps[i], run)) return std::nullopt;
    if (run.refusal == Refusal::kNone) continue;
    const bool expected = call.refusal == run.refusal && call.refused_operation == i;
    if (call.known && !expected) return std::nullopt;
    if (WasSeen(steps)) return std::nullopt;
    return state;
  }
  if (call.known && call.refusal != Refusal::kNone) return std::nullopt;
  return after;
}

bool SlotModel::Sees(const SlotState& state, size_t call) const {
  const std::vector<Step>& steps = calls_[call].then;
  return std::all_of(steps.begin(), steps.end(),
                     [&](const Step& step) { return Sees(state, step); });
}

bool SlotModel::WasSeen(const std::vector<Step>& steps) {
  return std::ranges::any_of(steps, [](const Step& step) { return step.becomes.has_value(); });
}

bool SlotModel::Holds(const Condition& condition, SlotState& state, bool in_doubt) {
  ModelRow& row = state[condition.key];
  switch (condition.kind) {
    case RowCondition::Kind::kAbsent:
      return !row.present;
    case RowCondition::Kind::kExists:
      return row.present;
    case RowCondition::Kind::kVersion:
      if (!row.present || condition.version == 0) return !row.present && condition.version == 0;
      if (row.version_known) return condition.version == row.version;
      if (condition.version <= row.version || !in_doubt) return false;
      row.version = condition.version;
      row.version_known = true;
      return true;
    case RowCondition::Kind::kValue:
      return row.present && row.value == condition.value;
  }
  return false;
}

bool SlotModel::Sees(const SlotState& state, const Step& step) {
  if (step.operation->kind == OpKind::kCount) {
    return step.value->number() == static_cast<int64_t>(CountOf(state, step.key, step.end));
  }
  return SeesRow(state[step.key], step);
}

bool SlotModel::SeesRow(const ModelRow& row, const Step& step) {
  if (row.present != step.value.has_value()) return false;
  if (!row.present) return true;
  const Operation& op = *step.operation;
  if (!op.keys_only && row.value != *step.value) return false;
  if (op.version != 0 &&
      (row.version_known ? op.version != row.version : op.version <= row.version))
    return false;
  const bool both_known = op.created_version != 0 && row.created_version != 0;
  return !both_known || op.created_version == row.created_version;
}

uint64_t SlotModel::CountOf(const SlotState& state, size_t from, size_t to) {
  uint64_t count = 0;
  for (size_t key = from; key < to; ++key) count += state[key].present ? 1 : 0;
  return count;
}

bool SlotModel::Do(const Step& step, Run& run) const {
  switch (step.operation->kind) {
    case OpKind::kRead:
    case OpKind::kCount:
      return !run.known || Sees(run.state, step);
    case OpKind::kWrite:
      return Write(step, step.argument, false, run);
    case OpKind::kDelete:
      return Delete(step, run);
    case OpKind::kCas:
      return Swap(step, run);
    case OpKind::kIncrement:
      return Increment(step, run);
    case OpKind::kAppend:
      return Append(step, run);
    case OpKind::kDeleteRange:
      return DeleteRange(step, run);
  }
  return false;
}

bool SlotModel::TakeVersion(uint64_t version, ModelRow& row, Run& run) {
  const uint64_t last = std::exchange(run.last_version, version);
  row.version_known = version != 0;
  if (version == 0) return true;
  if (version <= row.version || (last != 0 && version != last + 1)) return false;
  row.version = version;
  return true;
}

bool SlotModel::Write(const Step& step, TextDigest value, bool keeps_created_version, Run& run) {
  if (step.becomes.has_value() && value != *step.becomes) return false;
  ModelRow& row = run.state[step.key];
  if (!TakeVersion(step.version, row, run)) return false;
  if (!row.present || !keeps_created_version) row.created_version = step.version;
  row.present = true;
  row.value = std::move(value);
  return true;
}

bool SlotModel::Delete(const Step& step, Run& run) {
  ModelRow& row = run.state[step.key];
  if (run.known && !step.operation->blind && step.operation->held != row.present) return false;
  if (!row.present) return !run.known || step.version == 0;
  row.present = false;
  row.value = TextDigest();
  row.created_version = 0;
  return TakeVersion(step.version, row, run);
}

bool SlotModel::Swap(const Step& step, Run& run) {
  const bool in_doubt = run.known ? step.operation->held : run.doubts_hold;
  const bool holds = Holds(step.condition, run.state, in_doubt);
  if (run.known && step.operation->held != holds) return false;
  if (run.known && step.operation->saw && !SeesRow(run.state[step.key], step)) return false;
  return holds ? Write(step, step.argument, true, run) : !step.becomes.has_value();
}

bool SlotModel::Increment(const Step& step, Run& run) {
  const ModelRow& row = run.state[step.key];
  const std::optional<int64_t> number = row.present ? row.value.number() : 0;
  int64_t sum = 0;
  if (!number.has_value()) {
    run.refusal = Refusal::kNotANumber;
  } else if (__builtin_add_overflow(*number, step.delta, &sum)) {
    run.refusal = Refusal::kOverflow;
  }
  if (run.refusal != Refusal::kNone) return true;
  TextDigest text(std::to_string(sum));
  if (run.known && step.value.has_value() && text != *step.value) return false;
  return Write(step, std::move(text), true, run);
}

bool SlotModel::Append(const Step& step, Run& run) const {
  const ModelRow& row = run.state[step.key];
  if (row.present && row.value.size() + step.argument.size() > value_bytes_max_) {
    run.refusal = Refusal::kTooLarge;
    return true;
  }
  return Write(step, row.present ? row.value + step.argument : step.argument, true, run);
}

// Up to the row that comes next, if one does.
bool SlotModel::DeleteRange(const Step& step, Run& run) const {
  const std::string& next = step.operation->next;
  const size_t end = next.empty() ? step.end : KeyOf(next);
  if (end > step.end || (end < step.end && !run.state[end].present)) return false;
  const auto deleted = static_cast<int64_t>(CountOf(run.state, step.key, end));
  for (size_t key = step.key; key < end; ++key) {
    ModelRow& row = run.state[key];
    if (row.present) row = {.version = row.version, .version_known = false};
  }
  return !run.known || step.value->number() == deleted;
}

}  // namespace flotilla::simulation
