#include "tests/simulation/history/history_checks.h"

#include <algorithm>
#include <map>
#include <optional>
#include <sstream>
#include <vector>

namespace flotilla::simulation {

namespace {

struct Period {
  Duration begin{};
  Duration end{};
};

// When a key can have come and gone, and when it was there or away for certain.
class Presence {
 public:
  void Note(const HistoryCall& call, const Operation& op) {
    const bool known = call.fate == OpFate::kOk;
    const Period period{call.invoked, known ? call.completed : Duration::max()};
    switch (op.kind) {
      case OpKind::kCount:
        return;
      case OpKind::kRead:
        if (known && !op.stale) (op.value.has_value() ? seen_ : missed_).push_back(period);
        return;
      case OpKind::kDelete:
      case OpKind::kDeleteRange:
        return leaves_.push_back(period);
      default:
        if (!known || op.held) comes_.push_back(period);
        // Of a call with several writes only the last counts, and this may be another.
        if (known && call.kind == CallKind::kSingle && op.held) seen_.push_back(period);
    }
  }

  bool IsThere(const Period& all_along) const { return Stays(seen_, leaves_, all_along); }
  bool IsAway(const Period& all_along) const {
    const auto begins_later = [&](const Period& p) { return p.begin > all_along.end; };
    return std::all_of(comes_.begin(), comes_.end(), begins_later) ||
           Stays(missed_, comes_, all_along);
  }

 private:
  // Whether something was so before, and nothing can have changed it since. Of all that shows it
  // what began last leaves the least time for a change.
  static bool Stays(const std::vector<Period>& was, const std::vector<Period>& changes,
                    const Period& all_along) {
    std::optional<Duration> since;
    for (const Period& proof : was) {
      if (proof.end <= all_along.begin) since = std::max(since.value_or(proof.begin), proof.begin);
    }
    return since.has_value() && std::none_of(changes.begin(), changes.end(), [&](const Period& p) {
             return p.end >= *since && p.begin <= all_along.end;
           });
  }

  std::vector<Period> comes_;
  std::vector<Period> leaves_;
  std::vector<Period> seen_;
  std::vector<Period> missed_;
};

using Presences = std::map<std::string, Presence>;

bool IsInRange(const std::string& key, const std::string& from, const std::string& to) {
  return key >= from && (to.empty() || key < to);
}

Presences PresencesIn(const History& history) {
  Presences presences;
  for (const auto& [tag, calls] : history.slots()) {
    std::vector<std::pair<const HistoryCall*, const Operation*>> of_ranges;
    for (const HistoryCall& call : calls) {
      if (call.fate == OpFate::kFail || call.refusal != Refusal::kNone) continue;
      for (const auto* side : {&call.operations, &call.otherwise}) {
        if (!call.MayHaveRun(*side)) continue;
        for (const Operation& op : *side) {
          if (op.kind == OpKind::kDeleteRange) {
            of_ranges.emplace_back(&call, &op);
          } else if (op.kind != OpKind::kCount) {
            presences[op.key].Note(call, op);
          }
        }
      }
    }
    for (const auto& [call, op] : of_ranges) {
      for (auto& [key, presence] : presences) {
        if (IsInRange(key, op->key, op->argument)) presence.Note(*call, *op);
      }
    }
  }
  return presences;
}

}  // namespace

Judgement CheckCounts(const History& history) {
  std::optional<Presences> presences;
  for (const HistoryCall& call : history.calls()) {
    for (const RangeCount& count : call.counts) {
      if (count.stale) continue;
      if (!presences.has_value()) presences = PresencesIn(history);
      const Period period{count.invoked, count.completed};
      uint64_t least = 0;
      uint64_t most = 0;
      for (const auto& [key, presence] : *presences) {
        if (!IsInRange(key, count.from, count.to)) continue;
        least += presence.IsThere(period) ? 1 : 0;
        most += presence.IsAway(period) ? 0 : 1;
      }
      if (count.count >= least && count.count <= most) continue;
      std::ostringstream os;
      os << "process " << call.process << " at [" << count.invoked.count() << ", "
         << count.completed.count() << "] ns counts " << count.count << " keys from \""
         << count.from << "\" to \"" << count.to << "\", where there are " << least << " to "
         << most;
      return {.verdict = Verdict::kInvalid, .reason = os.str(), .recorded = call.recorded};
    }
  }
  return {};
}

void CheckHistory(const History& history, const JudgeOptions& options,
                  const std::function<void(const std::string& what, const Judgement&)>& report) {
  const auto check = [&report](const std::string& what, const Judgement& judgement) {
    if (judgement.verdict != Verdict::kValid) report(what, judgement);
  };
  for (const auto& [tag, calls] : history.slots()) {
    // The quick one first: it says more plainly what is wrong.
    const Judgement versions = CheckVersions(calls);
    check("versions", versions);
    if (versions.verdict != Verdict::kValid) continue;
    Judgement judgement = CheckLinearizable(calls, options);
    // Of many writes whose ends are unknown the clients' word alone says too little. An order that
    // is found with more to go by is one of the clients' calls as well.
    if (judgement.verdict == Verdict::kUnknown) {
      judgement = CheckLinearizable(history.WithWitness(tag), options);
    }
    check("not linearizable", judgement);
  }
  check("counts", CheckCounts(history));
}

}  // namespace flotilla::simulation
