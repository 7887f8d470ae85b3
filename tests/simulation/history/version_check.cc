// CheckVersions: see linearizability.h.
#include <algorithm>
#include <map>
#include <string>

#include "tests/simulation/history/call_traits.h"
#include "tests/simulation/history/linearizability.h"

namespace flotilla::simulation {

namespace {

// An operation that told a version, and the call that it is of.
struct Told {
  const Operation* op = nullptr;
  const HistoryCall* call = nullptr;

  bool reads() const { return op->kind == OpKind::kRead || op->saw; }
  bool writes() const { return op->kind != OpKind::kRead && op->held; }
};

Judgement Wrong(const std::string& what, const Told& a, const Told& b) {
  return {.verdict = Verdict::kInvalid,
          .reason = what + ": " + Describe(*a.call) + " and " + Describe(*b.call)};
}

std::vector<Told> AllTold(const History::Calls& calls) {
  std::vector<Told> told;
  for (const HistoryCall& call : calls) {
    if (call.fate != OpFate::kOk) continue;
    for (const Operation& op : call.ran()) {
      if (op.version != 0) told.push_back({.op = &op, .call = &call});
    }
  }
  return told;
}

Judgement CheckValues(const std::vector<Told>& told) {
  std::map<uint64_t, Told> writes;
  for (const Told& each : told) {
    if (!each.writes()) continue;
    const auto [other, added] = writes.emplace(each.op->version, each);
    if (!added) return Wrong("two writes have one version", each, other->second);
  }
  for (const Told& read : told) {
    const auto write = writes.find(read.op->version);
    if (!read.reads() || read.op->keys_only || write == writes.end()) continue;
    const Operation& written = *write->second.op;
    const bool plain = written.kind == OpKind::kWrite || written.kind == OpKind::kCas;
    if (read.op->key != written.key || (plain && read.op->value != written.argument)) {
      return Wrong("a version is read with another value", read, write->second);
    }
  }
  return {};
}

// The highest version completed so far, against what is invoked next: of one key against all that
// concerns it, of several against `writes_only`.
Judgement CheckOrder(std::vector<Told> told, bool writes_only) {
  std::vector<Told> by_completion = told;
  std::sort(told.begin(), told.end(),
            [](const Told& a, const Told& b) { return a.call->invoked < b.call->invoked; });
  std::sort(by_completion.begin(), by_completion.end(),
            [](const Told& a, const Told& b) { return a.call->completed < b.call->completed; });
  const Told* newest = nullptr;
  size_t completed = 0;
  for (const Told& each : told) {
    for (; completed < by_completion.size(); ++completed) {
      const Told& done = by_completion[completed];
      if (done.call->completed >= each.call->invoked) break;
      if (newest == nullptr || done.op->version > newest->op->version) newest = &done;
    }
    if (writes_only && !each.writes()) continue;
    if (newest != nullptr && each.op->version < newest->op->version) {
      return Wrong("a version goes back", *newest, each);
    }
  }
  return {};
}

}  // namespace

Judgement CheckVersions(const History::Calls& calls) {
  const std::vector<Told> told = AllTold(calls);
  Judgement judgement = CheckValues(told);
  std::map<std::string_view, std::vector<Told>> by_key;
  std::vector<Told> of_slot;
  for (const Told& each : told) {
    if (each.op->stale) continue;
    by_key[each.op->key].push_back(each);
    of_slot.push_back(each);
  }
  for (auto& [key, of_key] : by_key) {
    if (judgement.verdict == Verdict::kValid) judgement = CheckOrder(std::move(of_key), false);
  }
  if (judgement.verdict == Verdict::kValid) judgement = CheckOrder(std::move(of_slot), true);
  return judgement;
}

}  // namespace flotilla::simulation
