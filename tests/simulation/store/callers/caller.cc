#include "tests/simulation/store/callers/caller.h"

#include <algorithm>
#include <chrono>
#include <span>

#include "flotilla/v1/kv.pb.h"
#include "tests/simulation/store/model/native_model.h"

namespace flotilla::simulation::store {

CommandDraws Caller::DrawAcrossSlots() const {
  std::vector<std::string> keys;
  for (size_t i = 0; i < context.options.slots[0].size(); ++i)
    keys.push_back(random.Pick(context.options.slots)[i]);
  return {context, keys, hurries, endpoint.database};
}

std::shared_ptr<Caller> NewCaller(CallerContext& context, const Login& login) {
  auto caller = std::make_shared<Caller>(Caller{context});
  caller->endpoint = {caller->AnyNode(), login};
  return caller;
}

std::function<void(Caller&)> Concurrently(std::function<void(Caller&)> action) {
  return [action = std::move(action)](Caller& caller) {
    const bool crosses = caller.context.options.Has(Feature::kTransactions);
    const std::vector<std::string> keys =
        (crosses ? caller.DrawAcrossSlots() : caller.DrawInSlot()).keys();
    const auto outcomes = std::make_shared<std::vector<bool>>();
    // The checker tries every order of the calls in a commit, so only one such action runs at a
    // time.
    const bool is_first = !std::exchange(caller.context.has_concurrent_action, true);
    const size_t size = is_first ? 4 : 1;
    while (caller.helpers.size() < size)
      caller.helpers.push_back(std::make_shared<Caller>(Caller{caller.context}));
    for (const std::shared_ptr<Caller>& one : std::span(caller.helpers).first(size)) {
      one->endpoint = caller.endpoint;
      one->hurries = caller.hurries;
      one->common_keys = keys;
      one->done = [&caller, outcomes, is_first, size](bool is_served) {
        outcomes->push_back(is_served);
        if (outcomes->size() < size) return;
        if (is_first) caller.context.has_concurrent_action = false;
        caller.done(std::ranges::min(*outcomes));
      };
      action(*one);
    }
  };
}

CommandDraws Caller::DrawAtomic() const {
  return context.options.Has(Feature::kTransactions) && random.Chance(1, 2) ? DrawAcrossSlots()
                                                                            : DrawInSlot();
}

std::vector<std::string> Caller::KeysIn(const KeyRange& range) const {
  std::vector<std::string> keys = context.options.all_keys;
  std::erase_if(keys, [&range](const std::string& key) { return !range.Contains(key); });
  return keys;
}

void Caller::FillHeader(v1::RequestHeader& header) const {
  if (endpoint.database != 0) header.set_keyspace(std::to_string(endpoint.database));
  header.set_timeout_ms(context.run.safety_phase ? 100U << random.Below(5) : 5'000);
}

NodeIndex Caller::AnyNode() const {
  const ClusterHost& host = *context.run.host;
  auto node = static_cast<NodeIndex>(random.Below(host.size()));
  for (NodeIndex left = host.size(); left > 0 && context.ports.ServerAt(node) == nullptr; --left)
    node = (node + 1) % host.size();
  return node;
}

void Caller::Pause(std::function<void()> then) const {
  const bool is_long = context.run.safety_phase && random.Chance(1, 8);
  context.run.After(random.Exponential(std::chrono::milliseconds(is_long ? 500 : 10)),
                    std::move(then));
}

Step SeeRows(SeenRows rows, bool has_values) {
  return [rows = std::move(rows), has_values](StepRun& run) {
    for (const auto& [key, row] : rows) SeeRow(run, key, *row, has_values);
  };
}

Step CountKey(const std::string& name, const std::string& key) {
  return [words = Words{name, key}](StepRun& run) { RunRedisCommand(run, words, ""); };
}

void AddForEachSlot(Request& request, const SeenRows& rows, bool has_values) {
  std::map<sharding::Slot, SeenRows> slots;
  for (const auto& row : rows) slots[sharding::SlotOf(row.first)].insert(row);
  for (auto& [slot, of_slot] : slots) request.Add(SeeRows(std::move(of_slot), has_values));
}

void AddStaleRows(Request& request, const SeenRows& rows, uint64_t lag_ms) {
  for (const auto& seen : rows) {
    Chain& chain = request.Add([seen](StepRun& run) {
      if (!IsPastDeadline(run, seen.first) || !seen.second->key().empty())
        SeeRow(run, seen.first, *seen.second);
    });
    chain.stale_key = NameIn(chain.context.database, seen.first);
    chain.stale_since = request.sent().time - request.context().time.LongestTime(lag_ms);
  }
}

}  // namespace flotilla::simulation::store
