// The rows about the replica itself: AppliedRow and ShardRow.
#include "base/check.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/formats.h"
#include "kv/rows/rows.h"
#include "kv/rows/txn_rows.h"
#include "raft/message_codec.h"

namespace flotilla::kv {

namespace {

constexpr std::string_view kAppliedName = "applied row";
constexpr std::string_view kShardName = "shard row";

// A shard that has nothing to do with splits is written as before there were any.
constexpr uint8_t kShardRowWithSplits = 2;
constexpr uint8_t kShardRowWithRestore = 3;
constexpr uint8_t kAppliedRowWithBytes = 2;
constexpr uint8_t kAppliedRowWithExpiry = 3;
constexpr uint8_t kAppliedRowWithLastTick = 4;
constexpr uint8_t kAppliedRowWithLeftovers = 5;
constexpr uint8_t kAppliedRowWithHistory = 6;
constexpr uint8_t kAppliedRowWithTxns = 7;
constexpr uint8_t kAppliedRowWithLeaseIndex = 8;
constexpr RecordFormat kAppliedFormat{static_cast<uint8_t>(Format::kAppliedRow),
                                      kAppliedRowWithLeaseIndex, kAppliedName};
constexpr RecordFormat kShardFormat{static_cast<uint8_t>(Format::kShardRow), kShardRowWithRestore,
                                    kShardName};

bool HasSplits(const AppliedState& state) {
  return !state.origins.empty() || state.last_split.has_value() || state.sweep_from.has_value();
}

absl::StatusOr<std::string> ReadRow(const storage::StateReader& state, const std::string& key,
                                    std::string_view name) {
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::string> row, state.Get(key));
  if (!row.has_value()) return absl::DataLossError(std::string(name) + " is missing");
  return *std::move(row);
}

void AppliedRowFields(auto& state, bool& has_txns, auto& codec) {
  codec(state.index, state.term);
  codec.Unsigned(state.log_time);
  codec.Unsigned(state.session_time);
  codec(state.revision);
  if (codec.Has(kAppliedRowWithBytes)) {
    codec.Implied(state.owned_bytes_max, true);
    codec(*state.owned_bytes_max);
  }
  if (!codec.Since(kAppliedRowWithExpiry)) return;
  auto& expiry = state.expiry;
  codec(expiry.clock_ms, expiry.first_deadline_ms, expiry.owning_keys, expiry.dropped_begin,
        expiry.dropped_end, state.owned_bytes_max);
  if (!codec.Since(kAppliedRowWithLastTick)) return;
  codec(expiry.last_tick.term, expiry.last_tick.latest_ms, expiry.last_tick.stamp_ms);
  if (!codec.Since(kAppliedRowWithLeftovers)) return;
  codec(expiry.has_owner_rows, expiry.passes_left);
  if (!codec.Since(kAppliedRowWithHistory)) return;
  auto& history = state.history;
  codec(expiry.leases, history.floor, history.newest, history.bytes, history.ranges);
  if (codec.Since(kAppliedRowWithLeaseIndex)) {
    codec.Flags(has_txns, expiry.has_version4_keys);
    codec(expiry.first_lease_deadline_ms);
  } else {
    has_txns = codec.Since(kAppliedRowWithTxns);
  }
}

void ShardRowFields(auto& state, auto& encoded_configuration, auto& codec) {
  codec(state.descriptor, state.configuration_index, encoded_configuration, state.limits,
        state.session_limits);
  if (!codec.Since(kShardRowWithSplits)) return;
  codec(state.origins, state.last_split, state.sweep_from);
  if (!codec.Since(kShardRowWithRestore)) return;
  codec.Fixed64(state.restore.id);
  codec(state.restore.source, state.restore.epoch, state.restore.running);
}

}  // namespace

std::string EncodeAppliedRow(const AppliedState& state) {
  uint8_t version = state.owned_bytes_max ? kAppliedRowWithBytes : kFormatVersion;
  if (state.expiry != ExpiryState()) version = kAppliedRowWithExpiry;
  if (state.expiry.last_tick != LastTick()) version = kAppliedRowWithLastTick;
  if (state.expiry.has_owner_rows || state.expiry.passes_left > 0) {
    version = kAppliedRowWithLeftovers;
  }
  if (state.expiry.leases > 0 || state.history != HistoryState()) version = kAppliedRowWithHistory;
  bool has_txns = !state.txns.empty();
  if (has_txns) version = kAppliedRowWithTxns;
  if (state.expiry.first_lease_deadline_ms != 0 || state.expiry.has_version4_keys)
    version = kAppliedRowWithLeaseIndex;
  return kAppliedFormat.Write(
      version, [&](FieldWriter& codec) { AppliedRowFields(state, has_txns, codec); });
}

absl::Status DecodeAppliedRow(std::string_view row, AppliedState* state, bool* has_txns) {
  return kAppliedFormat.Read(row, [&](FieldReader& codec) {
    bool row_has_txns = false;
    AppliedRowFields(*state, row_has_txns, codec);
    if (has_txns != nullptr) *has_txns = row_has_txns;
  });
}

std::string EncodeShardRow(const AppliedState& state) {
  uint8_t version = HasSplits(state) ? kShardRowWithSplits : kFormatVersion;
  if (state.restore.id != 0) version = kShardRowWithRestore;
  const std::string configuration = raft::EncodeConfiguration(state.configuration);
  return kShardFormat.Write(
      version, [&](FieldWriter& codec) { ShardRowFields(state, configuration, codec); });
}

absl::Status DecodeShardRow(std::string_view row, AppliedState* state) {
  std::string configuration;
  FLOTILLA_RETURN_IF_ERROR(kShardFormat.Read(
      row, [&](FieldReader& codec) { ShardRowFields(*state, configuration, codec); }));
  FLOTILLA_ASSIGN_OR_RETURN(state->configuration, raft::DecodeConfiguration(configuration));
  return absl::OkStatus();
}

AppliedState AppliedState::ChildState() const {
  FLOTILLA_CHECK(StandsAtSplit());
  AppliedState child = *this;
  child.descriptor = last_split->child;
  child.origins.insert(child.origins.begin(),
                       {.parent = descriptor.shard, .split = last_split->index});
  child.last_split.reset();
  return child;
}

absl::StatusOr<AppliedState> LoadApplied(const storage::StateReader& state, ShardId shard) {
  AppliedState applied;
  FLOTILLA_ASSIGN_OR_RETURN(const std::string row, ReadRow(state, AppliedRowKey(), kAppliedName));
  bool has_txns = false;
  FLOTILLA_RETURN_IF_ERROR(DecodeAppliedRow(row, &applied, &has_txns));
  if (has_txns) {
    FLOTILLA_ASSIGN_OR_RETURN(applied.txns, LoadTxns(state));
  }
  FLOTILLA_ASSIGN_OR_RETURN(const std::string shard_row, ReadRow(state, ShardRowKey(), kShardName));
  FLOTILLA_RETURN_IF_ERROR(DecodeShardRow(shard_row, &applied));
  if (applied.descriptor.shard == shard) return applied;
  if (applied.StandsAtSplit() && applied.last_split->child.shard == shard) {
    return applied.ChildState();
  }
  return absl::DataLossError("the state is of shard " + ToString(applied.descriptor.shard) +
                             ", not of shard " + ToString(shard));
}

}  // namespace flotilla::kv
