#include "cli/commands/debug_recover_report.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/crc32c.h"
#include "base/decimal.h"
#include "base/field_codec.h"
#include "cli/commands/admin_operation.h"
#include "cli/io/json_values.h"
#include "cli/io/text_encoding.h"
#include "kv/metadata/metadata.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::ordered_json;
using node::RecoveryPlan;
using node::ShardPlan;
using Fate = ShardPlan::Fate;

bool IsMetadata(const ShardPlan& shard) { return shard.descriptor.shard == kv::kMetadataShard; }
bool HoldsSystemRows(const ShardPlan& shard) {
  return !IsMetadata(shard) && shard.descriptor.slot_range.Contains(sharding::SlotOf("{system}"));
}
// A shard that has committed no command has no time to go by.
bool HasTime(const ShardPlan& shard) { return shard.from.committed_time != WallTime(); }

std::string TimeOf(const ShardPlan& shard) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E6SZ",
                          absl::FromUnixNanos(shard.from.committed_time.time_since_epoch().count()),
                          absl::UTCTimeZone());
}

std::string ShardName(ShardId shard) {
  return shard == kv::kMetadataShard ? "the metadata shard" : "shard " + ToString(shard);
}

std::string JoinNodes(const std::set<NodeId>& nodes) {
  std::string text;
  for (const NodeId node : nodes) text += (text.empty() ? "" : ",") + ToString(node);
  return text.empty() ? "none" : text;
}

std::set<NodeId> LostOf(const ShardPlan& shard, const RecoveryPlan& plan) {
  std::set<NodeId> lost = plan.lost;
  std::erase_if(lost, [&](NodeId node) {
    return !shard.voters.contains(node) && !shard.learners.contains(node);
  });
  return lost;
}

std::string WhatMayBeMissing(const ShardPlan& shard) {
  const std::string rows = "the rows that no replica can supply";
  if (shard.fate == Fate::kKept || shard.lacks_nothing)
    return shard.from.has_loss ? rows : "nothing";
  const std::string what = IsMetadata(shard) ? "drains, removals and operations" : "writes";
  if (shard.fate == Fate::kEmptied || !HasTime(shard)) return "all " + what;
  return what + " acknowledged after " + TimeOf(shard) +
         (shard.from.has_loss ? ", and " + rows : "");
}

// A bound that ends in a zero byte stands for the place just after a key.
std::string DescribeKeys(const node::LostKeys& keys) {
  if (keys.database == kv::kSystemKeyspace)
    return "users, roles and other settings that the cluster stores";
  const auto bound = [](const std::string& key, const char* at, const char* after) {
    if (key.empty()) return std::string();
    return key.back() == '\0' ? after + Quoted(key.substr(0, key.size() - 1)) : at + Quoted(key);
  };
  std::string text =
      "keys" + bound(keys.from, " from ", " after ") + bound(keys.to, " before ", " through ");
  if (keys.from.empty() && keys.to.empty()) text = "any keys";
  if (keys.is_one_key()) text = "key " + Quoted(keys.from);
  return text + (keys.database == 0 ? "" : " in database " + std::to_string(keys.database));
}

void PrintLoss(std::ostream& out, const node::ShardLoss& loss) {
  // A log may name millions of keys.
  constexpr size_t kInDoubtShown = 20;
  for (const node::LostKeys& keys : loss.missing) out << "  LOST: " << DescribeKeys(keys) << "\n";
  if (loss.sessions)
    out << "  LOST: the sessions, so a write that a client retried may count twice or not at all\n";
  if (loss.leases) out << "  LOST: any leases, with their keys and locks\n";
  if (loss.txns) out << "  LOST: any open transactions across shards\n";
  if (loss.bookkeeping)
    out << "  LOST: the shard's record of its clock, slots or limits, which are estimated\n";
  if (loss.in_doubt.empty()) return;
  out << "  the entries from " << loss.replayed_from
      << " on are applied without the lost rows, which may change their results\n";
  for (size_t i = 0; i < std::min(loss.in_doubt.size(), kInDoubtShown); ++i) {
    out << "  IN DOUBT: " << DescribeKeys(loss.in_doubt[i]) << "\n";
  }
  if (loss.in_doubt.size() > kInDoubtShown) {
    out << "  IN DOUBT: " << loss.in_doubt.size() - kInDoubtShown << " more, which --json lists\n";
  }
}

