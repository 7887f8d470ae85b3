#include "tests/simulation/store/oracle/key_oracle.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>
#include <variant>

#include "base/coding.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/pending_rows.h"
#include "kv/rows/rows.h"
#include "tests/simulation/backup/stored_tree.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

namespace {

ModelFields ReadTree(RunRecord& record, const kv::DataRow& row, const ModelFields::List& rows) {
  const StoredTree tree(row.value, {rows.begin(), rows.end()});
  if (!tree.error.empty()) record.Fail("rows: in a tree, " + tree.error);
  if (tree.has_unused_fields) record.Mark("tree.pages_dropped");
  if (tree.levels >= 3) record.Mark("tree.three_levels");
  const auto list = std::make_shared<ModelFields::List>();
  for (const std::vector<std::string>& texts : tree.elements) {
    std::string& more = list->emplace_back(texts[0], texts.size() == 2 ? texts[1] : "").second;
    if (row.type != kv::ValueType::kStream) continue;
    more = RespLine('*', std::ssize(texts) - 1);
    for (size_t i = 1; i < texts.size(); ++i) more += RespBulk(texts[i]);
  }
  return {list, row.type, tree.last_id};
}

KeyState ReadKeyState(RunRecord& record, const tests::MemoryState& state, const std::string& key) {
  const auto bytes = state.rows().find(kv::DataRowKey(DatabaseOf(key), KeyOfName(key)));
  if (bytes == state.rows().end()) return nullptr;
  const kv::DataRow row = kv::DecodeDataRow(bytes->second).value();
  StoredKey stored{std::string(row.plain_value()),
                   {},
                   row.version,
                   row.created_version,
                   static_cast<int64_t>(row.expiry.deadline_ms),
                   static_cast<int64_t>(row.expiry.unix_ms),
                   row.lease == 0 ? "" : LeaseName(key, row.lease)};
  if (!row.is_collection()) return std::make_shared<StoredKey>(std::move(stored));
  const std::string prefix = kv::FieldRowsPrefix(kv::HashIdOf(row).value());
  std::multimap<uint64_t, std::pair<std::string, std::string>> in_order;
  for (auto at = state.rows().lower_bound(prefix);
       at != state.rows().end() && at->first.starts_with(prefix); ++at) {
    Decoder field(at->second);
    const uint64_t place = field.Varint();
    in_order.emplace(place, std::pair<std::string, std::string>(
                                kv::DecodeFieldRowKey(at->first).field, field.rest()));
  }
  const auto fields = std::make_shared<ModelFields::List>();
  for (auto& [place, field] : in_order) fields->push_back(std::move(field));
  stored.fields =
      kv::IsTreeType(row.type) ? ReadTree(record, row, *fields) : ModelFields{fields, row.type};
  return std::make_shared<StoredKey>(std::move(stored));
}

KeyState ReadLeaseState(const tests::MemoryState& state, const kv::LeaseId& id) {
  const std::optional<kv::Lease> lease = kv::FindLease(kv::EngineRows(state), id).value();
  if (!lease.has_value()) return nullptr;
  return std::make_shared<StoredKey>(
      StoredKey{.value = std::to_string(lease->ttl_ms),
                .deadline_ms = static_cast<int64_t>(lease->expiry.deadline_ms),
                .expire_unix_ms = static_cast<int64_t>(lease->expiry.unix_ms)});
}

// Returns what the step has added to its shard's history for watches.
std::map<std::string, std::vector<KeyEvent>> RecordedEvents(const ReplayedStep& step) {
  std::map<std::string, std::vector<KeyEvent>> events;
  const auto end = step.rows.lower_bound(kv::ChangeRowsEnd());
  for (auto at = step.rows.lower_bound(kv::ChangeRowKey(0)); at != end; ++at) {
    if (at->second.before.has_value()) continue;
    const kv::Change change = kv::DecodeChangeRow(*at->second.after).value().change;
    if (change.type == kv::Change::Type::kLapse) continue;
    const kv::Row& row = change.row;
    const auto version = static_cast<int64_t>(row.version);
    events[row.key].push_back({static_cast<KeyEvent::Type>(change.type),
                               row.key,
                               {version, version},
                               row.value,
                               row.created_version,
                               static_cast<int64_t>(row.expire_unix_ms),
                               row.type,
                               row.is_leased});
  }
  return events;
}

// The rows show only the last write of each key, but a batch owes an event for each write.
size_t WritesOfBatch(const ReplayedStep& step, const std::string& key) {
  const auto* const batch = std::get_if<kv::Batch>(&step.command.operation);
  size_t writes = 0;
  for (size_t i = 0; batch != nullptr && i < step.result.nested.size(); ++i) {
    const kv::CommandResult& result = step.result.nested[i];
    if (kv::KeyOf(batch->operations[i]) == key && result.version != 0 && result.rows.empty())
      ++writes;
  }
  return writes;
}

// Nobody may see a key expire that a transaction or a snapshot read has found alive.
bool IsKeptAlive(const kv::TxnState& txns, const std::string& name, const StoredKey& state) {
  const std::string key = KeyOfName(name);
  const auto covers = [&key](const kv::KeySpan& range) {
    return KeyRange{range.from, range.to}.Contains(key);
  };
  for (const auto& part : txns.parts) {
    if (part->keyspace != DatabaseOf(name)) continue;
    for (const kv::KeyLock& lock : part->keys) {
      if (lock.key == key && (lock.has_intent || lock.deadline_ms != 0)) return true;
    }
    if (std::ranges::any_of(part->ranges, covers, &kv::RangeLock::range)) return true;
  }
  return txns.hold != nullptr && !state.HasExpired(static_cast<int64_t>(txns.hold->clock_ms)) &&
         std::ranges::any_of(txns.hold->ranges, covers);
}

// The log does not say how many scripts share a commit within a slot.
size_t SharesOf(const ReplayedStep& step) {
  const auto* const begin = std::get_if<kv::BeginTxn>(&step.command.operation);
  if (begin == nullptr) return 1;
  if (begin->body.shares.has_value()) return begin->body.shares->size();
  return begin->body.Slots().size() == 1 ? SIZE_MAX : 1;
}

// A shard's choice is in its reply, and that of a script in the command that it commits.
decltype(ShardTime::choices) ChoicesOfStep(const ReplayedStep& step,
                                           const sharding::SlotRange& slots) {
  const kv::Operation& operation = step.command.operation;
  const auto* call = std::get_if<kv::redis::Call>(&operation);
  if (const auto* begin = std::get_if<kv::BeginTxn>(&operation)) call = &begin->body.call;
  if (const auto* prepare = std::get_if<kv::PrepareTxn>(&operation)) call = &prepare->body.call;
  decltype(ShardTime::choices) choices;
  if (call == nullptr) return choices;
  auto result = step.result.nested.begin();
  for (const kv::redis::Words& words : call->commands) {
    if (!slots.Contains(sharding::SlotOf(kv::redis::RoutingKeyOf(words)))) continue;
    const std::string reply =
        result == step.result.nested.end() ? "" : (result++)->value.value_or("");
    if (words[0] != "spop" && words[0] != "srem" && words[0] != "xadd") continue;
    std::vector<std::string> chosen(words.begin() + 2, words.end());
    if (words[0] != "srem" && !reply.empty()) chosen = RespTexts(reply);
    choices[words[1]].push_back(chosen);
  }
  return choices;
}

ShardTime TimeOfStep(const ReplayedStep& step, const sharding::SlotRange& slots) {
  return {slots, static_cast<int64_t>(step.after.expiry.clock_ms),
          step.log_time.time_since_epoch() / std::chrono::milliseconds(1),
          ChoicesOfStep(step, slots)};
}

}  // namespace

