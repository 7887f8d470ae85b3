#include "node/replica/start/replica_start.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/metadata/metadata.h"

namespace flotilla::node {

namespace {

constexpr LogIndex kBootstrapIndex{1};
constexpr Term kBootstrapTerm{1};
FLOTILLA_LIMIT(Duration, kFlushWatch, 1s, 100ms);

}  // namespace

kv::AppliedState BootstrapState(const sharding::ShardDescriptor& descriptor,
                                const Identity& identity) {
  kv::AppliedState state;
  state.index = kBootstrapIndex;
  state.term = kBootstrapTerm;
  state.descriptor = descriptor;
  const BootstrapPlan& plan = identity.plan;
  // Client limits do not apply to the metadata shard's rows and transactions.
  if (descriptor.shard != kv::kMetadataShard) state.limits = plan.limits;
  state.session_limits = plan.session_limits;
  const BootstrapGroup group = InitialNodesOf(descriptor.shard, identity);
  uint64_t replica = 0;
  for (const NodeAddress& initial_node : group.members) {
    state.configuration.voters.push_back({initial_node.node, ReplicaId(++replica)});
    state.configuration.incarnations[initial_node.node] = initial_node.incarnation;
  }
  state.configuration.next_replica_id = ReplicaId(replica + 1);
  state.configuration_index = kBootstrapIndex;
  return state;
}

namespace {

raft::Member OwnMember(const raft::Configuration& configuration, NodeId node) {
  for (const raft::Member& member : configuration.voters) {
    if (member.node == node) return member;
  }
  FLOTILLA_CHECK_MSG(false, "this node is not a founder");
  return {};
}

// Creates one bootstrap replica. The caller is the only owner. Destruction waits for the running
// job and disables all callbacks.
class Bootstrap : public std::enable_shared_from_this<Bootstrap> {
 public:
  Bootstrap(const sharding::ShardDescriptor& descriptor, ReplicaContext& context,
            ReplicaStarted done)
      : state_(BootstrapState(descriptor, context.dir.identity())),
        generation_(context.NewGeneration()),
        dir_(context.PathOfUnnamed(descriptor.shard, generation_)),
        context_(context),
        done_(std::move(done)),
        sequence_(
            context.env.sequences.NewSequence(SequenceSource::Use::kApply, context.env.executor)) {}

  void WriteState() {
    auto status = std::make_shared<absl::Status>();
    sequence_->Run([this, status] { *status = WriteStateNow(); },
                   [this, status] {
                     if (status->ok()) {
                       WatchFlush();
                     } else {
                       Fail(*status);
                     }
                   });
  }

 private:
  absl::Status WriteStateNow() {
    // Refuse a new replica on a nearly full disk.
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free,
                              context_.env.disk.FreeBytes(context_.options.data_dir));
    if (free < context_.options.space.copies) {
      return absl::ResourceExhaustedError("the disk is full: " + std::to_string(free) +
                                          " bytes free");
    }
    FLOTILLA_RETURN_IF_ERROR(context_.env.disk.RemoveTree(dir_));
    FLOTILLA_RETURN_IF_ERROR(context_.env.disk.CreateDir(ParentDir(dir_)));
    FLOTILLA_ASSIGN_OR_RETURN(engine_, context_.env.engines.Open(dir_, "", /*create=*/true));
    engine_->SetDurableListener(
        [weak = weak_from_this(), home = &context_.env.executor](storage::DurablePoint point) {
          home->Post([weak, point = std::move(point)] {
            if (const auto self = weak.lock()) self->OnDurable(point);
          });
        });
    FLOTILLA_RETURN_IF_ERROR(engine_->Write(kv::StateMachine::InitialRows(state_), state_.index));
    return engine_->Flush();
  }

  // Polls the engine, which reports a background failure only when asked.
  void WatchFlush() {
    context_.env.executor.PostAt(context_.env.clock.Now() + kFlushWatch, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->AskEngine();
    });
  }