void PrintShard(std::ostream& out, const ShardPlan& shard, const node::OfflineRecovery& recovery) {
  const RecoveryPlan& plan = recovery.plan();
  const sharding::ShardDescriptor& own = shard.descriptor;
  out << ShardName(own.shard);
  if (!IsMetadata(shard))
    out << ", slots " << own.slot_range.first.value << "-" << own.slot_range.last.value;
  if (!shard.voters.empty()) {
    out << ": voters " << JoinNodes(shard.voters);
    if (!shard.learners.empty()) out << ", learners " << JoinNodes(shard.learners);
    out << ", lost " << JoinNodes(LostOf(shard, plan));
  }
  if (shard.fate == Fate::kKept) {
    out << "; it has a majority\n";
    return;
  }
  out << "\n";
  const node::ReachableState& from = shard.from;
  if (shard.fate == Fate::kEmptied) {
    out << "  NO REPLICA SURVIVES; the shard starts empty on node " << shard.node << "\n";
  } else {
    out << "  node " << shard.node << " becomes its only voter";
    if (from.descriptor.shard != own.shard) {
      out << ", with the rows that " << ShardName(from.descriptor.shard) << " had before the split";
    }
    if (from.is_assembled) out << "\n  its rows are assembled from damaged replicas";
    out << "\n  known committed: up to entry " << from.committed
        << (HasTime(shard) ? ", " + TimeOf(shard) : "")
        << "\n  later entries kept: " << from.last - from.committed << ", with "
        << CountOf(from.commands_beyond, "command") << "\n";
  }
  out << "  may be missing: " << WhatMayBeMissing(shard) << "\n";
  if (const auto loss = recovery.losses().find(own.shard); loss != recovery.losses().end()) {
    PrintLoss(out, loss->second);
  } else if (from.has_loss && recovery.Elsewhere().contains(shard.node)) {
    out << "  the report on node " << shard.node << " names them\n";
  }
  if (HoldsSystemRows(shard) && !shard.lacks_nothing) out << "  it holds the users and roles\n";
}

std::string NameOfTxn(const kv::TxnId& id) {
  return std::to_string(id.home.value) + "/" + std::to_string(id.number);
}

void PrintTxns(std::ostream& out, const node::OfflineRecovery& recovery, bool applied) {
  constexpr const char* kOutcomes[] = {"is committed", "will be aborted",
                                       "will be decided by its home shard"};
  const bool may_tear = recovery.plan().MayTearTxns();
  if (may_tear) {
    out << "A transaction across shards that is among the missing writes MAY BE TORN: its writes\n"
           "to one shard may be present, and those to another missing.\n";
    if (!applied) out << "--apply lists the transactions that are still open.\n";
  }
  for (const node::OpenTxn& txn : recovery.open_txns()) {
    out << "open in " << ShardName(txn.shard) << ": transaction " << NameOfTxn(txn.id) << ", which "
        << kOutcomes[static_cast<size_t>(txn.outcome)] << "\n";
    const std::string where =
        txn.database == 0 ? "" : " in database " + std::to_string(txn.database);
    for (const std::string& key : txn.keys) out << "  writes " << Quoted(key) << where << "\n";
  }
  if (may_tear || !recovery.open_txns().empty()) out << "\n";
}