KeyOracle::KeyOracle(ClusterRun& run, const PromisedTime& time,
                     const std::vector<std::string>& keys)
    : run_(run), time_(time) {
  for (const std::string& key : keys) keys_of_slots_.emplace(sharding::SlotOf(key), key);
}

void KeyOracle::OnClock(const kv::AppliedState& shard, uint64_t clock_ms) {
  const Timeline::Tick tick{run_.world.now(), static_cast<int64_t>(clock_ms), time_.AtTick()};
  const sharding::SlotRange& slots = shard.descriptor.slot_range;
  if (shard.txns.HasLocks()) last_locked_ = tick.time;
  for (const auto& [slot, key] : keys_of_slots_) {
    if (slots.Contains(slot)) timeline_.AddTick(slot, tick);
  }
  std::vector<std::string> expired;
  for (const auto& [key, state] : expiring_) {
    if (state->HasExpired(tick.clock_ms) && !IsLeaseName(key) &&
        slots.Contains(sharding::SlotOf(key)) && !IsKeptAlive(shard.txns, key, *state))
      expired.push_back(key);
  }
  if (expired.empty()) return;
  const size_t commit = timeline_.Add({.is_expiry = true, .time = tick.time});
  for (const std::string& key : expired) Change(commit, key, nullptr, {});
  if (run_.record.tracing()) run_.record.Trace(timeline_.Describe(commit));
}