  void AskEngine() {
    if (is_written_) return;
    auto status = std::make_shared<absl::Status>();
    sequence_->Run([this, status] { *status = engine_->Flush(); },
                   [this, status] {
                     if (is_written_) return;
                     if (status->ok()) {
                       WatchFlush();
                     } else {
                       Fail(*status);
                     }
                   });
  }

  void OnDurable(const storage::DurablePoint& point) {
    if (point.index < kBootstrapIndex || is_written_) return;
    is_written_ = true;
    auto opened = std::make_shared<absl::StatusOr<ReplicaState>>();
    sequence_->Run(
        [this, opened, note = point.note] {
          engine_.reset();
          *opened = OpenReplicaState(context_.env.engines, dir_, note, state_.descriptor.shard);
        },
        [this, opened, note = point.note] {
          if (opened->ok()) {
            NameInLog(*std::move(*opened), note);
          } else {
            Fail(opened->status());
          }
        });
  }

  void NameInLog(ReplicaState state, const std::string& note) {
    ReplicaStart start;
    start.generation = generation_;
    start.engine_note = note;
    if (context_.node.cluster_version >= kv::kVersionWithCopyHistory) {
      start.copy_history = CopyHistory::Independent();
    }
    start.raft.group = state_.descriptor.shard;
    start.raft.self = OwnMember(state_.configuration, context_.options.node);
    start.raft.hard_state = {.term = kBootstrapTerm, .vote = {}, .commit = kBootstrapIndex};
    start.raft.snapshot = state_.Meta();
    start.raft.applied = kBootstrapIndex;
    start.state = std::move(state);
    node::NameInLog(std::move(start), context_,
                    [weak = weak_from_this()](absl::StatusOr<ReplicaStart> named) {
                      if (const auto self = weak.lock()) self->Done(std::move(named));
                    });
  }

  // Removes the state: the log does not refer to it, and the next attempt writes a new one.
  void Fail(const absl::Status& why) {
    is_written_ = true;
    sequence_->Run(
        [this] {
          engine_.reset();
          (void)context_.env.disk.RemoveTree(dir_);
        },
        [this, why] { Done(why); });
  }

  // Must be the last call: the caller releases this object in `done`.
  void Done(absl::StatusOr<ReplicaStart> start) {
    const ReplicaStarted done = std::move(done_);
    done(std::move(start));
  }

  const kv::AppliedState state_;
  const Generation generation_;
  const std::string dir_;
  ReplicaContext& context_;
  ReplicaStarted done_;
  std::unique_ptr<storage::Engine> engine_;
  // Also set on failure: either way the engine needs no more polling.
  bool is_written_ = false;
  // Declared last, because its jobs use the other members.
  const std::unique_ptr<Sequence> sequence_;
};

absl::Status OutsideOfLog(const ReplicaState& state, const storage::RecoveredGroup& group) {
  return absl::DataLossError(
      "the applied state stands at index " + ToString(state.machine->applied().index) +
      ", outside of the log, which covers " + ToString(group.snapshot.index) + " to " +
      ToString(LastIndexOf(group)));
}

absl::StatusOr<ReplicaState> OpenAppliedState(const storage::RecoveredGroup& group,
                                              ReplicaContext& context) {
  const std::string dir = context.dir.GenerationPath(group.group, group.generation);
  absl::StatusOr<ReplicaState> state =
      OpenReplicaState(context.env.engines, dir, group.engine_note, group.group);
  if (absl::IsNotFound(state.status())) {
    return absl::DataLossError("the applied state is gone: " +
                               std::string(StdView(state.status().message())));
  }
  FLOTILLA_RETURN_IF_ERROR(state.status());
  if (state->machine->applied().index < group.snapshot.index) return OutsideOfLog(*state, group);
  return state;
}

}  // namespace

