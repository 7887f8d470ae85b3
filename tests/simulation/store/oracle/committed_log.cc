#include "tests/simulation/store/oracle/committed_log.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/background_pool.h"
#include "base/check.h"
#include "node/peer/envelope.h"
#include "node/recovery/stopped_dir.h"
#include "raft/messages.h"
#include "tests/simulation/backup/tool_faults.h"

namespace flotilla::simulation::store {

void CommittedLog::OnSent(std::string_view envelope) {
  const auto take = [this](const node::PeerItem& item) {
    const auto* message = std::get_if<raft::Message>(&item);
    if (message == nullptr) return;
    const auto* append = std::get_if<raft::AppendRequest>(&message->body);
    if (append != nullptr) Add(message->group, append->prev_term, append->entries);
  };
  FLOTILLA_CHECK(node::ReadEnvelope(envelope, MonoTime(), take).ok());
}

std::vector<raft::Entry> CommittedLog::Between(ShardId shard, LogIndex after, LogIndex index,
                                               Term term) {
  std::vector<raft::Entry> entries;
  for (; index > after; index = LogIndex(index.value() - 1)) {
    for (const auto& machine : run_.host->machines()) {
      if (!sent_.contains(std::tuple(shard, index, term))) ReadFromDisk(*machine, shard);
    }
    const auto sent = sent_.find(std::tuple(shard, index, term));
    FLOTILLA_CHECK_MSG(sent != sent_.end(),
                       "an entry was applied that no leader has sent or stored");
    entries.push_back(sent->second.entry);
    term = sent->second.term_before;
  }
  std::ranges::reverse(entries);
  return entries;
}

void CommittedLog::Add(ShardId shard, Term before, std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) {
    sent_.try_emplace({shard, entry.index, entry.term}, Sent{entry, before});
    before = entry.term;
  }
}

// A damaged log gives nothing, which Between notices if it matters.
void CommittedLog::ReadFromDisk(SimMachine& machine, ShardId shard) {
  const auto disk = machine.disk().CloneAfterCrash(/*seed=*/0, CrashModel::LoseAllUnsynced());
  disk->SetOptions({});
  storage::MapEngineSource engines = CliEngines(*disk);
  DeferredBackgroundPool pool;
  Random random(0);
  const auto dir = node::StoppedDir::Open({"/data", *disk, machine.clock(), engines, pool, random});
  const storage::RecoveredGroup* const group = dir.ok() ? (*dir)->Find(shard) : nullptr;
  if (group == nullptr || group->entries.empty()) return;
  Term before = group->snapshot.term;
  const auto add = [&](std::span<const raft::Entry> entries) {
    Add(shard, std::exchange(before, entries.back().term), entries);
    return absl::OkStatus();
  };
  (*dir)
      ->ReadEntries(shard, group->snapshot.index.next(), group->entries.back().index, add)
      .IgnoreError();
}

}  // namespace flotilla::simulation::store
