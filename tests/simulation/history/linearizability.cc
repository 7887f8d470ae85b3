#include "tests/simulation/history/linearizability.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "tests/simulation/history/awaited_values.h"
#include "tests/simulation/history/call_traits.h"
#include "tests/simulation/history/hindsight.h"
#include "tests/simulation/history/slot_model.h"

namespace flotilla::simulation {

namespace {

// splitmix64.
uint64_t Mix(uint64_t value) {
  value += 0x9e3779b97f4a7c15;
  value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
  value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
  return value ^ (value >> 31);
}

uint64_t HashOfState(const SlotState& state) {
  uint64_t hash = 0;
  for (const ModelRow& row : state) {
    hash = Mix(hash ^ row.value.hash());
    hash = Mix(hash ^ row.created_version);
    hash = Mix(hash + row.version * 4 + (row.version_known ? 2 : 0) + (row.present ? 1 : 0));
  }
  return hash;
}

// What versions say of the order: a write comes before all writes of higher versions, and behind
// all who saw what it replaces.
class VersionOrder {
 public:
  VersionOrder(const std::vector<CallTraits>& traits, size_t keys) : seen_(keys) {
    for (size_t call = 0; call < traits.size(); ++call) {
      if (traits[call].role == CallRole::kIrrelevant) continue;
      if (traits[call].role == CallRole::kOrdered) {
        writes_.push_back({.version = traits[call].version, .call = call});
      }
      for (const auto& row : traits[call].seen) {
        seen_[row.key].push_back({.version = row.version, .call = call});
      }
    }
    const auto sort = [](std::vector<Entry>& entries) {
      std::stable_sort(entries.begin(), entries.end(),
                       [](const Entry& a, const Entry& b) { return a.version < b.version; });
    };
    sort(writes_);
    for (std::vector<Entry>& entries : seen_) sort(entries);
    first_unplaced_.resize(keys);
  }

  // The write that comes next when so many are placed.
  std::optional<size_t> Next(size_t placed) const {
    return placed < writes_.size() ? std::optional(writes_[placed].call) : std::nullopt;
  }

  // Whether somebody still has to see what this write changes.
  bool IsAwaited(const SlotState& before, const SlotState& after, const std::vector<bool>& placed) {
    for (size_t key = 0; key < before.size(); ++key) {
      if (before[key].version_known && !(before[key] == after[key]) &&
          IsAwaited(key, before[key].version, placed)) {
        return true;
      }
    }
    return false;
  }

  void OnUndone(const CallTraits& traits) {
    for (const auto& row : traits.seen) {
      const auto at = std::lower_bound(
          seen_[row.key].begin(), seen_[row.key].end(), row.version,
          [](const Entry& entry, uint64_t version) { return entry.version < version; });
      const auto place = static_cast<size_t>(at - seen_[row.key].begin());
      first_unplaced_[row.key] = std::min(first_unplaced_[row.key], place);
    }
  }

 private:
  struct Entry {
    uint64_t version = 0;
    size_t call = 0;
  };

  bool IsAwaited(size_t key, uint64_t version, const std::vector<bool>& placed) {
    const std::vector<Entry>& entries = seen_[key];
    size_t& first = first_unplaced_[key];
    while (first < entries.size() && placed[entries[first].call]) ++first;
    return first < entries.size() && entries[first].version <= version;
  }

  std::vector<Entry> writes_;
  std::vector<std::vector<Entry>> seen_;
  // Of each key, a place in seen_ before which all are placed.
  std::vector<size_t> first_unplaced_;
};

// The invocations and completions in the order of time, in a list from which those of placed calls
// are taken out. Number 0 is its beginning and its end.
class EventList {
 public:
  explicit EventList(const std::vector<CallTraits>& traits) : completions_(traits.size(), 0) {
    events_.resize(1);
    for (size_t call = 0; call < traits.size(); ++call) {
      if (traits[call].role == CallRole::kIrrelevant) continue;
      events_.push_back({.time = traits[call].from, .call = call});
      if (!traits[call].until.has_value()) continue;
      events_.push_back({.time = *traits[call].until, .begins = false, .call = call});
    }
    // Of one instant, invocations first: nothing is ordered that may have been concurrent.
    std::stable_sort(events_.begin() + 1, events_.end(), [](const Event& a, const Event& b) {
      return a.time != b.time ? a.time < b.time : a.begins > b.begins;
    });
    const size_t size = events_.size();
    for (size_t i = 0; i < size; ++i) {
      if (i > 0 && !events_[i].begins) completions_[events_[i].call] = i;
      next_.push_back((i + 1) % size);
      previous_.push_back((i + size - 1) % size);
    }
  }

