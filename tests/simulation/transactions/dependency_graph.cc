#include "tests/simulation/transactions/dependency_graph.h"

#include <algorithm>
#include <deque>
#include <string_view>
#include <utility>

#include "base/check.h"

namespace flotilla::simulation {

namespace {

// A cycle of the class has one edge of the kind `first`, and any number of the `others`.
struct CycleClass {
  std::string_view name;
  unsigned first;
  unsigned others;
};
constexpr unsigned kOfWrites = DependencyGraph::kWriteWrite | DependencyGraph::kWriteRead;
constexpr CycleClass kCycleClasses[] = {
    {"G0", DependencyGraph::kWriteWrite, DependencyGraph::kWriteWrite},
    {"G1c", DependencyGraph::kWriteRead, kOfWrites},
    {"G-single", DependencyGraph::kReadWrite, kOfWrites},
    {"G2", DependencyGraph::kReadWrite, kOfWrites | DependencyGraph::kReadWrite}};

}  // namespace

// A chain of moments stands for the quadratic number of pairs of calls.
DependencyGraph::DependencyGraph(const std::vector<Span>& spans) : calls_(spans.size()) {
  std::vector<std::pair<Duration, size_t>> ends;
  for (size_t call = 0; call < calls_; ++call) {
    if (spans[call].completed.has_value()) ends.emplace_back(*spans[call].completed, call);
  }
  std::ranges::sort(ends);
  edges_.resize(calls_ + ends.size());
  for (size_t i = 0; i < ends.size(); ++i) {
    Add(ends[i].second, calls_ + i, kRealTime);
    if (i > 0) Add(calls_ + i - 1, calls_ + i, kRealTime);
  }
  for (size_t call = 0; call < calls_; ++call) {
    const auto later = std::ranges::lower_bound(ends, std::pair(spans[call].invoked, size_t{0}));
    const auto earlier = static_cast<size_t>(later - ends.begin());
    if (earlier > 0) Add(calls_ + earlier - 1, call, kRealTime);
  }
}

void DependencyGraph::Add(size_t from, size_t to, Kind kind) {
  if (from != to) edges_[from].push_back({to, kind});
}

std::vector<size_t> DependencyGraph::UnsortableNodes() const {
  std::vector<size_t> incoming(edges_.size());
  for (const std::vector<Edge>& edges : edges_) {
    for (const Edge& edge : edges) ++incoming[edge.to];
  }
  std::vector<size_t> nodes;
  for (size_t node = 0; node < edges_.size(); ++node) {
    if (incoming[node] == 0) nodes.push_back(node);
  }
  while (!nodes.empty()) {
    const size_t sorted = nodes.back();
    nodes.pop_back();
    for (const Edge& edge : edges_[sorted]) {
      if (--incoming[edge.to] == 0) nodes.push_back(edge.to);
    }
  }
  for (size_t node = 0; node < edges_.size(); ++node) {
    if (incoming[node] > 0) nodes.push_back(node);
  }
  return nodes;
}

std::vector<DependencyGraph::Edge> DependencyGraph::FindPath(size_t from, size_t to,
                                                             unsigned kinds) const {
  // The edge by which each node was reached, reversed.
  std::vector<std::optional<Edge>> back(edges_.size());
  for (std::deque<size_t> queue{from}; !queue.empty() && !back[to]; queue.pop_front()) {
    for (const Edge& edge : edges_[queue.front()]) {
      if ((edge.kind & kinds) == 0 || back[edge.to].has_value()) continue;
      back[edge.to] = {queue.front(), edge.kind};
      queue.push_back(edge.to);
    }
  }
  std::vector<Edge> path;
  for (size_t node = to; back[to].has_value() && node != from; node = back[node]->to) {
    if (node < calls_) path.push_back({node, back[node]->kind});
  }
  std::ranges::reverse(path);
  return path;
}

std::optional<DependencyGraph::Cycle> DependencyGraph::FindCycle() const {
  const std::vector<size_t> suspects = UnsortableNodes();
  if (suspects.empty()) return std::nullopt;
  for (const unsigned time : {0U, unsigned{kRealTime}}) {
    for (const CycleClass& wanted : kCycleClasses) {
      for (const size_t node : suspects) {
        for (const Edge& edge : edges_[node]) {
          if (edge.kind != wanted.first) continue;
          std::vector<Edge> edges = FindPath(edge.to, node, wanted.others | time);
          if (edges.empty()) continue;
          edges.insert(edges.begin(), edge);
          return Cycle{std::string(wanted.name) + (time == 0 ? "" : "-realtime"), std::move(edges)};
        }
      }
    }
  }
  FLOTILLA_CHECK_MSG(false, "a call has completed before it was invoked");
}

}  // namespace flotilla::simulation
