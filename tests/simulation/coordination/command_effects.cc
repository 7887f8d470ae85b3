#include "tests/simulation/coordination/command_effects.h"

#include <map>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/coding.h"
#include "kv/rows/leases.h"
#include "kv/rows/rows.h"

namespace flotilla::simulation {

namespace {

template <typename T>
constexpr bool kKeepsLease = std::is_same_v<T, kv::Increment> || std::is_same_v<T, kv::Append> ||
                             std::is_same_v<T, kv::Expire> || std::is_same_v<T, kv::SetValue>;

// Reads the operation and its result.
class OperationReader {
 public:
  OperationReader(const ReplayedStep& step, AppliedCommand& effects)
      : step_(step), effects_(effects) {}

  void operator()(const kv::GrantLease& grant) {
    Use(Kind::kGrant, {sharding::SlotOf(grant.key), step_.result.version});
    effects_.ttl_ms = grant.ttl_ms;
  }
  void operator()(const kv::RenewLease& renew) { Use(Kind::kRenew, renew.lease); }
  void operator()(const kv::LeasePut& put) { Use(Kind::kLeasePut, put.lease); }
  void operator()(const kv::RevokeLease& revoke) { Use(Kind::kRevoke, revoke.lease); }
  void operator()(const kv::Lock& lock) {
    Use(Kind::kLock, lock.lease);
    effects_.key = lock.key;
    effects_.token = step_.result.version;
  }
  void operator()(const kv::Reap&) { effects_.kind = Kind::kReap; }
  // The only transactions of the workload are fenced writes.
  void operator()(const kv::Txn& txn) {
    if (!HasRun()) return;
    effects_.kind = Kind::kFencedWrite;
    effects_.succeeded = step_.result.conditions_held;
    effects_.key = txn.conditions[0].key;
    effects_.token = txn.conditions[0].version;
  }
  void operator()(const kv::Batch& batch) {
    if (!HasRun()) return;
    for (size_t i = 0; i < batch.operations.size(); ++i) {
      const uint64_t version = step_.result.nested[i].version;
      if (version == 0) continue;
      std::visit([&](const auto& one) { AddWrite(one, version); }, batch.operations[i]);
    }
  }
  template <typename T>
  void operator()(const T& other) {
    if constexpr (kKeepsLease<T>) AddWrite(other, step_.result.version);
  }

  // What the operations say that they wrote, in order. The rows show only each key's last write.
  const std::vector<KeyChange>& writes() const { return writes_; }

 private:
  using Kind = AppliedCommand::Kind;

  bool HasRun() const { return step_.result.code == kv::ResultCode::kOk && !step_.result.replayed; }

  void Use(Kind kind, const kv::LeaseId& lease) {
    effects_.kind = kind;
    effects_.lease = NameOfLease(lease);
    effects_.succeeded = HasRun() && step_.arc.Contains(lease.slot);
  }

  template <typename T>
  void AddWrite(const T& operation, uint64_t version) {
    if (!HasRun()) return;
    if constexpr (std::is_same_v<T, kv::Delete>) {
      writes_.push_back({.type = KeyChange::Type::kDelete, .key = operation.key});
    } else if constexpr (std::is_same_v<T, kv::Put>) {
      writes_.push_back({.key = operation.key,
                         .version = version,
                         .value = operation.value,
                         .created_version = version});
    } else if constexpr (kKeepsLease<T>) {
      writes_.push_back({.key = operation.key, .version = version, .keeps_lease = true});
    }
  }

  const ReplayedStep& step_;
  AppliedCommand& effects_;
  std::vector<KeyChange> writes_;
};

// `writes` are those of this key. Where there are several, all but the last are puts or deletes.
void AddChangesOfKey(const std::string& key, const RowDifference& row,
                     std::vector<KeyChange> writes, AppliedCommand& effects) {
  const bool has_expired =
      row.before.has_value() && kv::DecodeDataRow(*row.before)->expiry.HasPassed(effects.clock_ms);
  if (has_expired) effects.changes.push_back({.type = KeyChange::Type::kExpire, .key = key});
  if (row.after.has_value()) {
    if (writes.empty()) writes.emplace_back();
    const kv::DataRow after = kv::DecodeDataRow(*row.after).value();
    writes.back() = {.key = key,
                     .version = after.version,
                     .value = std::string(after.plain_value()),
                     .created_version = after.created_version,
                     .is_hash = after.is_hash,
                     .is_leased = after.lease != 0,
                     .deadline_ms = after.expiry.deadline_ms,
                     .keeps_lease = writes.back().keeps_lease};
  } else if (writes.empty() && !has_expired) {
    const bool is_reap = effects.kind == AppliedCommand::Kind::kReap;
    writes.push_back(
        {.type = is_reap ? KeyChange::Type::kExpire : KeyChange::Type::kDelete, .key = key});
  }
  effects.changes.insert(effects.changes.end(), writes.begin(), writes.end());
}

// Returns nullopt for the other rows, also for a lease's list of keys.
std::optional<kv::LeaseId> LeaseOfRow(std::string_view row_key) {
  if (!kv::IsLeaseRowKey(row_key)) return std::nullopt;
  Decoder in(row_key.substr(1));
  kv::LeaseId id;
  id.number = in.Ordered64();
  id.slot.value = in.Fixed16();
  return in.Finish("lease").ok() ? std::optional(id) : std::nullopt;
}

}  // namespace

std::string NameOfLease(const kv::LeaseId& id) {
  return absl::StrCat(id.slot.value, "/", id.number);
}

AppliedCommand EffectsOf(const ReplayedStep& step, Duration now) {
  AppliedCommand effects{.time = now,
                         .arc = step.arc,
                         .clock_ms = step.after.expiry.clock_ms,
                         .revision_before = step.before.revision,
                         .revision_after = step.after.revision};
  OperationReader reader(step, effects);
  std::visit(reader, step.command.operation);
  std::map<std::string, std::pair<RowDifference, std::vector<KeyChange>>> keys;
  for (const KeyChange& write : reader.writes()) keys[write.key].second.push_back(write);
  for (const auto& [row_key, row] : step.rows) {
    if (row_key >= kv::AllDataRowsBegin() && row_key < kv::DataRowsEnd(0)) {
      keys[std::string(kv::UserKey(row_key))].first = row;
    }
    const std::optional<kv::LeaseId> lease = LeaseOfRow(row_key);
    if (lease.has_value() && step.arc.Contains(lease->slot) && !row.after.has_value()) {
      effects.ended_leases.push_back(NameOfLease(*lease));
    }
  }
  for (auto& [key, known] : keys) {
    if (!step.arc.Contains(sharding::SlotOf(key))) continue;
    AddChangesOfKey(key, known.first, std::move(known.second), effects);
  }
  return effects;
}

}  // namespace flotilla::simulation
