#include "tests/simulation/history/call_traits.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <sstream>

namespace flotilla::simulation {

namespace {

constexpr uint64_t kAllKeys = ~uint64_t{0};

bool ChangesNothing(const HistoryCall& call) {
  if (call.refusal != Refusal::kNone) return true;
  const std::vector<Operation>& ran = call.ran();
  return std::all_of(ran.begin(), ran.end(), [](const Operation& op) {
    switch (op.kind) {
      case OpKind::kRead:
      case OpKind::kCount:
        return true;
      case OpKind::kCas:
        return !op.held;
      case OpKind::kDelete:
        return !op.held && !op.blind;
      case OpKind::kDeleteRange:
        return op.value == "0";
      default:
        return false;
    }
  });
}

bool OnlyReads(const HistoryCall& call) {
  const auto reads = [](const Operation& op) {
    return op.kind == OpKind::kRead || op.kind == OpKind::kCount;
  };
  return call.conditions.empty() && call.otherwise.empty() &&
         std::all_of(call.operations.begin(), call.operations.end(), reads);
}

class Tracer {
 public:
  Tracer(const Hindsight& hindsight, const SlotModel& model)
      : hindsight_(hindsight), model_(model) {}

  CallTraits Trace(const HistoryCall& call, size_t number) {
    CallTraits traits;
    const bool known = call.fate == OpFate::kOk;
    traits.only_reads = OnlyReads(call);
    if (call.fate == OpFate::kFail || (!known && traits.only_reads)) return traits;
    traits.from = call.invoked;
    traits.until = known ? std::optional(call.completed) : hindsight_.HappenedBy(number);
    if (call.fate == OpFate::kOver) {
      traits.over = call.completed;
      // If it is known to have happened, it did so by its end.
      if (traits.until.has_value()) traits.until = std::min(*traits.until, traits.over);
    }
    for (const RowCondition& condition : call.conditions) traits.touched |= Key(condition.key);
    for (const auto* side : {&call.operations, &call.otherwise}) {
      if (call.refusal == Refusal::kNone && !call.MayHaveRun(*side)) continue;
      for (const Operation& op : *side) Add(op, known, traits);
    }
    if (known && ChangesNothing(call)) {
      traits.role = CallRole::kSees;
    } else if (traits.version != 0) {
      traits.role = CallRole::kOrdered;
    } else {
      traits.role = traits.until.has_value() ? CallRole::kUnordered : CallRole::kOptional;
    }
    return traits;
  }

 private:
  uint64_t Key(const std::string& key) const {
    return model_.keys() > 64 ? kAllKeys : uint64_t{1} << (model_.KeyOf(key) % 64);
  }

  void Add(const Operation& op, bool known, CallTraits& traits) {
    const bool of_range = op.kind == OpKind::kCount || op.kind == OpKind::kDeleteRange;
    traits.touched |= of_range ? kAllKeys : Key(op.key);
    const bool reads = op.kind == OpKind::kRead || op.kind == OpKind::kCount;
    // Clocks may run slow by a fifth.
    if (op.stale) traits.from = std::min(traits.from, op.invoked - op.lag - op.lag / 4);
    const bool saw = known && (op.kind == OpKind::kRead || op.saw) && op.version != 0;
    if (saw) traits.seen.push_back({.key = model_.KeyOf(op.key), .version = op.version});
    if (reads || (known && !op.held)) return;
    if (known) NoteVersion(op.version, traits);
    const Hindsight::Write* const write = hindsight_.Find(&op);
    if (write != nullptr) NoteVersion(write->version, traits);
  }

  static void NoteVersion(uint64_t version, CallTraits& traits) {
    if (version == 0) return;
    const bool is_first = traits.version == 0 || version < traits.first_version;
    if (is_first) traits.first_version = version;
    traits.version = std::max(traits.version, version);
  }

  const Hindsight& hindsight_;
  const SlotModel& model_;
};

// Which of several values that nobody ever saw or asked about it is makes no difference.
std::string WhatItDoes(const HistoryCall& call, const Hindsight& hindsight) {
  std::ostringstream os;
  if (call.fate == OpFate::kOver) os << call.completed.count() << ' ';
  const auto put = [&os](const std::string& text) { os << text.size() << ':' << text << ' '; };
  const auto put_condition = [&](const RowCondition& condition) {
    os << static_cast<int>(condition.kind) << ' ' << condition.version << ' ';
    put(condition.key);
    put(condition.value);
  };
  for (const RowCondition& condition : call.conditions) put_condition(condition);
  for (const auto* side : {&call.operations, &call.otherwise}) {
    os << '|';
    for (const Operation& op : *side) {
      os << static_cast<int>(op.kind) << ' ' << op.argument.size() << ' ';
      put(op.key);
      if (op.kind == OpKind::kCas) put_condition(op.condition);
      const std::string_view mark = Hindsight::MarkIn(op.argument);
      const bool unseen = !mark.empty() && !hindsight.IsKnown(mark);
      put(unseen ? std::string(op.argument.size(), '?') : op.argument);
    }
  }
  return os.str();
}

void FindTwins(const History::Calls& calls, const Hindsight& hindsight,
               std::vector<CallTraits>& traits) {
  std::vector<size_t> by_invocation(calls.size());
  std::iota(by_invocation.begin(), by_invocation.end(), size_t{0});
  std::stable_sort(by_invocation.begin(), by_invocation.end(),
                   [&](size_t a, size_t b) { return calls[a].invoked < calls[b].invoked; });
  std::map<std::string, size_t> latest;
  for (const size_t call : by_invocation) {
    if (traits[call].role != CallRole::kOptional) continue;
    const auto [place, first] = latest.try_emplace(WhatItDoes(calls[call], hindsight), call);
    if (!first) traits[call].earlier_twin = std::exchange(place->second, call);
  }
}

}  // namespace

std::vector<CallTraits> TraitsOf(const History::Calls& calls, const Hindsight& hindsight,
                                 const SlotModel& model) {
  std::vector<CallTraits> traits;
  traits.reserve(calls.size());
  Tracer tracer(hindsight, model);
  for (size_t i = 0; i < calls.size(); ++i) traits.push_back(tracer.Trace(calls[i], i));
  FindTwins(calls, hindsight, traits);
  return traits;
}

std::string Describe(const HistoryCall& call) {
  static constexpr const char* kNames[] = {"read",      "write",  "delete", "cas",
                                           "increment", "append", "count",  "delete range"};
  constexpr size_t kLongest = 100;
  const auto brief = [](const std::string& text) {
    return text.substr(0, kLongest) + (text.size() <= kLongest ? "" : "...");
  };
  std::ostringstream os;
  os << "process " << call.process << " at [" << call.invoked.count() << ", "
     << call.completed.count() << "] ns:";
  if (!call.conditions.empty()) os << (call.held ? " conditions held," : " conditions failed,");
  if (call.refusal != Refusal::kNone) os << " refused,";
  for (const Operation& op : call.ran()) {
    os << ' ' << kNames[static_cast<size_t>(op.kind)] << ' ' << op.key << ' ' << brief(op.argument)
       << " -> " << (call.fate == OpFate::kInfo ? "unknown" : brief(op.value.value_or("nothing")));
    if (!op.held) os << ", not held";
    if (op.version != 0) os << ", version " << op.version;
    if (op.created_version != 0) os << " since " << op.created_version;
    if (op.stale) os << ", lag " << op.lag.count() << " ns";
    os << ';';
  }
  return os.str();
}

}  // namespace flotilla::simulation
