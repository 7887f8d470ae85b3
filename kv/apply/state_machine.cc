#include "kv/state_machine.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/apply/data_operations.h"
#include "kv/apply/sweep.h"
#include "kv/apply/txn_steps.h"
#include "kv/cluster_version.h"
#include "kv/command.h"
#include "kv/lock_table.h"
#include "kv/restore/restoring.h"
#include "kv/rows/change_log.h"
#include "kv/rows/entry_budget.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/kept_ranges.h"
#include "kv/rows/lease_cache.h"
#include "kv/rows/leftovers.h"
#include "kv/rows/pending_rows.h"
#include "kv/rows/reaper.h"
#include "kv/rows/rows.h"
#include "kv/rows/txn_rows.h"
#include "kv/sessions/fingerprint.h"
#include "kv/sessions/sessions.h"
#include "kv/typed_results.h"
#include "raft/message_codec.h"

namespace flotilla::kv {

namespace {

// One entry advances session time by at most idle_expiry divided by this. It is part of the log's
// meaning, so all replicas must agree on it.
constexpr int kSessionTimeSteps = 10;

// One call of Apply ends after this many bytes of entries and of spent budget. The division of
// entries into calls does not change their effect.
FLOTILLA_LIMIT(uint64_t, kMaxBytesPerApply, 8 << 20, 1);

uint64_t MillisFrom(uint64_t begin_ms, uint64_t end_ms) {
  return end_ms - std::min(begin_ms, end_ms);
}

// Every entry from cluster version 3 on has a majority's time. Versions 1 and 2 apply alike.
uint32_t ClusterVersionOf(const EntryPayload& payload) {
  return payload.elapsed.majority.has_value() ? payload.elapsed.cluster_version : 2;
}

class KvStateMachine final : public StateMachine {
 public:
  explicit KvStateMachine(AppliedState applied)
      : applied_(std::move(applied)), sessions_(applied_.session_limits) {}

  absl::Status LoadIndexes(const storage::StateReader& state) {
    if (applied_.history.ranges > 0) FLOTILLA_RETURN_IF_ERROR(ranges_.Load(state));
    return sessions_.Load(state);
  }

  absl::Status Apply(const storage::StateReader& state, std::span<const raft::Entry> entries,
                     storage::WriteBatch* batch, std::vector<EntryResult>* results) override;

  bool AreBlind(std::span<const raft::Entry> entries) const override;
  const AppliedState& applied() const override { return applied_; }

  std::unique_ptr<StateMachine> MakeChild() const override {
    auto child = std::make_unique<KvStateMachine>(applied_.ChildState());
    child->sessions_.CopyFrom(sessions_);
    child->ranges_ = ranges_;
    return child;
  }

 private:
  // What one call of Apply works on.
  struct Scope {
    const storage::StateReader& engine;
    PendingRows& rows;
    std::string_view user{};  // of the command that is being applied
  };

  absl::Status ApplyEntry(const raft::Entry& entry, Scope scope,
                          std::vector<CommandResult>* results);
  absl::Status ApplyConfiguration(const raft::Entry& entry, Scope scope);
  absl::Status ApplyCommands(const raft::Entry& entry, Scope scope,
                             std::vector<CommandResult>* results);
  void AdvanceClock(const EntryPayload& payload);
  void AdvanceTime(const EntryPayload& payload);
  void NoteTick(const std::optional<MajorityTime>& majority);

  absl::StatusOr<CommandResult> ApplyCommand(const Command& command, uint32_t position,
                                             Scope scope);
  absl::StatusOr<CommandResult> ApplyInSession(const Command& command, Role role, uint32_t position,
                                               Scope scope);
  CommandResult Replay(CommandResult answer, const Command& command) const;
  ResultCode WhyUnknown(const SessionToken& session) const;
  bool Owns(const Command& command) const;
  CommandScope ScopeOf(uint32_t keyspace, uint64_t& revision, Scope scope);
  absl::StatusOr<CommandResult> ApplyToKeys(const Command& command, Scope scope);