  size_t first() const { return next_[0]; }
  size_t next(size_t event) const { return next_[event]; }
  size_t previous(size_t event) const { return previous_[event]; }
  bool IsInvocation(size_t event) const { return event != 0 && events_[event].begins; }
  size_t CallOf(size_t event) const { return events_[event].call; }

  // Of the call that this event begins.
  void TakeOut(size_t event) {
    Unlink(event);
    if (completions_[CallOf(event)] != 0) Unlink(completions_[CallOf(event)]);
  }
  void PutBack(size_t event) {
    if (completions_[CallOf(event)] != 0) Link(completions_[CallOf(event)]);
    Link(event);
  }

 private:
  struct Event {
    Duration time{};
    bool begins = true;
    size_t call = 0;
  };

  void Unlink(size_t event) {
    next_[previous_[event]] = next_[event];
    previous_[next_[event]] = previous_[event];
  }
  void Link(size_t event) {
    next_[previous_[event]] = event;
    previous_[next_[event]] = event;
  }

  std::vector<Event> events_;
  std::vector<size_t> completions_;  // by call; 0: it need not have happened
  std::vector<size_t> next_;
  std::vector<size_t> previous_;
};

// A depth-first walk over the orders.
class Search {
 public:
  // Tries no order in which more than `idle_max` optional calls follow upon each other before
  // anybody sees something of them.
  Search(const History::Calls& calls, const JudgeOptions& options, size_t idle_max)
      : calls_(calls),
        options_(options),
        idle_max_(idle_max),
        hindsight_(calls),
        model_(calls, hindsight_, options.value_bytes_max),
        traits_(TraitsOf(calls, hindsight_, model_)),
        versions_(traits_, model_.keys()),
        values_(calls, traits_, model_),
        events_(traits_),
        state_(model_.Empty()),
        placed_(calls.size(), false) {
    for (const CallTraits& traits : traits_) {
      const bool must = traits.role != CallRole::kIrrelevant && traits.role != CallRole::kOptional;
      must_place_ += must ? 1 : 0;
    }
  }

  // Whether there are orders that were not tried.
  bool left_out() const { return left_out_; }

  Judgement Run() {
    CallRole trying = CallRole::kOrdered;
    size_t event = 0;
    const auto begin_anew = [&] {
      PlaceWhatFits();
      trying = CallRole::kOrdered;
      event = events_.first();
    };
    begin_anew();
    while (must_place_ > 0) {
      if (steps_ > options_.steps_max) {
        return {.verdict = Verdict::kUnknown, .reason = "gave up: " + WhereStuck()};
      }
      if (events_.IsInvocation(event)) {
        if (traits_[events_.CallOf(event)].role == trying &&
            (TryPlace(event, true) || TryInDoubt(event))) {
          begin_anew();
        } else {
          event = After(event, trying);
        }
        continue;
      }
      // What completes here must have been placed before (or the list is at its end).
      if (trying != CallRole::kOptional) {
        trying = trying == CallRole::kOrdered ? CallRole::kUnordered : CallRole::kOptional;
        event = trying == CallRole::kOptional ? events_.previous(event) : events_.first();
        continue;
      }
      NoteStuck();
      const std::optional<Undone> undone = UndoChoice();
      if (!undone.has_value()) return Invalid();
      if (traits_[events_.CallOf(undone->event)].role == CallRole::kSees) {
        trying = CallRole::kOrdered;
        event = events_.first();
        continue;
      }
      if (undone->doubts_held && TryInDoubt(undone->event)) {
        begin_anew();
        continue;
      }
      trying = traits_[events_.CallOf(undone->event)].role;
      event = After(undone->event, trying);
    }
    return {};
  }

 private:
  // What is to be known of the calls that are placed.
  struct Progress {
    size_t ordered = 0;                 // how many have versions
    Duration latest = Duration::min();  // invocation
    // The last call, if it is optional and nobody has seen anything of it yet; and so many of them,
    // with it, follow upon each other.
    std::optional<size_t> idle;
    size_t idle_count = 0;
    // The highest version, and rows that were written since by calls without one.
    uint64_t newest = 0;
    uint64_t written_since = 0;
  };
  struct Placed {
    size_t event = 0;
    Progress before;
    // Of a write: how the rows were before, and what was made of doubts (see SlotModel::After).
    std::optional<SlotState> rows_before;
    bool doubts_held = true;
  };
  struct Undone {
    size_t event = 0;
    bool doubts_held = true;
  };

  // What perhaps happened is tried last, for it is needed seldom, and the latest first.
  size_t After(size_t event, CallRole trying) const {
    return trying == CallRole::kOptional ? events_.previous(event) : events_.next(event);
  }