bool IsTransient(const absl::Status& why) {
  return !absl::IsDataLoss(why) && !absl::IsUnimplemented(why);
}

absl::StatusOr<OpenedTables> OpenTables(const storage::RecoveredGroup& group, bool repairs_in_place,
                                        ReplicaContext& context) {
  if (group.generation.is_none()) {
    if (group.snapshot.index.is_none()) return OpenedTables();
    return OpenedTables{.damage = absl::DataLossError("it has dropped its tables for a snapshot")};
  }
  absl::StatusOr<ReplicaState> state = OpenAppliedState(group, context);
  if (absl::IsDataLoss(state.status())) {
    // Another generation in place of the named one suggests that the log has lost its end.
    const std::vector<Generation> found = context.dir.GenerationsOf(group.group);
    const bool is_log_sound = found.empty() || std::ranges::count(found, group.generation) > 0;
    if (repairs_in_place && is_log_sound) return OpenedTables{.damage = state.status()};
  }
  FLOTILLA_RETURN_IF_ERROR(state.status());
  // The log has lost entries that it had synced, and perhaps a vote.
  if (state->machine->applied().index > LastIndexOf(group)) return OutsideOfLog(*state, group);
  OpenedTables tables{.state = *std::move(state)};
  // The mark is read last, because damaged tables can still show that the log has lost its end.
  if (repairs_in_place && context.dir.IsMarkedDamaged(group.group, group.generation))
    tables.damage = absl::DataLossError("its tables were damaged before the node restarted");
  return tables;
}

LogIndex LastNotNeeded(const storage::RecoveredGroup& group, const OpenedTables& tables) {
  if (tables.state.machine != nullptr) return tables.state.machine->applied().index;
  return std::max(group.snapshot.index, group.hard_state.commit);
}

ReplicaStart StartFrom(storage::RecoveredGroup group, OpenedTables tables,
                       ReplicaContext& context) {
  ReplicaStart start;
  start.generation = group.generation;
  start.engine_note = group.engine_note;
  start.copy_history = DecodeCopyHistory(group.copy_history, group.snapshot.index);
  start.copy_history.log.Reconcile(group.entries, LastIndexOf(group));
  start.raft.group = group.group;
  start.raft.self = {context.options.node, group.replica};
  start.raft.hard_state = group.hard_state;
  start.raft.snapshot = group.snapshot;
  const LogIndex applied = start.raft.applied = LastNotNeeded(group, tables);
  // What was applied was committed, whatever the lazily written hint says.
  start.raft.hard_state.commit = std::max(start.raft.hard_state.commit, applied);
  const bool has_tables = tables.state.machine != nullptr;
  start.is_contradicted = has_tables && applied > group.snapshot.index &&
                          EntryAt(group, applied).term != tables.state.machine->applied().term;
  for (storage::IndexRange range : group.lost) {
    if (has_tables && range.first <= applied) {
      start.lost_but_applied = std::min(range.last, applied);
      range.first = start.lost_but_applied.next();
    }
    if (range.first <= range.last) start.lost.push_back(range);
    for (LogIndex index = std::max(range.first, applied.next()); index <= range.last; ++index)
      EntryAt(group, index).payload = MakeBytes("");
  }
  start.raft.entries = std::move(group.entries);
  start.table_damage = tables.damage;
  start.raft.lacks_payloads = !start.lost.empty();
  start.raft.lacks_state = start.raft.lacks_payloads || !tables.damage.ok();
  if (!start.raft.lacks_state) {
    start.state = std::move(tables.state);
  } else if (has_tables) {
    tables.state.machine.reset();
    context.retired.Close(std::move(tables.state.dir), std::move(tables.state.engine));
  }
  return start;
}

