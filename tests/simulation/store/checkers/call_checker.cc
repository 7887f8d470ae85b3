#include "tests/simulation/store/checkers/call_checker.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"

namespace flotilla::simulation::store {

namespace {

class CallChecker {
 public:
  CallChecker(const Timeline& timeline, const CallHistory& history)
      : timeline_(timeline),
        history_(history),
        chains_(history.chains),
        counts_(chains_.size(), {INT64_MAX, INT64_MIN}) {}

  std::string Check(size_t end) {
    std::multimap<size_t, size_t> unsent;
    for (size_t i = 0; i < chains_.size(); ++i) unsent.emplace(chains_[i].context.sent.position, i);
    for (size_t position = 0; position <= end; ++position) {
      for (auto [chain, last] = unsent.equal_range(position); chain != last; ++chain)
        Open(chain->second);
      std::string broken = EndChains(position, position == end);
      if (broken.empty() && position < end && !timeline_[position].is_expiry)
        broken = AssignCommit(position);
      if (!broken.empty()) return broken;
    }
    return CheckSums();
  }

 private:
  struct StepId {
    size_t chain = 0;
    size_t step = 0;
    auto operator<=>(const StepId&) const = default;
  };
  // The steps that may have made one commit, in their order.
  using Explanation = std::vector<StepId>;
  // The steps before `next` have happened by the position.
  struct Progress {
    size_t next = 0;
    size_t position = 0;
    auto operator<=>(const Progress&) const = default;
  };
  // Equal calls can explain the same commit, so there are several assignments until they are
  // answered. Each has the progress of the answered chains, and the other steps that are used up.
  using Assignments = std::map<std::map<size_t, Progress>, std::set<StepId>>;

  struct Trial {
    bool may_go_on = false;  // further steps may complete the commit
    bool has_changes = false;
    bool last_has_written = false;
  };

  bool IsDone(size_t chain) const { return chains_[chain].fate == Chain::Fate::kDone; }
  bool MustBePlaced(size_t chain) const { return IsDone(chain) && !needs_no_commit_[chain]; }

  // A step that can happen without a change may take a commit, but need not. Otherwise two range
  // deletes would have an assignment for each way of dividing their keys.
  void Open(size_t index) {
    const Chain& chain = chains_[index];
    needs_no_commit_[index] = IsDone(index) && chain.steps.size() == 1 &&
                              CanReach({}, {index, 1}, chain.context.answered.position);
    if (!needs_no_commit_[index] || !chain.writable.empty() || chain.batch != 0)
      open_.push_back(index);
  }

  // Runs the steps in all the ways that they can go.
  Trial Try(const Explanation& steps, size_t position, bool commits) {
    Trial trial;
    std::vector<bool> choices;
    while (true) {
      StepRun run(timeline_, position, commits, choices);
      bool has_written = false;
      for (const auto& [chain, step] : steps)
        has_written = run.Run(chains_[chain].steps[step], chains_[chain].context);
      if (run.is_possible() && !run.HasStrayChange()) {
        trial.may_go_on = true;
        trial.last_has_written |= has_written;
        if (run.HasExpectedChanges()) {
          trial.has_changes = true;
          NoteCount(steps[0].chain, run.count());
        }
      }
      while (!choices.empty() && choices.back()) choices.pop_back();
      if (choices.empty()) return trial;
      choices.back() = true;
    }
  }

  void NoteCount(size_t chain, int64_t count) {
    counts_[chain] = {std::min(counts_[chain].min, count), std::max(counts_[chain].max, count)};
  }

  // A replica lacks a transaction until its shard has finished it.
  size_t FirstPosition(const Chain& chain) const {
    const auto versions = timeline_.keys().find(chain.stale_key);
    if (versions == timeline_.keys().end()) return chain.context.sent.position;
    for (const Timeline::Version& version : versions->second) {
      if (timeline_[version.commit].finished >= chain.stale_since)
        return std::min(version.commit, chain.context.sent.position);
    }
    return chain.context.sent.position;
  }