  // Places every call that changes nothing and fits the state. If that rules out an optional call,
  // the search tries a later position when it backtracks.
  void PlaceWhatFits() {
    for (size_t event = events_.first(); events_.IsInvocation(event);) {
      const size_t call = events_.CallOf(event);
      const size_t previous = events_.previous(event);
      if (traits_[call].role == CallRole::kSees && Fits(call)) {
        Place(event, std::nullopt);
        progress_.idle.reset();
        progress_.idle_count = 0;
        event = events_.next(previous);
      } else {
        event = events_.next(event);
      }
    }
  }

  bool Fits(size_t call) {
    ++steps_;
    if (traits_[call].only_reads) return model_.Sees(state_, call);
    return model_.After(state_, call).has_value() ||
           (model_.MayDoubt(call) && model_.After(state_, call, false).has_value());
  }

  void Place(size_t event, std::optional<SlotState> rows_before) {
    const size_t call = events_.CallOf(event);
    path_.push_back({.event = event, .before = progress_, .rows_before = std::move(rows_before)});
    progress_.latest = std::max(progress_.latest, traits_[call].from);
    placed_[call] = true;
    values_.OnPlaced(call);
    placed_hash_ ^= Mix(call);
    if (traits_[call].role != CallRole::kOptional) --must_place_;
    events_.TakeOut(event);
  }

  // The other way, once it was tried that conditions hold of which nobody knows.
  bool TryInDoubt(size_t event) {
    return model_.MayDoubt(events_.CallOf(event)) && TryPlace(event, false);
  }

  bool TryPlace(size_t event, bool doubts_hold) {
    const size_t call = events_.CallOf(event);
    const CallTraits& traits = traits_[call];
    const bool optional = traits.role == CallRole::kOptional;
    if (traits.role == CallRole::kOrdered && versions_.Next(progress_.ordered) != call)
      return false;
    if (progress_.latest > traits.over) return false;
    if (traits.earlier_twin.has_value() && !placed_[*traits.earlier_twin]) return false;
    ++steps_;
    std::optional<SlotState> after = model_.After(state_, call, doubts_hold);
    if (!after.has_value() || (optional && *after == state_)) return false;
    if (optional && progress_.idle_count == idle_max_) {
      left_out_ = true;
      return false;
    }
    const Progress progress = ProgressWith(call, *after);
    if (!LeavesVersions(progress)) return false;
    if (progress_.idle.has_value() && IsIdleInVain(call, *after, doubts_hold)) {
      return false;
    }
    if (versions_.IsAwaited(state_, *after, placed_)) return false;
    if (values_.IsAwaited(state_, *after)) return false;
    // What may follow depends on these as well.
    const uint64_t context =
        Mix(progress.written_since << 32 | progress.idle_count) ^ (optional ? Mix(~call) : 0);
    if (!visited_.emplace(placed_hash_ ^ Mix(call) ^ context, HashOfState(*after)).second)
      return false;
    Place(event, std::exchange(state_, *std::move(after)));
    path_.back().doubts_held = doubts_hold;
    progress_ = progress;
    return true;
  }

  Progress ProgressWith(size_t call, const SlotState& after) const {
    const CallTraits& traits = traits_[call];
    Progress progress = progress_;
    progress.latest = std::max(progress.latest, traits.from);
    const bool optional = traits.role == CallRole::kOptional;
    progress.idle = optional ? std::optional(call) : std::nullopt;
    progress.idle_count = optional ? progress.idle_count + 1 : 0;
    if (traits.role == CallRole::kOrdered) {
      ++progress.ordered;
      progress.newest = traits.version;
      progress.written_since = 0;
      return progress;
    }
    for (size_t key = 0; key < after.size(); ++key) {
      // A condition may have told the version of a row that is as it was.
      const bool is_learned = after[key].version_known && !state_[key].version_known;
      progress.written_since += is_learned || after[key] == state_[key] ? 0 : 1;
    }
    return progress;
  }

  // Every row that is written takes a version of its own.
  bool LeavesVersions(const Progress& progress) const {
    const std::optional<size_t> next = versions_.Next(progress.ordered);
    return !next.has_value() ||
           progress.newest + progress.written_since < traits_[*next].first_version;
  }