  // The operations of all roles but kData change the shard itself. Each has a Run, or this file
  // does not compile.
  struct Context {
    Scope scope;
    uint32_t position;           // of the command in its entry
    Session* session = nullptr;  // for Role::kOnSession
    uint32_t keyspace = 0;
  };
  absl::StatusOr<CommandResult> ApplyToShard(const Operation& operation, const Context& context);
  CommandResult Run(const OpenSession& open, const Context& context);
  CommandResult Run(const CloseSession&, const Context& context);
  CommandResult Run(const KeepAlive&, const Context&) { return {}; }
  CommandResult Run(const SplitShard& split, const Context& context);
  CommandResult Run(const CallOffSplit& call_off, const Context& context);
  CommandResult Run(const DigestPage& page, const Context&);
  CommandResult Run(const RaiseLimits& raise, const Context& context);
  absl::StatusOr<CommandResult> Run(const SweepShard& sweep, const Context& context);
  absl::StatusOr<CommandResult> Run(const Reap& reap, const Context& context);
  absl::StatusOr<CommandResult> Run(const RestorePage& page, const Context& context);
  CommandResult Run(const KeepHistory& keep, const Context& context);
  absl::StatusOr<CommandResult> Run(const TrimHistory& trim, const Context& context);
  CommandResult Run(const SkipRevisions& skip, const Context& context);
  CommandResult Run(const DropView& drop, const Context&);
  template <TxnStep T>
  absl::StatusOr<CommandResult> Run(const T& step, const Context& context) {
    return txns_.Apply(step, ScopeOf(context.keyspace, applied_.revision, context.scope),
                       context.position);
  }