  // Whether the chain's steps before `step` can have happened by `last` without further changes.
  bool CanReach(const Assignments::key_type& known, StepId goal, size_t last) {
    Progress at = known.contains(goal.chain) ? known.at(goal.chain)
                                             : Progress{0, FirstPosition(chains_[goal.chain])};
    while (at.next < goal.step && at.position <= last) {
      ++(Try({{goal.chain, at.next}}, at.position, false).has_changes ? at.next : at.position);
    }
    return at.next == goal.step;
  }

  // If either of two optional steps can have made a commit, neither counts as used up.
  static void Merge(Assignments& all, Assignments::key_type progress,
                    const std::set<StepId>& used) {
    const auto [place, is_new] = all.try_emplace(std::move(progress), used);
    if (!is_new)
      std::erase_if(place->second, [&used](StepId step) { return !used.contains(step); });
  }

  std::string EndChains(size_t position, bool is_last) {
    const auto ends = [&](size_t chain) {
      return chains_[chain].fate != Chain::Fate::kUnknown &&
             (is_last || chains_[chain].context.answered.position == position);
    };
    for (const size_t chain : open_) {
      if (!ends(chain)) continue;
      for (auto& [progress, used] : assignments_) used.erase({chain, 0});
      if (!MustBePlaced(chain)) continue;
      Assignments kept;
      while (!assignments_.empty()) {
        auto one = assignments_.extract(assignments_.begin());
        if (!CanReach(one.key(), {chain, chains_[chain].steps.size()}, position)) continue;
        one.key().erase(chain);
        Merge(kept, std::move(one.key()), one.mapped());
      }
      if (kept.empty()) return "impossible answer: " + *chains_[chain].text;
      assignments_ = std::move(kept);
    }
    std::erase_if(open_, ends);
    return "";
  }

  // An explanation begins and ends with a step that writes. CanReach places the reads around it.
  void Extend(Explanation& steps, StepId next, size_t commit, std::vector<Explanation>& found) {
    steps.push_back(next);
    const Trial trial = Try(steps, commit, true);
    if (trial.has_changes && trial.last_has_written) found.push_back(steps);
    if (trial.may_go_on && (trial.last_has_written || steps.size() > 1)) {
      const Chain& chain = chains_[next.chain];
      if (next.step + 1 < chain.steps.size()) {
        Extend(steps, {next.chain, next.step + 1}, commit, found);
      } else if (chain.continues_in_next) {
        for (size_t step = 0; step < chains_[next.chain + 1].steps.size(); ++step)
          Extend(steps, {next.chain + 1, step}, commit, found);
      }
      // Calls with unknown outcomes fit in any order, so only their number bounds the search.
      const size_t unknown =
          std::ranges::count_if(steps, [this](StepId one) { return !IsDone(one.chain); });
      const bool has_room = std::max<size_t>(unknown, 1) < timeline_[commit].shares;
      for (size_t i = 0; i < open_.size() && chain.batch != 0 && has_room; ++i) {
        if (MayJoin(steps, open_[i])) Extend(steps, {open_[i], 0}, commit, found);
      }
    }
    steps.pop_back();
  }

  bool MayJoin(const Explanation& steps, size_t index) const {
    const Chain& chain = chains_[index];
    return std::ranges::all_of(steps, [&](StepId step) {
      const Chain& other = chains_[step.chain];
      return step.chain != index && other.batch == chain.batch &&
             other.context.database == chain.context.database &&
             other.context.sent.time <= chain.context.answered.time &&
             chain.context.sent.time <= other.context.answered.time;
    });
  }

  bool MayHaveMade(size_t index, const Commit& commit) const {
    const Chain& chain = chains_[index];
    if (chain.writable.empty()) return false;
    // The other calls of its batch may have written the other keys, or deleted what it has created.
    if (chain.batch != 0 && commit.shares > 1) return true;
    if (commit.changes.empty() && !IsDone(index)) return false;
    return std::ranges::all_of(commit.changes, [&chain](const auto& change) {
      return IsLeaseName(change.first) || chain.writable.contains(change.first);
    });
  }

