#include "backup/dependencies.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <variant>

#include "absl/functional/function_ref.h"
#include "backup/files.h"
#include "base/status_macros.h"
#include "kv/command.h"

namespace flotilla::backup {

namespace {

template <typename... Operations>
bool IsOneOf(std::string_view command) {
  const uint8_t tag = kv::TagNumberOf(command);
  const auto matches = [tag](const auto& one) { return one.number == tag; };
  return (std::ranges::any_of(Operations::kTags, matches) || ...);
}

// Malformed entries and commands count as empty here. Applying them reports the damage.
std::vector<std::string_view> CommandsIn(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return {};
  return kv::DecodeEntryPayload(View(entry.payload)).value_or(kv::EntryPayload()).commands;
}

std::vector<kv::LogPosition> DependenciesOf(const raft::Entry& entry) {
  std::vector<kv::LogPosition> positions;
  for (const std::string_view bytes : CommandsIn(entry)) {
    if (!IsOneOf<kv::DecideTxn, kv::FinishTxn, kv::ForgetTxns>(bytes)) continue;
    const absl::StatusOr<kv::Command> command = kv::DecodeCommand(bytes);
    if (!command.ok()) continue;
    if (const auto* const decide = std::get_if<kv::DecideTxn>(&command->operation)) {
      for (const kv::PreparedSlots& one : decide->prepares) positions.push_back(one.position);
    } else if (const auto* const finish = std::get_if<kv::FinishTxn>(&command->operation)) {
      if (!finish->decision.is_none()) positions.push_back(finish->decision);
    } else {
      const auto& finishes = std::get<kv::ForgetTxns>(command->operation).finishes;
      positions.insert(positions.end(), finishes.begin(), finishes.end());
    }
  }
  return positions;
}

using DependencyVisitor = absl::FunctionRef<void(LogIndex entry, ShardId shard, LogIndex needed)>;

// Visits the dependencies of the leg's entries behind `after`, up to `end`.
absl::Status VisitDependencies(LogReader& log, const Recipe::Leg& leg, LogIndex after, LogIndex end,
                               DependencyVisitor visit) {
  for (const LogPiece& piece : leg.pieces) {
    if (piece.last <= after || piece.first > end) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<raft::Entry> entries, log.Read(piece));
    for (const raft::Entry& entry : entries) {
      if (entry.index <= after || entry.index > end) continue;
      for (const auto& [shard, index] : DependenciesOf(entry)) {
        visit(entry.index, shard, LogIndex(index));
      }
    }
  }
  return absl::OkStatus();
}

// A transaction that has outlasted a disaster recovery may name a shard that the recovery has
// replaced. Its successor has a higher id, and no log from before.
bool WasReplaced(ShardId shard, const Cuts& cuts) {
  return !cuts.contains(shard) && shard < cuts.rbegin()->first;
}

// Each of these legs ends at a split that leads to the recipe's shard.
std::span<const Recipe::Leg> AncestorsIn(const Recipe& recipe) {
  return std::span(recipe.legs).first(recipe.legs.size() - 1);
}

absl::Status MoveCut(const Catalog& catalog, std::vector<Recipe>& recipes, ShardId shard,
                     LogIndex needed, Cuts& cuts) {
  if (WasReplaced(shard, cuts)) return absl::OkStatus();
  const auto is_of_shard = [shard](const Recipe& one) { return one.mark.shard == shard; };
  const auto recipe = std::ranges::find_if(recipes, is_of_shard);
  if (recipe == recipes.end() || !catalog.Extend(recipe->legs.back(), needed)) {
    return absl::OutOfRangeError("the backup lacks entry " + ToString(needed) + " of shard " +
                                 ToString(shard) + ", which a transaction of this time needs");
  }
  cuts[shard] = std::max(cuts[shard], needed);
  for (const Recipe::Leg& leg : AncestorsIn(*recipe)) {
    cuts[leg.shard] = std::max(cuts[leg.shard], leg.end);
  }
  return absl::OkStatus();
}

}  // namespace

bool HasTxnSteps(const raft::Entry& entry) {
  return std::ranges::any_of(
      CommandsIn(entry),
      IsOneOf<kv::BeginTxn, kv::PrepareTxn, kv::DecideTxn, kv::FinishTxn, kv::ForgetTxns>);
}

// Only each recipe's last leg is read. An ancestor has a recipe of its own, and what a checkpoint
// depends on lies below the floors (Base::first_point).
absl::Status IncludeDependencies(const Catalog& catalog, Store& store, std::vector<Recipe>& recipes,
                                 Cuts& cuts) {
  LogReader log(store);
  Cuts read;
  for (const Recipe& recipe : recipes) read[recipe.mark.shard] = recipe.legs.back().start;
  const auto is_included = [&cuts](const Recipe::Leg& leg) { return leg.end <= cuts[leg.shard]; };
  while (true) {
    Cuts needed;
    const auto note = [&needed](LogIndex, ShardId shard, LogIndex index) {
      needed[shard] = std::max(needed[shard], index);
    };
    for (const Recipe& recipe : recipes) {
      const ShardId shard = recipe.mark.shard;
      // The entries of a child count only once its split does.
      if (read[shard] >= cuts[shard] || !std::ranges::all_of(AncestorsIn(recipe), is_included)) {
        continue;
      }
      FLOTILLA_RETURN_IF_ERROR(
          VisitDependencies(log, recipe.legs.back(), read[shard], cuts[shard], note));
      read[shard] = cuts[shard];
    }
    if (needed.empty()) return absl::OkStatus();
    for (const auto& [shard, index] : needed) {
      FLOTILLA_RETURN_IF_ERROR(MoveCut(catalog, recipes, shard, index, cuts));
    }
  }
}

absl::StatusOr<LogIndex> LastEntryCoveredBy(const Cuts& cuts, Store& store, const Recipe& recipe) {
  const Recipe::Leg& leg = recipe.legs.back();
  LogIndex last = leg.end;
  const auto check = [&](LogIndex entry, ShardId shard, LogIndex needed) {
    if (WasReplaced(shard, cuts)) return;
    const auto cut = cuts.find(shard);
    if (cut == cuts.end() || cut->second < needed) last = std::min(last, entry.prev());
  };
  LogReader log(store);
  FLOTILLA_RETURN_IF_ERROR(VisitDependencies(log, leg, leg.start, leg.end, check));
  return last;
}

}  // namespace flotilla::backup