  AppliedState applied_;
  Sessions sessions_;
  KeptRanges ranges_;
  LeaseCache lease_cache_;
  const LockTable locks_{applied_};
  TxnSteps txns_{applied_, sessions_};
  EntryBudget budget_;
  WallTime stamp_;                            // of the entry that is being applied
  uint32_t cluster_version_ = 1;              // under which that entry was written
  std::optional<DigestPage> page_to_digest_;  // by that entry
  std::vector<uint64_t> views_to_drop_;       // likewise
};

absl::Status KvStateMachine::Apply(const storage::StateReader& state,
                                   std::span<const raft::Entry> entries, storage::WriteBatch* batch,
                                   std::vector<EntryResult>* results) {
  if (entries.empty()) return absl::OkStatus();
  const bool newborn = applied_.IsNewborn();
  const LeaseCache::Rows engine_rows(lease_cache_, state);
  PendingRows rows(engine_rows, *batch);
  const Scope scope{state, rows};
  results->reserve(results->size() + entries.size());
  uint64_t bytes = 0;
  for (const raft::Entry& entry : entries) {
    if (bytes >= kMaxBytesPerApply) break;
    FLOTILLA_CHECK_EQ(entry.index, applied_.index.next());
    applied_.index = entry.index;
    applied_.term = entry.term;
    results->push_back({.index = entry.index, .term = entry.term});
    if (applied_.owned_bytes_max) *applied_.owned_bytes_max += View(entry.payload).size();
    budget_.Begin();
    absl::Status status = ApplyEntry(entry, scope, &results->back().results);
    if (!status.ok()) return Annotate(status, "entry " + ToString(entry.index));
    bytes += View(entry.payload).size() + budget_.spent();
    EntryResult& result = results->back();
    result.view_to_pin = txns_.EndEntry(rows);
    result.views_to_drop = std::exchange(views_to_drop_, {});
    result.page_to_digest = std::exchange(page_to_digest_, std::nullopt);
    if (result.page_to_digest || result.view_to_pin || applied_.StandsAtSplit()) break;
  }
  lease_cache_.Update(*batch);
  sessions_.EndBatch(rows);
  txns_.EndBatch(rows);
  rows.Put(AppliedRowKey(), EncodeAppliedRow(applied_));
  if (newborn) rows.Put(ShardRowKey(), EncodeShardRow(applied_));
  return absl::OkStatus();
}

bool KvStateMachine::AreBlind(std::span<const raft::Entry> entries) const {
  // A put of a watched key reads the old row if that may have expired.
  const bool is_watched = !ranges_.empty();
  const bool puts_read =
      applied_.expiry.owning_keys > 0 || (is_watched && applied_.expiry.HasDeadlines());
  for (const raft::Entry& entry : entries) {
    if (entry.kind != raft::EntryKind::kCommand) return false;
    const absl::StatusOr<EntryPayload> payload = DecodeEntryPayload(View(entry.payload));
    if (!payload.ok()) return false;
    const bool ttl_reads = is_watched || ClusterVersionOf(*payload) < kVersionWithBlindPuts;
    for (const std::string_view command : payload->commands) {
      const std::optional<WriteIdentity> put = IdentityOfPut(command);
      if (!put.has_value() && lease_cache_.CoversRenewal(command)) continue;
      if (!put.has_value() || puts_read || sessions_.HoldsAnswer(*put)) return false;
      if (ttl_reads && VersionNeededBy(command) >= Put::kExpiring.since) return false;
    }
  }
  return true;
}

absl::Status KvStateMachine::ApplyEntry(const raft::Entry& entry, Scope scope,
                                        std::vector<CommandResult>* results) {
  switch (entry.kind) {
    case raft::EntryKind::kNoop:
      return absl::OkStatus();
    case raft::EntryKind::kConfiguration:
      return ApplyConfiguration(entry, scope);
    case raft::EntryKind::kCommand:
      return ApplyCommands(entry, scope, results);
  }
  return absl::UnimplementedError("entry is of unknown kind " +
                                  std::to_string(static_cast<int>(entry.kind)));
}

absl::Status KvStateMachine::ApplyConfiguration(const raft::Entry& entry, Scope scope) {
  FLOTILLA_ASSIGN_OR_RETURN(applied_.configuration, raft::DecodeConfiguration(View(entry.payload)));
  applied_.configuration_index = entry.index;
  scope.rows.Put(ShardRowKey(), EncodeShardRow(applied_));
  return absl::OkStatus();
}

absl::Status KvStateMachine::ApplyCommands(const raft::Entry& entry, Scope scope,
                                           std::vector<CommandResult>* results) {
  FLOTILLA_ASSIGN_OR_RETURN(const EntryPayload payload, DecodeEntryPayload(View(entry.payload)));
  AdvanceClock(payload);
  AdvanceTime(payload);
  // The search also gives owner rows to the hashes of earlier cluster versions.
  if (cluster_version_ >= kVersionWithBlindPuts && applied_.expiry.owning_keys > 0) {
    applied_.expiry.ExpectLeftovers();
  }
  sessions_.BeginEntry(entry.index, applied_.session_time, scope.rows);
  results->reserve(payload.commands.size());
  for (uint32_t position = 0; position < payload.commands.size(); ++position) {
    FLOTILLA_ASSIGN_OR_RETURN(const Command command, DecodeCommand(payload.commands[position]));
    FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, ApplyCommand(command, position, scope));
    results->push_back(std::move(result));
  }
  sessions_.EndEntry(scope.rows);
  NoteTick(payload.elapsed.majority);
  return absl::OkStatus();
}

void KvStateMachine::AdvanceClock(const EntryPayload& payload) {
  stamp_ = payload.log_time;
  cluster_version_ = ClusterVersionOf(payload);
  if (!applied_.expiry.HasDeadlines()) return;
  const auto& [measured, outage_max, majority, version] = payload.elapsed;
  const LastTick& last = applied_.expiry.last_tick;
  const bool has_tick = majority.has_value() && last != LastTick();
  const uint64_t since = has_tick ? last.stamp_ms : UnixMillis(applied_.log_time);
  const uint64_t by_wall = MillisFrom(since, UnixMillis(stamp_));
  uint64_t passed = std::max(measured, std::min(by_wall, measured + outage_max));
  if (has_tick && last.latest_ms != 0) {
    passed = std::max(passed, MillisFrom(last.latest_ms, majority->earliest_ms));
  }
  applied_.expiry.clock_ms += passed;
}

void KvStateMachine::AdvanceTime(const EntryPayload& payload) {
  const Duration step = applied_.session_limits.idle_expiry / kSessionTimeSteps;
  const WallTime greatest = std::max(applied_.log_time, payload.log_time);
  Duration passed = greatest - applied_.log_time;
  if (payload.elapsed.majority.has_value()) {
    // The bound keeps the conversion from overflowing.
    const uint64_t most_ms = step / std::chrono::milliseconds(1) + 1;
    passed = std::chrono::milliseconds(std::min(payload.elapsed.measured_ms, most_ms));
  }
  applied_.session_time += std::min(passed, step);
  applied_.log_time = greatest;
}

// This follows the entry's commands, which may have set the shard's first deadline.
void KvStateMachine::NoteTick(const std::optional<MajorityTime>& majority) {
  LastTick& last = applied_.expiry.last_tick;
  last = {};
  if (!majority.has_value() || !applied_.expiry.HasDeadlines()) return;
  const uint64_t credible = std::max(UnixMillis(stamp_), majority->latest_ms);
  last = {.term = applied_.term,
          .latest_ms = majority->latest_ms,
          .stamp_ms = std::min(UnixMillis(applied_.log_time), credible)};
}

absl::StatusOr<CommandResult> KvStateMachine::ApplyCommand(const Command& command,
                                                           uint32_t position, Scope scope) {
  if (!Validate(command, applied_.limits).ok()) return CommandResult{.code = ResultCode::kInvalid};
  const Role role = RoleOf(command.operation);
  scope.user = command.user;
  // While a restore runs, only internal commands and the system rows get through.
  if (applied_.restore.running && command.keyspace != kSystemKeyspace && role != Role::kInternal) {
    return CommandResult{.code = ResultCode::kShardChanging};
  }
  if (command.identity.session.has_value()) return ApplyInSession(command, role, position, scope);
  if (role == Role::kOpenSession && FirstKeyOf(command) != nullptr && !Owns(command)) {
    return CommandResult{.code = ResultCode::kWrongShard};
  }
  if (role != Role::kData)
    return ApplyToShard(command.operation,
                        {.scope = scope, .position = position, .keyspace = command.keyspace});
  if (budget_.IsSpent()) return CommandResult{.code = ResultCode::kEntryFull};
  if (!Owns(command)) return CommandResult{.code = ResultCode::kWrongShard};
  return ApplyToKeys(command, scope);
}

absl::StatusOr<CommandResult> KvStateMachine::ApplyInSession(const Command& command, Role role,
                                                             uint32_t position, Scope scope) {
  FLOTILLA_CHECK(role == Role::kData || role == Role::kOnSession);
  const WriteIdentity& identity = command.identity;
  Session* session =
      sessions_.Use(*identity.session, position, identity.acknowledged_below, scope.rows);
  if (session == nullptr) {
    // Only the key's owner can tell that the session is unknown.
    if (role == Role::kData && !Owns(command))
      return CommandResult{.code = ResultCode::kWrongShard};
    if (cluster_version_ >= kVersionWithClusterSessions) {
      session = sessions_.UseOrOpen(*identity.session, position, identity.acknowledged_below,
                                    scope.rows, scope.user);
    }
    if (session == nullptr) return CommandResult{.code = WhyUnknown(*identity.session)};
  }
  if (role == Role::kOnSession) return ApplyToShard(command.operation, {scope, position, session});
  if (budget_.IsSpent()) return CommandResult{.code = ResultCode::kEntryFull};

  // A retry gets its recorded answer, even from a shard that has lost the slot since.
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<CommandResult> answer,
                            sessions_.FindAnswer(*session, identity.sequence, scope.rows, budget_));
  if (answer.has_value()) return Replay(*std::move(answer), command);
  if (identity.sequence < session->acknowledged_below()) {
    return CommandResult{.code = ResultCode::kSequenceForgotten};
  }
  if (!Owns(command)) return CommandResult{.code = ResultCode::kWrongShard};
  // The client can acknowledge no answer before its oldest write has one. So from cluster version 3
  // on, that write passes even if the large answers of later ones have filled the session.
  const bool is_oldest =
      cluster_version_ >= 3 && identity.sequence == session->acknowledged_below();
  const bool has_room = sessions_.HasRoom(*session, /*ignores_bytes=*/is_oldest);
  if (!has_room) return CommandResult{.code = ResultCode::kWindowFull};

  FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, ApplyToKeys(command, scope));
  if (!IsRecorded(result.code)) return result;
  if (cluster_version_ >= kVersionWithCommandChecks) result.fingerprint = FingerprintOf(command);
  sessions_.Record(session, identity.sequence, result);
  result.fingerprint = 0;
  return result;
}

CommandResult KvStateMachine::Replay(CommandResult answer, const Command& command) const {
  const uint32_t recorded = std::exchange(answer.fingerprint, 0);
  if (recorded != 0 && recorded != FingerprintOf(command)) {
    // Only the key's owner can tell that this write has not been applied.
    return {.code = Owns(command) ? ResultCode::kSequenceReused : ResultCode::kWrongShard};
  }
  answer.replayed = true;
  return answer;
}

ResultCode KvStateMachine::WhyUnknown(const SessionToken& session) const {
  if (session.is_cluster_wide()) return ResultCode::kSessionUnknown;
  // The shards that a restored token names are those of another cluster.
  const bool is_restored = session.epoch() != applied_.restore.epoch;
  if (is_restored || session.shard == applied_.descriptor.shard) return ResultCode::kSessionUnknown;
  const auto origin = std::ranges::find(applied_.origins, session.shard, &ShardOrigin::parent);
  if (origin == applied_.origins.end()) return ResultCode::kSessionOfOtherShard;
  return origin->split < session.index ? ResultCode::kSessionOfParent : ResultCode::kSessionUnknown;
}

