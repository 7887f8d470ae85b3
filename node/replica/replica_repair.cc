#include "node/replica/replica_repair.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"
#include "node/replica/start/table_check.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kBetweenRepairRequests, 250ms, 100ms);

}  // namespace

absl::Status ReplicaRepair::DamageOf(const ReplicaStart& start) {
  if (!start.table_damage.ok() || start.lost.empty()) return start.table_damage;
  return absl::DataLossError("the log has lost entries between " +
                             ToString(start.lost.front().first) + " and " +
                             ToString(start.lost.back().last));
}

ReplicaRepair::ReplicaRepair(ReplicaShared& shared, const HistoryCheck& history_check,
                             LogTrimmer& trimmer, SnapshotSender& sender,
                             const SnapshotInstaller& installer, const ReplicaStart& start)
    : shared_(shared),
      context_(shared.context),
      history_check_(history_check),
      trimmer_(trimmer),
      sender_(sender),
      installer_(installer),
      table_damage_(start.table_damage),
      began_with_lost_(!start.lost.empty()),
      lost_(start.lost),
      check_tables_at_(start.check_tables_at) {}

// --- The damaged replica.

void ReplicaRepair::Tick() {
  if (!shared_.IsDamaged() || !shared_.phase.is_running() || is_restoring_) return;
  // Only a new core can do without the payloads that stood in for the lost ones.
  if (lost_.empty() && began_with_lost_) return shared_.restart(table_damage_);
  // A running check goes on, because a copy that does not fit is offered again and again.
  if (installer_.IsReceiving()) return;
  if (shared_.Now() >= ask_at_) Ask();
  CheckTablesWhenDue();
}

void ReplicaRepair::Ask() {
  ask_at_ = shared_.Now() + kBetweenRepairRequests;
  const std::vector<raft::Member> members = shared_.core.configuration().AllMembers();
  // Its own turn is useful too, because an error of a read may have passed.
  const NodeId next = members[requests_++ % members.size()].node;
  LogIndex at_least = shared_.core.Status().first_index.prev();
  if (!lost_.empty()) {
    AskForEntries(next);
    // A copy costs far more, so all members are first asked for the entries.
    if (requests_ <= members.size()) return;
    at_least = lost_.front().first;
  }
  const NodeId leader = shared_.core.leader().node;
  const NodeId source = leader.is_none() || leader == shared_.self.node ? next : leader;
  if (source != shared_.self.node)
    context_.Send(source, CopyRequest{shared_.shard, shared_.self, at_least});
}

void ReplicaRepair::AskForEntries(NodeId node) {
  const auto [first, last] = lost_.front();
  const EntryRequest request{shared_.shard, shared_.self, *shared_.core.TermAt(first), first, last};
  node == shared_.self.node ? OnEntryRequest(request) : context_.Send(node, request);
}

void ReplicaRepair::OnEntryAnswer(EntryAnswer answer) {
  if (!shared_.phase.is_running() || is_restoring_ || lost_.empty() || answer.commands.empty() ||
      answer.first != lost_.front().first) {
    return;
  }
  const LogIndex last = answer.first + (answer.commands.size() - 1);
  // After a rollback, two leaders may have written different entries in one term.
  const LogHistory& history = shared_.copy_history.log;
  if (last > lost_.front().last || shared_.core.TermAt(last) != answer.term ||
      history.Compare(answer.history, last) == Agreement::kDifferent) {
    return;
  }
  storage::RestoreRecord record;
  for (std::string& command : answer.commands) {
    record.entries.push_back({answer.first + record.entries.size(), answer.term,
                              raft::EntryKind::kCommand, MakeBytes(std::move(command))});
  }
  is_restoring_ = true;
  context_.log.Enqueue(shared_.shard, std::move(record),
                       shared_.Alive([this, first = answer.first, last, from = answer.from.node] {
                         OnRestored(first, last);
                         if (!lost_.empty() && shared_.phase.is_running()) AskForEntries(from);
                       }));
  shared_.RequestTurn();
}

