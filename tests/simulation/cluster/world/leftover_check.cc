#include "tests/simulation/cluster/world/leftover_check.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "kv/metadata/metadata.h"
#include "kv/rows/rows.h"
#include "node/node.h"
#include "storage/wal/log_format.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

constexpr std::string_view kShardsDir = "/data/shards/";
constexpr std::string_view kLogPrefix = "/data/log/";
// The spares are the next segment and the files that the log keeps for later segments.
constexpr size_t kSparesMax = 4;

// Returns the first component of `path` below `dir`.
std::string FirstPart(std::string_view path, std::string_view dir) {
  const std::string_view rest = path.substr(dir.size());
  return std::string(rest.substr(0, rest.find('/')));
}
std::string StateDir(const std::string& file) { return file.substr(0, file.rfind('/')); }

// Returns an empty text if every state file belongs to a replica of the node, and each replica has
// one state.
std::string StrangeState(const SimDisk& disk, const std::set<std::string>& shards) {
  std::map<std::string, std::string> states;
  for (const std::string& file : disk.FilesBelow("/data/shards")) {
    const std::string shard = FirstPart(file, kShardsDir);
    if (!shards.contains(shard)) return file + ", and there is no replica of that shard";
    const std::string& state = states.try_emplace(shard, StateDir(file)).first->second;
    if (state != StateDir(file)) return StateDir(file) + " beside " + state;
  }
  return "";
}

// Describes log files beyond the segments in use and the few spares.
std::string StrangeSegment(const SimDisk& disk, uint64_t bytes_in_use) {
  uint64_t bytes = 0;
  size_t spares = 0;
  for (const std::string& file : disk.FilesBelow("/data/log")) {
    const std::string name = FirstPart(file, kLogPrefix);
    if (storage::IsSpareFileName(name)) ++spares;
    if (storage::ParseSegmentFileName(name).has_value()) bytes += disk.Peek(file).size();
    if (name.ends_with(".tmp")) return file;
  }
  if (spares > kSparesMax) return std::to_string(spares) + " spare log segments";
  if (bytes <= bytes_in_use) return "";
  return std::to_string(bytes) + " bytes of log segments, of which the log uses " +
         std::to_string(bytes_in_use);
}

// Looks for rows of expired sessions. Each applied entry deletes some of them.
std::string StrangeSession(const storage::StateReader& view, const kv::AppliedState& state) {
  std::map<kv::SessionToken, Duration> used;
  const auto rows = view.NewIterator();
  for (rows->Seek(kv::SessionRowsBegin()); rows->Valid(); rows->Next()) {
    if (rows->key() >= kv::SessionRowsEnd()) break;
    const auto id = kv::DecodeSessionRowKey(rows->key());
    const auto row = kv::DecodeSessionRow(rows->value());
    if (!id.ok() || !row.ok()) return "a session row that cannot be read";
    Duration& last = used[id->token];
    last = std::max(last, row->time);
  }
  const Duration life = state.session_limits.idle_expiry;
  const bool any_expired = std::any_of(used.begin(), used.end(), [&](const auto& session) {
    return state.session_time - session.second > life;
  });
  return any_expired ? "a session that has expired" : "";
}

}  // namespace

std::string StrangeRow(const storage::Engine& engine, ShardId shard) {
  const auto view = engine.OpenView();
  const auto state = view.ok() ? kv::LoadApplied(**view, shard) : view.status();
  if (!state.ok()) return "a state that cannot be read: " + state.status().ToString();
  const auto rows = (*view)->NewIterator();
  if (shard != kv::kMetadataShard) {
    for (rows->Seek(kv::AllDataRowsBegin()); rows->Valid(); rows->Next()) {
      if (rows->key() >= kv::AllDataRowsEnd()) break;
      const std::string_view key = kv::UserKey(rows->key());
      if (!state->descriptor.slot_range.Contains(sharding::SlotOf(key))) {
        return "a row of key " + std::string(key) + ", which is another shard's";
      }
    }
  }
  return StrangeSession(**view, *state);
}

std::string GarbageCheck::WhatIsKept(NodeIndex node) {
  std::string kept;
  for (const auto& [dir, engine] : run_.host->engines(node).open()) {
    if (within_rule_.contains({node, dir})) continue;
    const absl::StatusOr<storage::SpaceUse> use = engine->MeasureSpace();
    if (!use.ok()) return "a state that cannot be measured: " + use.status().ToString();
    const uint64_t live = use->bytes - use->garbage_bytes;
    if (use->garbage_bytes <= live + run_.options.node.reclaim_slack_bytes) {
      within_rule_.emplace(node, dir);
    } else {
      kept = std::to_string(use->garbage_bytes) + " bytes of garbage beside " +
             std::to_string(live) + " of rows in " + dir;
    }
  }
  return kept;
}

bool LeftoverCheck::AwaitTidiness() {
  // The probe writes for a while, because only applied entries delete expired sessions.
  run_.promptness->Start(milliseconds(20));
  runner_.RunUntil(run_.world.now() + std::chrono::seconds(2));
  run_.promptness->Stop();
  const Duration end = run_.world.now() + run_.options.liveness_limit;
  // All nodes are polled together. One after the other, their waits would add up.
  std::vector<NodeIndex> untidy = supervisor_.core();
  const auto is_tidy = [&](NodeIndex node) {
    const std::string left = supervisor_.IsDownForGood(node) ? "" : WhatIsLeftOver(node);
    if (!left.empty() && run_.world.now() >= end)
      run_.record.Fail("leftover: node " + ToString(NodeOf(node)) + " keeps " + left);
    return left.empty();
  };
  while (!run_.record.failed()) {
    std::erase_if(untidy, is_tidy);
    if (untidy.empty()) break;
    run_.record.Mark("cluster.left_over");
    runner_.RunUntil(run_.world.now() + milliseconds(100));
  }
  return !run_.record.failed();
}

std::string LeftoverCheck::WhatIsLeftOver(NodeIndex node) {
  const WatchedNode* const process = run_.host->node(node);
  if (process == nullptr) return "a process that does not run";
  const MonoTime due = run_.host->machine(node).clock().Now() - milliseconds(100);
  if (const size_t overdue = process->Overdue(due); overdue > 0) {
    return std::to_string(overdue) + " requests without an answer";
  }
  const node::NodeStatus status = process->Status();
  std::vector<node::ReplicaStatus> replicas = status.replicas;
  if (status.metadata.replica.has_value()) replicas.push_back(*status.metadata.replica);
  std::set<std::string> shards;
  for (const node::ReplicaStatus& replica : replicas) {
    shards.insert(ToString(replica.shard));
    if (!standstill_.asks_steadily() && replica.pending_writes + replica.pending_reads > 0) {
      return "requests that wait in shard " + ToString(replica.shard);
    }
  }
  const SimDisk& disk = run_.host->machine(node).disk();
  const WatchedEngineSource::OpenEngines& engines = run_.host->engines(node).open();
  if (engines.size() > replicas.size()) return "an engine that no replica uses";
  if (std::string strange = StrangeState(disk, shards); !strange.empty()) return strange;
  if (std::string strange = StrangeSegment(disk, status.log.bytes); !strange.empty()) {
    return strange;
  }
  for (const auto& [dir, engine] : engines) {
    const ShardId shard = ShardOfState(dir);
    const std::string strange = StrangeRow(*engine, shard);
    if (!strange.empty()) return strange + " in shard " + ToString(shard);
  }
  return garbage_.WhatIsKept(node);
}

}  // namespace flotilla::simulation