bool KvStateMachine::Owns(const Command& command) const {
  if (const auto* range = std::get_if<DeleteRange>(&command.operation)) {
    if (range->slot.has_value() && !applied_.descriptor.slot_range.Contains(*range->slot))
      return false;
    return range->shard_version == 0 || range->shard_version == applied_.descriptor.version;
  }
  if (applied_.descriptor.slot_range.HasAllSlots()) return true;
  const std::optional<sharding::Slot> slot = SlotOf(command);
  return slot.has_value() && applied_.descriptor.slot_range.Contains(*slot);
}

CommandScope KvStateMachine::ScopeOf(uint32_t keyspace, uint64_t& revision, Scope scope) {
  const Recording recording{
      .history = &applied_.history,
      .ranges = ranges_.empty() ? nullptr : &ranges_,
      .time_ms = static_cast<uint64_t>(applied_.session_time / std::chrono::milliseconds(1)),
      .command = revision};
  return {keyspace,         applied_.limits, applied_.descriptor.slot_range,
          scope.engine,     scope.rows,      revision,
          applied_.expiry,  budget_,         UnixMillis(stamp_),
          cluster_version_, recording,       applied_.txns.HasLocks() ? &locks_ : nullptr,
          scope.user};
}

absl::StatusOr<CommandResult> KvStateMachine::ApplyToKeys(const Command& command, Scope scope) {
  // System rows take their versions from the log, and so leave no gaps in those of users.
  uint64_t of_system = applied_.index.value();
  uint64_t& revision = command.keyspace == kSystemKeyspace ? of_system : applied_.revision;
  const CommandScope keys = ScopeOf(command.keyspace, revision, scope);
  if (const auto* const begin = std::get_if<BeginTxn>(&command.operation)) {
    return txns_.Begin(*begin, command.identity, keys);
  }
  return ApplyDataOperation(command.operation, keys);
}

absl::StatusOr<CommandResult> KvStateMachine::ApplyToShard(const Operation& operation,
                                                           const Context& context) {
  const auto run = [&]<typename T>(const T& one) -> absl::StatusOr<CommandResult> {
    if constexpr (DataOperation<T>) {
      FLOTILLA_CHECK_MSG(false, "a data operation goes to ApplyToKeys");
    } else {
      FLOTILLA_CHECK_EQ(context.session != nullptr, T::kRole == Role::kOnSession);
      return Run(one, context);
    }
  };
  return std::visit(run, operation);
}

CommandResult KvStateMachine::Run(const OpenSession& open, const Context& context) {
  const std::string_view user = context.scope.user;
  SessionToken token{applied_.descriptor.shard, applied_.index, context.position};
  if (open.all_shards) {
    const uint32_t user_hash = user.empty() ? 0 : 1 + Crc32c(user) % UINT8_MAX;
    token.position |= user_hash << SessionToken::kEpochShift | SessionToken::kAllShards;
  } else {
    token.position |= uint32_t{applied_.restore.epoch} << SessionToken::kEpochShift;
    sessions_.Open(token, context.position, context.scope.rows, user);
  }
  return {.session_token = EncodeSessionToken(token)};
}