void KeyOracle::OnStep(const ReplayedStep& step) {
  OnClock(step.before, step.after.expiry.clock_ms);
  const Duration now = run_.world.now();
  const bool is_reap = step.Is<kv::Reap>();
  ChangeHistory::Origin origin{++commands_, commands_, commands_, now, now, is_reap};
  Events recorded = RecordedEvents(step);
  Changes changes = ChangesOf(step);
  Transaction* const txn = FollowTransactions(step);
  if (txn != nullptr) {
    txn->recorded.merge(recorded);
    recorded = txn->recorded;
    origin = {txn->origin.prepared, txn->origin.decided, commands_, txn->origin.decided_at, now};
    // One share of a commit may create a key, and another delete it again.
    for (const auto& part : step.before.txns.parts) {
      if (!txn->commit.has_value() || step.after.txns.FindPart(part->id) != nullptr) continue;
      for (const kv::KeyLock& lock : part->keys) {
        if (step.slot_range.Contains(lock.slot) && recorded.contains(lock.key))
          changes.emplace(lock.key, ReadKeyState(run_.record, step.state, lock.key));
      }
    }
  } else {
    // A command may create a key and delete it again.
    for (const auto& [key, events] : recorded) {
      if (step.Is<kv::SweepShard>()) run_.record.Fail("invented: a sweep records changes");
      if (step.slot_range.Contains(sharding::SlotOf(key)) && !changes.contains(key))
        changes.emplace(key, ReadKeyState(run_.record, step.state, key));
    }
  }
  std::map<std::string, NumberRange> versions;
  for (const auto& [key, state] : changes) {
    if (!IsLeaseName(key)) versions[key] = AddEvents(step, key, state, recorded[key], origin);
  }
  std::erase_if(changes, [this](const auto& change) {
    return change.second == nullptr && timeline_.Newest(change.first) == nullptr;
  });
  if (is_reap) CheckReap(step, changes);

  std::optional<size_t> commit = txn == nullptr ? std::nullopt : txn->commit;
  const bool is_call = kv::RoleOf(step.command.operation) == kv::Role::kData;
  const Commit own{.is_expiry = is_reap,
                   .time = now,
                   .shards = {TimeOfStep(step, step.slot_range)},
                   .shares = SharesOf(step)};
  if (is_call ? !changes.empty() || step.after.revision > step.before.revision
              : is_reap && !changes.empty())
    commit = timeline_.Add(own);
  for (const auto& [key, state] : changes) {
    if (!commit.has_value()) return run_.record.Fail("impossible write: no call changes " + key);
    // A range delete promises an instant only for each key.
    if (step.Is<kv::DeleteRange>() && key != changes.begin()->first) commit = timeline_.Add(own);
    Change(*commit, key, state, versions[key]);
    timeline_.Finish(*commit, now);
  }
  if (run_.record.tracing() && !changes.empty()) run_.record.Trace(timeline_.Describe(*commit));
}