void PrintNextStep(std::ostream& out, const node::OfflineRecovery& recovery, bool applied) {
  const RecoveryPlan& plan = recovery.plan();
  if (!plan.ChangesAnything()) {
    out << "Every shard has a majority, so there is nothing to recover. Start the nodes.\n";
    return;
  }
  if (!applied) {
    if (!recovery.losses().empty()) {
      out << "Other replicas may have the lost rows: name every data directory, or a copy of it in "
             "--copies.\n"
             "The nodes delete the damaged files when they start, so copy any that you want to "
             "keep.\n";
    }
    out << "Nothing was changed. To recover"
        << (plan.lost.empty() ? "" : " without the lost nodes, which can never rejoin")
        << ", repeat the command with\n  " << ConfirmationOf(recovery) << "\n";
    return;
  }
  out << "Recovered. The cluster's id is now " << plan.cluster << ".\n";
  if (const std::set<NodeId> elsewhere = recovery.Elsewhere(); !elsewhere.empty()) {
    out << "Before you start any node, run the same command on these nodes: "
        << JoinNodes(elsewhere) << ".\n";
  }
  if (plan.lost.empty()) {
    out << "Start the nodes, and restart the clients (docs/disaster-recovery.md).\n";
    return;
  }
  out << "Make sure that the lost nodes stay down. If all surviving nodes get new peer addresses,\n"
         "a lost node does not stop by itself, and may keep serving its clients.\n";
  out << "Start the surviving nodes, add new nodes, run flotilla node remove for each lost node,\n"
         "and restart the clients (docs/disaster-recovery.md).\n";
}

void PrintText(std::ostream& out, const node::OfflineRecovery& recovery, bool applied) {
  const RecoveryPlan& plan = recovery.plan();
  out << "surviving nodes: " << JoinNodes(plan.survivors)
      << "\nlost nodes: " << JoinNodes(plan.lost) << "\n";
  for (const node::NodeSurvey& survey : recovery.surveys()) {
    for (const auto& [shard, replica] : survey.replicas) {
      if (replica.damage.empty()) continue;
      out << "damaged: " << ShardName(shard) << " on node " << survey.node << ": " << replica.damage
          << "\n";
    }
  }
  out << "\n";
  for (const ShardPlan& shard : plan.shards) PrintShard(out, shard, recovery);
  out << "\n";
  PrintTxns(out, recovery, applied);
  PrintNextStep(out, recovery, applied);
}

// As in the other commands, 0 is the metadata shard.
uint64_t JsonId(ShardId shard) { return shard == kv::kMetadataShard ? 0 : shard.value(); }

ordered_json RecoveryJson(const std::set<NodeId>& nodes) {
  ordered_json ids = ordered_json::array();
  for (const NodeId node : nodes) ids.push_back(node.value());
  return ids;
}

ordered_json RecoveryJson(const std::vector<node::LostKeys>& ranges) {
  ordered_json array = ordered_json::array();
  for (const node::LostKeys& keys : ranges) {
    array.push_back({{"database", keys.database},
                     {"from", ordered_json::parse(ToJson(keys.from))},
                     {"to", ordered_json::parse(ToJson(keys.to))}});
  }
  return array;
}

ordered_json RecoveryJson(const node::ShardLoss& loss) {
  return {{"keys", RecoveryJson(loss.missing)}, {"keys_in_doubt", RecoveryJson(loss.in_doubt)},
          {"sessions", loss.sessions},          {"leases", loss.leases},
          {"transactions", loss.txns},          {"bookkeeping", loss.bookkeeping}};
}