CommandResult KvStateMachine::Run(const CloseSession&, const Context& context) {
  sessions_.Close(context.session, context.scope.rows);
  return {};
}

CommandResult KvStateMachine::Run(const DigestPage& page, const Context&) {
  page_to_digest_ = page;
  if (cluster_version_ >= kVersionWithDigestBounds) {
    // Release 0.3.0 could revive deleted rows. Nothing reads or removes those before the heads of
    // these queues, so they would make the replicas differ for ever.
    const uint64_t first_ms = applied_.expiry.first_deadline_ms;
    page_to_digest_->lower_bounds = {
        DeadlineRowKey({.due_ms = first_ms == 0 ? UINT64_MAX : first_ms}),
        DroppedRowKey(applied_.expiry.dropped_begin), ChangeRowKey(applied_.history.floor + 1)};
  }
  return DigestPageResult{applied_.index}.ToResult();
}

CommandResult KvStateMachine::Run(const RaiseLimits& raise, const Context& context) {
  applied_.limits = raise.AppliedTo(applied_.limits);
  context.scope.rows.Put(ShardRowKey(), EncodeShardRow(applied_));
  return {};
}

absl::StatusOr<CommandResult> KvStateMachine::Run(const Reap& reap, const Context& context) {
  // The child is made of this entry's rows, but its locks no longer count here.
  if (applied_.StandsAtSplit() && cluster_version_ >= kVersionWithReapingPastLocks)
    return CommandResult{};
  if (budget_.IsSpent()) return CommandResult{.code = ResultCode::kEntryFull};
  const CommandScope scope = ScopeOf(0, applied_.revision, context.scope);
  const bool intents_may_expire = applied_.expiry.HasDeadlines() &&
                                  std::ranges::any_of(applied_.txns.parts, &TxnPart::HasIntents);
  FLOTILLA_RETURN_IF_ERROR(ReapRows(scope, reap.rows));
  // Older builds stop here, so their entries must too.
  if (cluster_version_ < kVersionWithBlindPuts) return CommandResult{};
  CommandResult result;
  FLOTILLA_ASSIGN_OR_RETURN(result.deleted, RemoveLeftovers(scope, reap.checks));
  FLOTILLA_RETURN_IF_ERROR(FindFirstDeadline(scope));
  if (intents_may_expire) KeepClockRunning(scope);
  return result;
}

absl::StatusOr<CommandResult> KvStateMachine::Run(const RestorePage& page, const Context& context) {
  if (budget_.IsSpent()) return CommandResult{.code = ResultCode::kEntryFull};
  if (cluster_version_ < 4 && NeedsVersion4(page, applied_.limits)) {
    return CommandResult{
        .code = ResultCode::kCompareFailed,
        .value = "the backup needs cluster version 4; run flotilla cluster upgrade"};
  }
  if (cluster_version_ < 3 && NeedsVersion3(page)) {
    return CommandResult{
        .code = ResultCode::kCompareFailed,
        .value = "the backup needs cluster version 3; run flotilla cluster upgrade"};
  }
  const CommandScope scope = ScopeOf(context.keyspace, applied_.revision, context.scope);
  absl::StatusOr<CommandResult> result =
      ApplyRestorePage(page, context.position, scope, applied_, sessions_);
  // Restored rows are not recorded, so watches must list them.
  if (applied_.restore.running && !ranges_.empty()) ranges_.DropAll(scope);
  return result;
}

CommandResult KvStateMachine::Run(const KeepHistory& keep, const Context& context) {
  const sharding::SlotRange& slot_range = applied_.descriptor.slot_range;
  if (!slot_range.Contains(keep.slot)) return {.code = ResultCode::kWrongShard};
  if (applied_.restore.running) return {.code = ResultCode::kShardChanging};
  ranges_.Keep(ScopeOf(0, applied_.revision, context.scope), {keep.from, keep.to});
  return KeepHistoryResult{applied_.revision, slot_range, locks_.DelaysNewWatch(keep.from, keep.to)}
      .ToResult();
}