KeyOracle::Transaction* KeyOracle::FollowTransactions(const ReplayedStep& step) {
  for (const auto& part : step.after.txns.parts) {
    if (step.before.txns.FindPart(part->id) != nullptr) continue;
    Transaction& txn = transactions_[part->id];
    if (txn.shards.empty()) txn.origin.prepared = commands_;
    txn.shares = std::max(txn.shares, SharesOf(step));
    txn.shards.push_back(TimeOfStep(step, part->prepared.slots));
  }
  const kv::Operation& operation = step.command.operation;
  if (const auto* finish = std::get_if<kv::FinishTxn>(&operation))
    return &transactions_[finish->id];
  if (const auto* record = std::get_if<kv::RecordIntents>(&operation))
    return &transactions_[record->id];
  const auto* const decide = std::get_if<kv::DecideTxn>(&operation);
  if (decide == nullptr) return nullptr;
  Transaction& txn = transactions_[decide->id];
  const auto record = step.after.txns.FindRecord(decide->id);
  if (record != nullptr && record->is_committed() && !txn.commit.has_value()) {
    txn.origin.decided = commands_;
    txn.origin.decided_at = run_.world.now();
    txn.commit =
        timeline_.Add({.time = run_.world.now(), .shards = txn.shards, .shares = txn.shares});
  }
  return &txn;
}

KeyOracle::Changes KeyOracle::ChangesOf(const ReplayedStep& step) const {
  Changes changes;
  const auto add_lease = [&](const kv::LeaseId& id, bool is_renewal) {
    if (!step.slot_range.Contains(id.slot)) return;
    const std::string name = LeaseName(keys_of_slots_.at(id.slot), id.number);
    const KeyState before = timeline_.Newest(name);
    const KeyState after = ReadLeaseState(step.state, id);
    // The reaper rewrites a lease when it moves its index row.
    if (is_renewal || before == nullptr || after == nullptr ||
        before->deadline_ms != after->deadline_ms)
      changes[name] = after;
  };
  for (const auto& [row_key, row] : step.rows) {
    if (kv::IsLeaseRowKey(row_key) && !kv::IsKeyListRowKey(row_key))
      add_lease(kv::DecodeLeaseRowKey(row_key), false);
    if (!kv::IsRowOfDatabase(row_key)) continue;
    const std::string key = NameIn(kv::KeyspaceOfRow(row_key), std::string(kv::UserKey(row_key)));
    if (step.slot_range.Contains(sharding::SlotOf(key)))
      changes[key] = ReadKeyState(run_.record, step.state, key);
  }
  // Two renewals within a millisecond write the same row.
  const auto* const renew = std::get_if<kv::RenewLease>(&step.command.operation);
  if (renew != nullptr && step.result.code == kv::ResultCode::kOk) add_lease(renew->lease, true);
  return changes;
}

