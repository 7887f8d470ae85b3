#include "tests/simulation/transactions/list_judge.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/simulation/transactions/dependency_graph.h"

namespace flotilla::simulation {

namespace {

std::vector<DependencyGraph::Span> SpansOf(const ListHistory& history) {
  std::vector<DependencyGraph::Span> spans;
  for (const ListCall& call : history.calls) {
    spans.push_back({call.invoked});
    if (call.fate == CallFate::kCommitted) spans.back().completed = call.completed;
  }
  return spans;
}

std::string_view NameOfEdge(DependencyGraph::Kind kind) {
  if (kind == DependencyGraph::kWriteWrite) return "ww";
  if (kind == DependencyGraph::kWriteRead) return "wr";
  return kind == DependencyGraph::kReadWrite ? "rw" : "real time";
}

class ListJudge {
 public:
  explicit ListJudge(const ListHistory& history) : history_(history), graph_(SpansOf(history)) {
    for (size_t call = 0; call < history.calls.size(); ++call) {
      for (const ListStep& step : history.calls[call].steps) {
        if (step.is_append()) appends_[step.element] = {call, &step.key};
      }
    }
  }

  std::string Judge() {
    for (const auto& [key, list] : history_.final_lists) {
      if (std::string wrong = CheckElements(key, list); !wrong.empty()) return wrong;
      for (size_t i = 0; i < list.size(); ++i) {
        appends_.at(list[i]).position = i;
        if (i > 0) graph_.Add(CallOf(list[i - 1]), CallOf(list[i]), DependencyGraph::kWriteWrite);
      }
    }
    for (size_t call = 0; call < history_.calls.size(); ++call) {
      const std::string wrong = CheckCall(call);
      if (!wrong.empty()) return absl::StrCat(wrong, "; ", Describe(call, nullptr));
    }
    const std::optional<DependencyGraph::Cycle> cycle = graph_.FindCycle();
    return cycle.has_value() ? Describe(*cycle) : "";
  }

 private:
  struct Appended {
    size_t call = 0;
    const std::string* key = nullptr;
    std::optional<size_t> position{};  // in the final list
  };

  size_t CallOf(uint64_t element) const { return appends_.at(element).call; }

  std::string CheckElements(const std::string& key, const Elements& list) const {
    absl::flat_hash_set<uint64_t> seen;
    for (const uint64_t element : list) {
      const auto wrong = [&](std::string_view name, std::string_view how) {
        return absl::StrCat(std::string(name), ": ", key, " has ", element, std::string(how));
      };
      const auto append = appends_.find(element);
      if (append == appends_.end() || *append->second.key != key) return wrong("invented", "");
      if (!seen.insert(element).second) return wrong("repeated", " twice");
      if (history_.calls[append->second.call].fate == CallFate::kAborted) {
        return wrong("G1a", ", whose call was aborted");
      }
    }
    return "";
  }

  std::string CheckCall(size_t number) {
    const ListCall& call = history_.calls[number];
    size_t applied = 0;
    size_t missing = 0;
    for (const ListStep& step : call.steps) {
      if (step.is_append()) ++(appends_.at(step.element).position.has_value() ? applied : missing);
    }
    if (applied > 0 && missing > 0) return "torn: the final lists have a part of a call";
    if (applied == 0 && call.fate != CallFate::kCommitted) return "";
    if (missing > 0) return "lost: the final lists lack a committed call";
    for (size_t step = 0; step < call.steps.size(); ++step) {
      if (std::string wrong = CheckStep(number, step); !wrong.empty()) return wrong;
    }
    return "";
  }

  std::string CheckStep(size_t call, size_t index) {
    const std::vector<ListStep>& steps = history_.calls[call].steps;
    const ListStep& step = steps[index];
    Elements own;
    for (const ListStep& earlier : std::span(steps).first(index)) {
      if (earlier.is_append() && earlier.key == step.key) own.push_back(earlier.element);
    }
    if (!step.is_append()) return CheckRead(call, step, own);
    const bool is_in_order =
        own.empty() || appends_.at(own.back()).position < appends_.at(step.element).position;
    return is_in_order ? "" : "internal: the appends to " + step.key + " are out of order";
  }

  // `own` is what the call has appended to the key before the read.
  std::string CheckRead(size_t call, const ListStep& read, const Elements& own) {
    static const Elements kEmpty;
    const auto found = history_.final_lists.find(read.key);
    const Elements& all = found == history_.final_lists.end() ? kEmpty : found->second;
    const Elements& list = read.list;
    if (std::ranges::mismatch(list, all).in1 != list.end()) {
      const std::string wrong = CheckElements(read.key, list);
      return wrong.empty() ? "diverged: " + read.key + " ends as " + absl::StrJoin(all, " ")
                           : wrong;
    }
    const size_t before = list.size() - std::min(own.size(), list.size());
    if (!std::ranges::equal(std::span(list).subspan(before), own) ||
        (before > 0 && CallOf(list[before - 1]) == call)) {
      return "internal: a read of " + read.key + " does not match the call's own appends";
    }
    const bool has_next = before < all.size();
    if (has_next) graph_.Add(call, CallOf(all[before]), DependencyGraph::kReadWrite);
    if (before == 0) return "";
    const size_t writer = CallOf(list[before - 1]);
    graph_.Add(writer, call, DependencyGraph::kWriteRead);
    if (!has_next || CallOf(all[before]) != writer) return "";
    return "G1b: a read of " + read.key + " ends between two appends of one call";
  }

  // With `keys`, it leaves out the reads of other keys.
  std::string Describe(size_t number, const absl::flat_hash_set<std::string>* keys) const {
    const auto micros = [](Duration time) { return time / std::chrono::microseconds(1); };
    const ListCall& call = history_.calls[number];
    std::string text = absl::StrCat("call ", number, " (", micros(call.invoked), " to ");
    absl::StrAppend(&text,
                    call.fate == CallFate::kCommitted ? absl::StrCat(micros(call.completed)) : "?",
                    " us");
    for (const ListStep& step : call.steps) {
      if (step.is_append()) {
        absl::StrAppend(&text, ", ", step.key, " += ", step.element);
      } else if (keys == nullptr || keys->contains(step.key)) {
        absl::StrAppend(&text, ", ", step.key, " = [", absl::StrJoin(step.list, " "), "]");
      }
    }
    return text + ")";
  }

  std::string Describe(const DependencyGraph::Cycle& cycle) const {
    absl::flat_hash_set<std::string> written;
    for (const DependencyGraph::Edge& edge : cycle.edges) {
      for (const ListStep& step : history_.calls[edge.to].steps) {
        if (step.is_append()) written.insert(step.key);
      }
    }
    std::string text = absl::StrCat(cycle.name, ": call ", cycle.edges.back().to);
    for (const DependencyGraph::Edge& edge : cycle.edges) {
      absl::StrAppend(&text, " -", std::string(NameOfEdge(edge.kind)), "-> ",
                      Describe(edge.to, &written));
    }
    return text;
  }

  const ListHistory& history_;
  DependencyGraph graph_;
  absl::flat_hash_map<uint64_t, Appended> appends_;  // by element
};

}  // namespace

std::string JudgeLists(const ListHistory& history) { return ListJudge(history).Judge(); }

}  // namespace flotilla::simulation
