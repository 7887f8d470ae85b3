#include "tests/simulation/recording/marks.h"

#include <array>
#include <set>
#include <vector>

namespace flotilla::simulation {

namespace {

constexpr char kEscape = '^';

using Sides = std::array<std::vector<Operation>*, 2>;

Sides SidesOf(HistoryCall& call) { return {&call.operations, &call.otherwise}; }

}  // namespace

std::string MarkOf(std::string_view value) {
  std::string mark = "<";
  for (const char c : value) {
    if (c == '<' || c == '>' || c == kEscape) mark += kEscape;
    mark += c == '<' ? '(' : c == '>' ? ')' : c;
  }
  return mark + '>';
}

void MarkValues(History::Calls& calls) {
  std::set<std::string> calculated;
  for (HistoryCall& call : calls) {
    for (const auto* side : SidesOf(call)) {
      for (const Operation& op : *side) {
        const bool reads_before = op.kind == OpKind::kIncrement || op.kind == OpKind::kAppend;
        if (reads_before) calculated.insert(op.key);
      }
    }
  }
  const auto mark = [](std::string& value) { value = MarkOf(value); };
  const auto mark_condition = [&](RowCondition& condition) {
    const bool compares = condition.kind == RowCondition::Kind::kValue;
    if (compares && !calculated.contains(condition.key)) mark(condition.value);
  };
  for (HistoryCall& call : calls) {
    for (RowCondition& condition : call.conditions) mark_condition(condition);
    for (auto* side : SidesOf(call)) {
      for (Operation& op : *side) {
        if (calculated.contains(op.key)) continue;
        const bool writes = op.kind == OpKind::kWrite || op.kind == OpKind::kCas;
        if (writes) mark(op.argument);
        if (op.kind == OpKind::kCas) mark_condition(op.condition);
        const bool reads = op.kind == OpKind::kRead || op.kind == OpKind::kCas;
        if (reads && op.value.has_value() && !op.keys_only) mark(*op.value);
      }
    }
  }
}

}  // namespace flotilla::simulation
