#include "tests/simulation/cluster/world/snapshot_judge.h"

#include <algorithm>
#include <string>
#include <variant>

#include "base/check.h"
#include "node/node.h"

namespace flotilla::simulation {

namespace {

template <typename Value>
Value LoggedField(std::initializer_list<LogField> fields, std::string_view name) {
  const auto* const field = std::ranges::find(fields, name, &LogField::name);
  FLOTILLA_CHECK(field != fields.end());
  return std::get<Value>(field->value);
}

}  // namespace

void SnapshotJudge::OnLogged(NodeIndex node, std::string_view event,
                             std::initializer_list<LogField> fields) {
  if (event == "snapshot_receive_started")
    started_[{node, LoggedField<uint64_t>(fields, "shard")}] = run_.world.now();
  if (event != "snapshot_receive_failed") return;
  if (run_.options.atlas.damage != Duration::zero() || run_.HasBadDisk(node)) return;
  const Duration start = started_.at({node, LoggedField<uint64_t>(fields, "shard")});
  const auto error = LoggedField<std::string>(fields, "error");
  if (error.starts_with("the disk is full") && WasFullSince(node, start)) return;
  run_.record.Fail("snapshot: node " + std::to_string(node) + " received what it cannot use");
}

// A busy node reports a refusal seconds later, and by then the space may be back.
bool SnapshotJudge::WasFullSince(NodeIndex node, Duration time) const {
  const uint64_t least_free = node::NodeOptions().space.copies;
  return run_.host->machine(node).disk().UnusedBytes() < least_free ||
         run_.nemesis->ReturnedSpaceSince(node, time);
}

}  // namespace flotilla::simulation