void ReplicaRepair::OnRestored(LogIndex first, LogIndex last) {
  is_restoring_ = false;
  requests_ = 0;
  context_.env.logger.Info("log_entries_restored",
                           {{"shard", shared_.shard}, {"first", first}, {"last", last}});
  for (storage::IndexRange& range : lost_) range.first = std::max(range.first, last.next());
  std::erase_if(lost_, [](const storage::IndexRange& range) { return range.first > range.last; });
}

void ReplicaRepair::OnAppend(LogIndex first) {
  std::erase_if(lost_, [first](const storage::IndexRange& range) { return range.first >= first; });
  if (!lost_.empty()) lost_.back().last = std::min(lost_.back().last, first.prev());
}

bool ReplicaRepair::Admits(const raft::Message& message) const {
  const auto* const append = std::get_if<raft::AppendRequest>(&message.body);
  if (append == nullptr || lost_.empty()) return true;
  const LogIndex commit = std::max(shared_.core.commit(), append->commit);
  const auto range =
      std::ranges::find_if(lost_, [commit](const auto& each) { return each.last > commit; });
  if (range == lost_.end()) return true;
  const LogIndex lost = std::max(range->first, commit.next());
  if (append->prev_index >= lost)
    return shared_.core.TermAt(append->prev_index) != append->prev_term;
  const uint64_t place = lost - append->prev_index.next();
  return place >= append->entries.size() ||
         shared_.core.TermAt(lost) != append->entries[place].term;
}

void ReplicaRepair::CheckTablesWhenDue() {
  if (table_damage_.ok() || installer_.generation().is_none() || table_check_ != nullptr ||
      shared_.Now() < check_tables_at_ ||
      context_.retired.IsOpen(context_.dir.ShardPath(shared_.shard))) {
    return;
  }
  const auto on_checked = [this, began = shared_.Now()](const absl::Status& status) {
    table_check_.reset();
    // Lasting damage in a large shard must not keep the disk busy.
    check_tables_at_ = check_backoff_.Failed(shared_.Now()) + 4 * (shared_.Now() - began);
    if (!status.ok()) {
      return context_.env.logger.Warning(
          "replica_table_check_failed",
          {{"shard", shared_.shard}, {"error", std::string(StdView(status.message()))}});
    }
    if (!shared_.phase.is_running()) return;
    context_.env.logger.Info("replica_tables_resumed", {{"shard", shared_.shard}});
    shared_.restart(absl::OkStatus());
  };
  table_check_ = CheckTables(context_.log.Recall(shared_.shard)->group, context_, on_checked);
}

// --- The other members.

bool ReplicaRepair::MayAnswer(const raft::Member& member) const {
  return shared_.phase.is_running() && !history_check_.IsContradictedBy(member) &&
         shared_.core.configuration().IsMember(member.replica);
}

void ReplicaRepair::OnCopyRequest(const CopyRequest& request) {
  if (!MayAnswer(request.from) || shared_.IsDamaged() || !shared_.applier.has_state()) return;
  // A snapshot holds the flushed state. The request comes again after the flush.
  if (shared_.applied.index < request.at_least || !trimmer_.EnsureFlushed(request.at_least)) return;
  sender_.Start({.to = request.from, .term = shared_.core.term(), .at_least = request.at_least});
}

void ReplicaRepair::OnEntryRequest(const EntryRequest& request) {
  if (!MayAnswer(request.from) || shared_.core.TermAt(request.first) != request.term) return;
  const auto answer = [this, request](absl::StatusOr<std::vector<raft::Entry>> entries) {
    if (!entries.ok()) return;
    EntryAnswer found{shared_.shard, shared_.self, request.term,
                      request.first, {},           shared_.copy_history.log};
    for (const raft::Entry& entry : *entries) {
      if (entry.term != request.term || entry.kind != raft::EntryKind::kCommand) break;
      found.commands.emplace_back(View(entry.payload));
    }
    if (request.from == shared_.self) return OnEntryAnswer(std::move(found));
    context_.Send(request.from.node, found);
  };
  context_.log.ReadEntries(shared_.shard, request.first,
                           std::min(request.last, shared_.core.last_index()),
                           context_.options.raft.max_message_bytes, shared_.Alive(answer));
}

}  // namespace flotilla::node