ordered_json RecoveryJson(const ShardPlan& shard, const node::OfflineRecovery& recovery) {
  const RecoveryPlan& plan = recovery.plan();
  constexpr const char* kFates[] = {"kept", "revived", "emptied"};
  ordered_json object = {{"shard_id", JsonId(shard.descriptor.shard)},
                         {"fate", kFates[static_cast<size_t>(shard.fate)]},
                         {"voters", RecoveryJson(shard.voters)},
                         {"learners", RecoveryJson(shard.learners)},
                         {"lost", RecoveryJson(LostOf(shard, plan))},
                         {"may_be_missing", WhatMayBeMissing(shard)}};
  if (!IsMetadata(shard)) {
    object["first_slot"] = shard.descriptor.slot_range.first.value;
    object["last_slot"] = shard.descriptor.slot_range.last.value;
    object["holds_users"] = HoldsSystemRows(shard);
  }
  if (shard.fate != Fate::kKept) object["node_id"] = shard.node.value();
  if (shard.fate != Fate::kRevived) return object;
  object["from_shard_id"] = JsonId(shard.from.descriptor.shard);
  object["committed_index"] = shard.from.committed.value();
  object["committed_time"] = HasTime(shard) ? ordered_json(TimeOf(shard)) : ordered_json();
  object["entries_beyond"] = shard.from.last - shard.from.committed;
  object["commands_beyond"] = shard.from.commands_beyond;
  object["assembled"] = shard.from.is_assembled;
  const auto loss = recovery.losses().find(shard.descriptor.shard);
  if (loss != recovery.losses().end()) object["loss"] = RecoveryJson(loss->second);
  return object;
}

ordered_json RecoveryJson(const node::OpenTxn& txn) {
  constexpr const char* kOutcomes[] = {"commit", "abort", "unknown"};
  ordered_json keys = ordered_json::array();
  for (const std::string& key : txn.keys) keys.push_back(ordered_json::parse(ToJson(key)));
  return {{"shard_id", txn.shard.value()},
          {"id", NameOfTxn(txn.id)},
          {"outcome", kOutcomes[static_cast<size_t>(txn.outcome)]},
          {"database", txn.database},
          {"keys", std::move(keys)}};
}

ordered_json RecoveryJson(const node::OfflineRecovery& recovery, bool applied) {
  const RecoveryPlan& plan = recovery.plan();
  ordered_json object = {
      {"needed", plan.ChangesAnything()},          {"applied", applied},
      {"survivors", RecoveryJson(plan.survivors)}, {"lost", RecoveryJson(plan.lost)},
      {"damaged", ordered_json::array()},          {"shards", ordered_json::array()}};
  for (const node::NodeSurvey& survey : recovery.surveys()) {
    for (const auto& [shard, replica] : survey.replicas) {
      if (replica.damage.empty()) continue;
      object["damaged"].push_back(
          {{"shard_id", JsonId(shard)}, {"node_id", survey.node.value()}, {"why", replica.damage}});
    }
  }
  for (const ShardPlan& shard : plan.shards)
    object["shards"].push_back(RecoveryJson(shard, recovery));
  if (!recovery.losses().empty()) object["loss_code"] = LossCodeOf(recovery);
  object["may_tear_transactions"] = plan.MayTearTxns();
  for (const node::OpenTxn& txn : recovery.open_txns()) {
    object["open_transactions"].push_back(RecoveryJson(txn));
  }
  return object;
}

}  // namespace

void PrintRecoveryReport(Context& context, const node::OfflineRecovery& recovery, bool applied) {
  std::ostream& out = context.environment().out;
  if (context.WantsJson()) return PrintJson(out, RecoveryJson(recovery, applied));
  PrintText(out, recovery, applied);
}

std::string LossCodeOf(const node::OfflineRecovery& recovery) {
  std::string bytes;
  FieldWriter{bytes}(recovery.losses());
  return absl::StrCat(absl::Hex(Crc32c(bytes), absl::kZeroPad8));
}

std::string ConfirmationOf(const node::OfflineRecovery& recovery) {
  const RecoveryPlan& plan = recovery.plan();
  return "--apply" + (plan.lost.empty() ? "" : " --lost " + JoinNodes(plan.lost)) +
         (plan.Count(Fate::kEmptied) > 0 ? " --allow-empty" : "") +
         (recovery.losses().empty() ? "" : " --accept-loss " + LossCodeOf(recovery));
}

}  // namespace flotilla::cli