  // Whether the optional call right before this one, of which nobody has seen anything, was placed
  // in vain: all would be the same without it, or if it came later, which is tried as well.
  bool IsIdleInVain(size_t call, const SlotState& after, bool doubts_hold) {
    const CallTraits& idle = traits_[*progress_.idle];
    const bool optional = traits_[call].role == CallRole::kOptional;
    // Behind a call with a version, others may need the versions that are left there.
    const bool can_wait =
        traits_[call].from <= idle.over && traits_[call].role != CallRole::kOrdered;
    if ((idle.touched & traits_[call].touched) == 0 && can_wait) {
      return !optional || call < *progress_.idle;
    }
    steps_ += 2;
    const std::optional<SlotState> alone =
        model_.After(*path_.back().rows_before, call, doubts_hold);
    if (!alone.has_value()) return false;
    if (*alone == after) return true;
    if (optional || !can_wait) return false;
    return model_.After(*alone, *progress_.idle) == after;
  }

  // Whether an optional call is still possible, but was over before this call began.
  bool RulesOutOptionalCall(size_t call) const {
    for (size_t event = events_.first(); events_.IsInvocation(event); event = events_.next(event)) {
      const CallTraits& other = traits_[events_.CallOf(event)];
      if (other.role != CallRole::kOptional) continue;
      if (progress_.latest <= other.over && other.over < traits_[call].from) return true;
    }
    return false;
  }

  // Backtracks to the last call that had an alternative, and returns that call.
  std::optional<Undone> UndoChoice() {
    while (!path_.empty()) {
      Placed last = std::move(path_.back());
      path_.pop_back();
      const size_t call = events_.CallOf(last.event);
      events_.PutBack(last.event);
      placed_[call] = false;
      placed_hash_ ^= Mix(call);
      versions_.OnUndone(traits_[call]);
      values_.OnUndone(call);
      if (traits_[call].role != CallRole::kOptional) ++must_place_;
      progress_ = last.before;
      if (!last.rows_before.has_value()) {
        if (RulesOutOptionalCall(call)) return Undone{.event = last.event};
        continue;
      }
      state_ = *std::move(last.rows_before);
      return Undone{.event = last.event, .doubts_held = last.doubts_held};
    }
    return std::nullopt;
  }

  // The longest order found tells best where it went wrong.
  void NoteStuck() {
    if (path_.size() < longest_) return;
    size_t event = events_.first();
    while (events_.IsInvocation(event)) event = events_.next(event);
    if (event == 0) return;
    longest_ = path_.size();
    stuck_ = events_.CallOf(event);
    const auto write = std::find_if(path_.rbegin(), path_.rend(), [](const Placed& placed) {
      return placed.rows_before.has_value();
    });
    if (write != path_.rend()) before_stuck_ = events_.CallOf(write->event);
  }

  Judgement Invalid() const { return {.verdict = Verdict::kInvalid, .reason = WhereStuck()}; }

  std::string WhereStuck() const {
    std::string reason = "no order places " + Describe(calls_[stuck_]);
    if (before_stuck_.has_value()) {
      reason += " the best one had last " + Describe(calls_[*before_stuck_]);
    }
    return reason;
  }

  const History::Calls& calls_;
  const JudgeOptions options_;
  const size_t idle_max_;
  const Hindsight hindsight_;
  const SlotModel model_;
  const std::vector<CallTraits> traits_;
  VersionOrder versions_;
  AwaitedValues values_;
  EventList events_;

  SlotState state_;
  std::vector<bool> placed_;
  uint64_t placed_hash_ = 0;
  size_t must_place_ = 0;
  Progress progress_;
  bool left_out_ = false;
  std::vector<Placed> path_;
  // What was placed, and what came of it.
  absl::flat_hash_set<std::pair<uint64_t, uint64_t>> visited_;
  uint64_t steps_ = 0;
  size_t longest_ = 0;
  size_t stuck_ = 0;
  std::optional<size_t> before_stuck_;
};

History::Calls ToCalls(const std::vector<Operation>& operations) {
  History::Calls calls;
  calls.reserve(operations.size());
  for (const Operation& op : operations) {
    calls.push_back({.process = op.process,
                     .invoked = op.invoked,
                     .completed = op.completed,
                     .fate = op.fate,
                     .operations = {op}});
  }
  return calls;
}

}  // namespace

Judgement CheckLinearizable(const History::Calls& calls, const JudgeOptions& options) {
  // Most histories need no more than one at a time, and orders with many are very many.
  for (size_t idle_max = 1;; idle_max *= 2) {
    Search search(calls, options, idle_max);
    Judgement judgement = search.Run();
    if (judgement.verdict != Verdict::kInvalid || !search.left_out()) return judgement;
  }
}

Judgement CheckLinearizable(const std::vector<Operation>& operations, const JudgeOptions& options) {
  return CheckLinearizable(ToCalls(operations), options);
}

Judgement CheckVersions(const std::vector<Operation>& operations) {
  return CheckVersions(ToCalls(operations));
}

}  // namespace flotilla::simulation
