#include "sharding/planner/share_balance.h"

#include <algorithm>
#include <set>
#include <utility>

namespace flotilla::sharding {

namespace {

// The search for one chain, breadth first, so that it is a shortest one.
class ChainSearch {
 public:
  // `holders` ascend: the emptiest first.
  ChainSearch(const std::vector<Holder>& holders, FindStep find_step)
      : holders_(holders), find_step_(find_step), hopeless_(holders.size(), false) {}

  StepGroup From(size_t start, size_t longest) {
    if (hopeless_[start]) return {};
    bool met_recipient = false;
    visited_ = {Visit{start, 0, std::nullopt}};
    std::vector<bool> reached(holders_.size(), false);
    reached[start] = true;
    size_t begin = 0;
    for (size_t length = 1; length <= longest; ++length) {
      const size_t end = visited_.size();
      if (begin == end) {
        if (!met_recipient) RuleOutVisited(holders_[start].share);
        break;
      }
      for (; begin < end; ++begin) {
        for (size_t next = 0; next < holders_.size(); ++next) {
          const bool receives = MakesMoreEven(holders_[start].share, holders_[next].share);
          if (reached[next] || (length == longest && !receives)) continue;
          std::optional<Step> step =
              find_step_(holders_[visited_[begin].holder].node, holders_[next].node);
          if (!step.has_value()) continue;
          reached[next] = true;
          visited_.push_back({next, begin, std::move(step)});
          if (!receives) continue;
          met_recipient = true;
          if (StepGroup chain = ChainTo(visited_.size() - 1); !chain.empty()) return chain;
        }
      }
    }
    return {};
  }

 private:
  struct Visit {
    size_t holder;
    size_t before;             // index of the visit that it was reached from
    std::optional<Step> step;  // that leads here
  };

  // No step leads out of the visited holders, and none of them should get anything from `start`. So
  // a search from one that is no fuller fails too. Zones of unequal size keep a cluster so for
  // ever.
  void RuleOutVisited(const WeightedCount& start) {
    for (const Visit& visit : visited_) {
      if (!GivesBefore(holders_[visit.holder].share, start)) hopeless_[visit.holder] = true;
    }
  }

  // Returns an empty chain if one shard would take two steps: each step was validated only alone.
  StepGroup ChainTo(size_t visit) const {
    StepGroup chain;
    std::set<ShardId> shards;
    for (; visited_[visit].step.has_value(); visit = visited_[visit].before) {
      chain.push_back(*visited_[visit].step);
      if (!shards.insert(ShardOf(chain.back())).second) return {};
    }
    return chain;
  }

  const std::vector<Holder>& holders_;
  FindStep find_step_;
  std::vector<Visit> visited_;
  std::vector<bool> hopeless_;  // by holder
};

bool IsEmptier(const Holder& a, const Holder& b) {
  if (IsNextBefore(a.share, b.share)) return true;
  if (IsNextBefore(b.share, a.share)) return false;
  return a.node < b.node;
}

}  // namespace

StepGroup EvenOut(std::vector<Holder> holders, size_t longest, FindStep find_step) {
  std::sort(holders.begin(), holders.end(), IsEmptier);
  ChainSearch search(holders, find_step);
  for (const size_t length : {size_t{1}, longest}) {
    for (size_t i = holders.size(); i > 0; --i) {
      // The emptiest node is the best recipient, so other recipients can help only if it does.
      if (!MakesMoreEven(holders[i - 1].share, holders.front().share)) continue;
      if (StepGroup steps = search.From(i - 1, length); !steps.empty()) return steps;
    }
  }
  return {};
}

}  // namespace flotilla::sharding