  std::string AssignCommit(size_t commit) {
    std::vector<Explanation> found;
    Explanation steps;
    for (const size_t chain : open_) {
      if (!MayHaveMade(chain, timeline_[commit])) continue;
      for (size_t step = 0; step < chains_[chain].steps.size(); ++step)
        Extend(steps, {chain, step}, commit, found);
    }
    // A commit without changes has created a key and deleted it again. It needs no explanation.
    Assignments next = timeline_[commit].changes.empty() ? assignments_ : Assignments();
    Duration first_sent = Duration::max();
    for (const Explanation& explanation : found) {
      for (auto [progress, used] : std::vector<std::pair<Assignments::key_type, std::set<StepId>>>(
               assignments_.begin(), assignments_.end())) {
        if (Assign(explanation, commit, progress, used)) Merge(next, std::move(progress), used);
      }
      first_sent = std::min(first_sent, chains_[explanation[0].chain].context.sent.fast);
    }
    assignments_ = std::move(next);
    if (!assignments_.empty()) return CheckAging(timeline_[commit], first_sent);
    if (found.empty()) return "impossible write: no call explains " + timeline_.Describe(commit);
    return "repeated or reordered: " + timeline_.Describe(commit) + ", by " +
           *chains_[found[0][0].chain].text;
  }

  bool Assign(const Explanation& explanation, size_t commit, Assignments::key_type& progress,
              std::set<StepId>& used) {
    for (const StepId step : explanation) {
      if (MustBePlaced(step.chain)) {
        if (!CanReach(progress, step, commit)) return false;
        progress[step.chain] = {step.step + 1, commit + 1};
      } else if (!used.insert(step).second) {
        return false;
      }
    }
    return true;
  }

  // A TTL counts from no earlier than the sending of its call.
  std::string CheckAging(const Commit& commit, Duration sent) const {
    constexpr int64_t kRoundingMs = 2;
    for (const auto& [key, state] : commit.changes) {
      if (state == nullptr || state->deadline_ms == 0) continue;
      const int64_t start_ms = commit.TimeOf(key)->clock_ms;
      for (const Timeline::Tick& tick : timeline_.TicksSince(key, commit.time)) {
        const int64_t aged_ms = std::min(tick.clock_ms, state->deadline_ms) - start_ms;
        const int64_t passed_ms = (tick.fast - sent) / std::chrono::milliseconds(1);
        if (aged_ms > passed_ms + kRoundingMs) {
          return absl::StrCat("expires early: ", DescribeKey(key, state), " ages by ", aged_ms,
                              " ms within ", passed_ms);
        }
        if (state->HasExpired(tick.clock_ms)) break;
      }
    }
    return "";
  }

  std::string CheckSums() {
    for (const CallHistory::Sum& sum : history_.sums) {
      NumberRange range;
      for (size_t chain = sum.begin; chain < sum.end; ++chain) {
        const StepContext& context = chains_[chain].context;
        if (!IsDone(chain)) NoteCount(chain, 0);
        for (size_t at = context.sent.position; at <= context.answered.position; ++at)
          Try({{chain, 0}}, at, false);
        range = {range.min + counts_[chain].min, range.max + counts_[chain].max};
      }
      if (!range.Contains(sum.total))
        return "impossible answer: the count of " + *chains_[sum.begin].text;
    }
    return "";
  }

  const Timeline& timeline_;
  const CallHistory& history_;
  const std::vector<Chain>& chains_;
  std::vector<NumberRange> counts_;  // what each chain may have counted
  std::vector<size_t> open_;         // the chains that may happen at the present position
  std::vector<bool> needs_no_commit_ = std::vector<bool>(chains_.size());
  Assignments assignments_{Assignments::value_type()};
};

}  // namespace

std::string CheckCalls(const Timeline& timeline, size_t end, const CallHistory& history) {
  return CallChecker(timeline, history).Check(end);
}

}  // namespace flotilla::simulation::store