// The data rows give a key's first and last event. The shard's own record must agree with them, and
// adds the writes in between.
NumberRange KeyOracle::AddEvents(const ReplayedStep& step, const std::string& key,
                                 const KeyState& state, std::vector<KeyEvent> recorded,
                                 const ChangeHistory::Origin& origin) {
  using enum KeyEvent::Type;
  ChangeHistory& history = DatabaseOf(key) == 0 ? history_ : unwatched_history_;
  std::vector<ChangeHistory::Change>& changes = history.slots[sharding::SlotOf(key)][key];
  const bool had_row = !changes.empty() && changes.back().event.type == kPut;
  const bool had_expired = had_row && timeline_.Newest(key) == nullptr;
  int64_t newest = changes.empty() ? 0 : changes.back().event.version.min;
  KeyEvent last{origin.is_reap || had_expired ? kExpire : kDelete,
                key,
                {newest + 1, static_cast<int64_t>(step.after.revision)}};
  if (state != nullptr) {
    const auto version = static_cast<int64_t>(state->version);
    last = {kPut,
            key,
            {version, version},
            state->value,
            state->created_version,
            state->expire_unix_ms,
            state->fields.type,
            !state->lease.empty()};
  } else if (recorded.size() > 1) {
    last.type = kDelete;
  }
  if (had_expired && state != nullptr && !recorded.empty())
    run_.record.Mark("watch.write_over_expired");
  if (recorded.empty()) {
    // The reaper takes no revision for a key that nobody watches.
    if (state == nullptr) last.version.min = newest--;
    recorded = {last};
  } else if (!recorded.back().Reports(last) || recorded.size() < WritesOfBatch(step, key) ||
             (recorded[0].type == kExpire) != (had_expired || origin.is_reap) ||
             (!had_row && recorded[0].type != kPut)) {
    run_.record.Fail("wrong event: a shard records " + recorded[0].Describe() + " for " +
                     DescribeKey(key, state));
  }
  for (const KeyEvent& event : recorded) {
    if (event.version.min <= std::exchange(newest, event.version.min))
      run_.record.Fail("versions: they fall with " + event.Describe());
    changes.push_back({event, origin, state == nullptr ? 0 : state->deadline_ms});
  }
  return recorded.back().version;
}

void KeyOracle::CheckReap(const ReplayedStep& step, const Changes& changes) {
  for (const auto& [name, state] : changes) {
    const KeyState before = timeline_.Newest(name);
    const bool may_go =
        state == nullptr &&
        (IsLeaseName(name) ? before->HasExpired(static_cast<int64_t>(step.after.expiry.clock_ms))
                           : changes.contains(before->lease));
    if (!may_go)
      return run_.record.Fail("expires early: the reaper takes " + DescribeKey(name, before));
    run_.record.Mark(IsLeaseName(name) ? "lease.expired" : "lease.key_expired");
    if (!IsLeaseName(name)) continue;
    on_lease_expired(name);
    for (const auto& [key, versions] : timeline_.keys()) {
      const KeyState& kept = versions.back().state;
      if (kept != nullptr && kept->lease == name && !changes.contains(key))
        run_.record.Fail("outlives its lease: " + key);
    }
  }
}

void KeyOracle::Change(size_t commit, const std::string& key, const KeyState& state,
                       NumberRange version) {
  timeline_.Change(commit, key, state, version);
  expiring_.erase(key);
  if (state == nullptr || state->deadline_ms == 0) return;
  expiring_.emplace(key, state);
  // The checkers need the clock of the key's slot, even if no caller uses that slot.
  keys_of_slots_.emplace(sharding::SlotOf(key), key);
}

std::string KeyOracle::Overdue(Duration time, Duration since) const {
  // The reaper looks at a locked lease again within half a second.
  const bool may_be_locked = time < last_locked_ + std::chrono::milliseconds(500);
  for (const auto& [key, state] : expiring_) {
    if (may_be_locked && state->HasExpired(timeline_.ClockBefore(key))) continue;
    const Commit& commit = timeline_[timeline_.keys().at(key).back().commit];
    Duration passed = time - std::max(commit.time, since);
    for (const auto& [slots, delay] : replication_delays_) {
      if (slots.Contains(sharding::SlotOf(key))) passed -= delay;
    }
    const int64_t written_ms = commit.TimeOf(key)->clock_ms;
    const auto passed_ms = [&passed] { return passed / std::chrono::milliseconds(1); };
    if (passed_ms() < 0 || !state->HasExpired(written_ms + passed_ms())) continue;
    const std::chrono::milliseconds ttl(std::max<int64_t>(state->deadline_ms - written_ms, 0));
    const Duration due = time - (passed - ttl);
    for (const LogWait& wait : log_waits_) {
      if (wait.ended > due && wait.slots.Contains(sharding::SlotOf(key))) passed -= wait.length;
    }
    if (passed_ms() >= 0 && state->HasExpired(written_ms + passed_ms()))
      return "expires late: " + DescribeKey(key, state);
  }
  return "";
}

}  // namespace flotilla::simulation::store