absl::StatusOr<ReplicaStart> OpenRecovered(storage::RecoveredGroup group, ReplicaContext& context) {
  if (group.suspect) {
    return absl::DataLossError(
        "the log lost acknowledged records of this replica; it must be replaced");
  }
  FLOTILLA_ASSIGN_OR_RETURN(OpenedTables tables,
                            OpenTables(group, context.RepairsInPlace(), context));
  const LogIndex last = LastIndexOf(group);
  for (LogIndex next = LastNotNeeded(group, tables).next(); next <= last;) {
    if (IsLost(group, next)) {
      ++next;
      continue;
    }
    absl::StatusOr<std::vector<raft::Entry>> entries =
        context.log.LoadEntries(group.group, next, last);
    // The node then opens the replica in the background, which finds out which entries are lost.
    if (absl::IsDataLoss(entries.status()) && context.RepairsInPlace())
      return absl::UnavailableError(entries.status().message());
    FLOTILLA_RETURN_IF_ERROR(entries.status());
    std::ranges::move(*entries, &EntryAt(group, next));
    next = next + entries->size();
  }
  return StartFrom(std::move(group), std::move(tables), context);
}

std::vector<sharding::ShardDescriptor> BootstrapShards(uint32_t count) {
  FLOTILLA_CHECK(count >= 1 && count <= sharding::kSlotCount);
  std::vector<sharding::ShardDescriptor> shards;
  for (uint32_t i = 0; i < count; ++i) {
    const uint32_t first = sharding::kSlotCount * i / count;
    const uint32_t end = sharding::kSlotCount * (i + 1) / count;
    FLOTILLA_CHECK_LT(first, end);
    shards.push_back({.shard = ShardId(i + 1),
                      .slot_range = {sharding::Slot{static_cast<uint16_t>(first)},
                                     sharding::Slot{static_cast<uint16_t>(end - 1)}}});
  }
  return shards;
}

BootstrapGroup InitialNodesOf(ShardId shard, const Identity& identity) {
  const bool metadata = shard == kv::kMetadataShard;
  if (!metadata && shard.value() > identity.plan.shards) return {};
  const size_t all = identity.initial_members.size();
  if (all == 0) return {};
  const size_t wanted = metadata ? kv::kMetadataReplicas : identity.plan.replicas;
  const size_t first = metadata ? 0 : shard.value() - 1;
  BootstrapGroup group{.members = {}, .first_leader = identity.initial_members[first % all].node};
  for (size_t i = 0; i < (wanted == 0 ? all : std::min(all, wanted)); ++i) {
    group.members.push_back(identity.initial_members[(first + i) % all]);
  }
  std::sort(group.members.begin(), group.members.end(),
            [](const NodeAddress& a, const NodeAddress& b) { return a.node < b.node; });
  return group;
}

std::shared_ptr<void> FoundReplica(const sharding::ShardDescriptor& descriptor,
                                   ReplicaContext& context, ReplicaStarted done) {
  auto bootstrap = std::make_shared<Bootstrap>(descriptor, context, std::move(done));
  bootstrap->WriteState();
  return bootstrap;
}

void NameInLog(ReplicaStart start, ReplicaContext& context, ReplicaStarted done) {
  const ShardId shard = start.raft.group;
  storage::SnapshotRecord record{.replica = start.raft.self.replica,
                                 .meta = start.raft.snapshot,
                                 .generation = start.generation,
                                 .hard_state = start.raft.hard_state,
                                 .engine_note = start.engine_note,
                                 .copy_history = EncodeCopyHistory(start.copy_history)};
  context.log.Enqueue(
      shard, std::move(record),
      [start = std::move(start), done = std::move(done)]() mutable { done(std::move(start)); });
  context.host.RequestTurn(shard);
}

void CreateEmptyReplica(ShardId shard, ReplicaId replica, ReplicaContext& context,
                        ReplicaStarted done) {
  ReplicaStart start;
  start.raft.group = shard;
  start.raft.self = {context.options.node, replica};
  NameInLog(std::move(start), context, std::move(done));
}

}  // namespace flotilla::node