absl::StatusOr<CommandResult> KvStateMachine::Run(const TrimHistory& trim, const Context& context) {
  if (budget_.IsSpent()) return CommandResult{.code = ResultCode::kEntryFull};
  const CommandScope scope = ScopeOf(0, applied_.revision, context.scope);
  std::vector<ChangeRow> trimmed;
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_trimmed_all, TrimChanges(scope, trim, trimmed));
  ranges_.Save(scope, trim, std::move(trimmed));
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_trimmed_saved, ranges_.TrimSaved(scope, trim));
  const bool has_dropped_all = ranges_.Lapse(scope, trim);
  return TrimHistoryResult{has_trimmed_all && has_trimmed_saved && has_dropped_all}.ToResult();
}

CommandResult KvStateMachine::Run(const SkipRevisions& skip, const Context& context) {
  const sharding::SlotRange& slot_range = applied_.descriptor.slot_range;
  if (!slot_range.Contains(skip.slot)) return {.code = ResultCode::kWrongShard};
  if (applied_.revision < skip.revision) {
    applied_.revision = skip.revision;
    // Even without ranges, because a watch may have registered its range in the lost history.
    ranges_.DropAll(ScopeOf(0, applied_.revision, context.scope));
  }
  return {.slot_range = slot_range};
}

// The replica makes the child out of the state that this entry leaves behind.
CommandResult KvStateMachine::Run(const SplitShard& split, const Context& context) {
  sharding::ShardDescriptor& own = applied_.descriptor;
  if (split.shard_version != own.version || !own.slot_range.IsCutBy(split.at)) {
    return CommandResult{.code = ResultCode::kWrongShard};
  }
  const auto is_child = [&](const ShardOrigin& origin) { return origin.parent == split.child; };
  if (split.child == own.shard ||
      std::any_of(applied_.origins.begin(), applied_.origins.end(), is_child)) {
    return CommandResult{.code = ResultCode::kInvalid};
  }
  if (applied_.configuration.IsJoint()) return CommandResult{.code = ResultCode::kShardChanging};
  ++own.version;
  applied_.last_split = {.index = applied_.index,
                         .child = {.shard = split.child,
                                   .slot_range = {split.at, own.slot_range.last},
                                   .version = own.version}};
  own.slot_range.last.value = split.at.value - 1;
  applied_.sweep_from = AllDataRowsBegin();
  applied_.owned_bytes_max = 0;
  context.scope.rows.Put(ShardRowKey(), EncodeShardRow(applied_));
  return SplitResult{own.version}.ToResult();
}

CommandResult KvStateMachine::Run(const CallOffSplit& call_off, const Context& context) {
  uint64_t& version = applied_.descriptor.version;
  if (call_off.shard_version != version) return CommandResult{.code = ResultCode::kWrongShard};
  ++version;
  context.scope.rows.Put(ShardRowKey(), EncodeShardRow(applied_));
  return SplitResult{version}.ToResult();
}

absl::StatusOr<CommandResult> KvStateMachine::Run(const SweepShard& sweep, const Context& context) {
  if (budget_.IsSpent()) return CommandResult{.code = ResultCode::kEntryFull};
  return Sweep(sweep, ScopeOf(0, applied_.revision, context.scope), applied_);
}

CommandResult KvStateMachine::Run(const DropView& drop, const Context&) {
  if (!applied_.descriptor.slot_range.Contains(drop.slot)) return {.code = ResultCode::kWrongShard};
  views_to_drop_.push_back(drop.view);
  return {};
}

}  // namespace

storage::WriteBatch StateMachine::InitialRows(const AppliedState& state) {
  storage::WriteBatch rows;
  rows.Put(ShardRowKey(), EncodeShardRow(state));
  rows.Put(AppliedRowKey(), EncodeAppliedRow(state));
  return rows;
}

absl::StatusOr<std::unique_ptr<StateMachine>> StateMachine::Load(const storage::StateReader& state,
                                                                 ShardId shard) {
  FLOTILLA_ASSIGN_OR_RETURN(AppliedState applied, LoadApplied(state, shard));
  auto machine = std::make_unique<KvStateMachine>(std::move(applied));
  FLOTILLA_RETURN_IF_ERROR(machine->LoadIndexes(state));
  return machine;
}

}  // namespace flotilla::kv
