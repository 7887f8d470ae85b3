#include "backup/restore.h"

#include <algorithm>
#include <utility>

#include "backup/files.h"
#include "backup/hint.h"
#include "backup/log_cut.h"
#include "backup/page_sender.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "kv/command.h"
#include "kv/redis/tree_pages.h"

namespace flotilla::backup {

namespace {

using Step = kv::RestorePage::Step;

constexpr std::string_view kPolicyKey = "{system}access";

// Clients may hold versions that were given out after the restored time, by the old cluster or
// after an earlier restore of this backup. Only the clock knows of the latter: no shard gives out a
// version each microsecond, and JSON readers hold such numbers exactly until the year 2255.
uint64_t FirstRevision(uint64_t restored, WallTime now) {
  const auto micros =
      static_cast<uint64_t>(std::max(now, WallTime()).time_since_epoch().count()) / 1000;
  constexpr uint64_t kMicrosIn2005 = uint64_t{1} << 50;
  if (micros > std::max(restored, kMicrosIn2005)) return micros;
  // This clock or an earlier one is wrong. It still tells two restores apart.
  return restored + (uint64_t{1} << 32) + micros % (uint64_t{1} << 40);
}

// The epoch keeps new session tokens apart from the restored ones. It comes from the new cluster's
// random id, because another cluster may have been restored from the same backup.
uint8_t NewEpoch(uint8_t restored, ClusterId cluster) {
  const auto epoch = static_cast<uint8_t>(cluster.value() % 255 + 1);
  return epoch != restored ? epoch : static_cast<uint8_t>(epoch % 255 + 1);
}

// An idle point lacks the entries that have removed expired keys.
bool HasExpired(const kv::DataRow& row, const RestoreOptions& options) {
  return row.expiry.is_set() && row.expiry.unix_ms < kv::UnixMillis(options.time);
}

void CountKey(std::string_view key, const kv::DataRow& row, const RestoreOptions& options,
              RestoreProgress& progress) {
  if (HasExpired(row, options)) return;
  ++progress.keys;
  progress.bytes += key.size() + row.value.size();
  if (row.is_collection()) {
    progress.bytes +=
        kv::DecodeCollectionHead(row.value).value_or(kv::redis::CollectionHead()).bytes;
  }
  options.on_progress(progress);
}

absl::Status CheckFilesOf(const std::vector<Recipe>& recipes, Store& store) {
  FileCheck check(store);
  for (const Recipe& recipe : recipes) check.Add(recipe);
  return check.CheckAll();
}

using ShardVisitor = absl::FunctionRef<absl::Status(const RebuiltShard&)>;

// Rebuilds the shards that existed at the recipes' time, and checks that they had every slot once.
// They come in the order of their slots. A transaction's home is its lowest slot, so its outcome is
// known by the time that its intents are met.
absl::Status ForEachShard(const std::vector<Recipe>& recipes, const Workshop& workshop,
                          RestoreProgress& progress, ShardVisitor visit) {
  absl::Status torn = absl::DataLossError("the shards of that time do not fit together");
  size_t next_slot = 0;
  Commits commits;
  progress.shards = recipes.size();
  for (const Recipe& recipe : recipes) {
    FLOTILLA_ASSIGN_OR_RETURN(const auto shard, RebuiltShard::Make(workshop, recipe));
    if (shard->is_born()) {
      const sharding::SlotRange& slot_range = shard->applied().descriptor.slot_range;
      if (std::exchange(next_slot, slot_range.last.value + 1) != slot_range.first.value)
        return torn;
      FLOTILLA_RETURN_IF_ERROR(shard->FinishTransactions(commits));
      FLOTILLA_RETURN_IF_ERROR(visit(*shard));
    }
    ++progress.shards_done;
  }
  return next_slot == sharding::kSlotCount ? absl::OkStatus() : torn;
}

// The same restore has the same id, and sends the same rows. So it can simply be run again.
uint64_t IdOf(ClusterId source, const RestoreOptions& options) {
  std::string what;
  PutFixed64(what, options.time.time_since_epoch().count());
  PutString(what, options.prefix);
  return (source.value() << 33) | (uint64_t{1} << 32) | Crc32c(what);
}

// A cluster that refused a page in the middle of a restore would stay blocked.
absl::Status RefuseKeysOfVersion4(const std::vector<Recipe>& recipes, const Workshop& workshop,
                                  const RestoreOptions& options) {
  const auto check = [](uint32_t database, std::string_view, const kv::DataRow& row) {
    const std::string command = kv::EncodeCommand(
        {.keyspace = database, .operation = kv::RestorePage{.keys = {{.type = row.type}}}});
    if (kv::VersionNeededBy(command) < kv::kVersionWithDatabases) return absl::OkStatus();
    return WithHint(absl::FailedPreconditionError(
                        "the backup has Redis types or databases that need cluster version 4"),
                    "upgrade the cluster's nodes, and run flotilla cluster upgrade");
  };
  RestoreProgress progress;
  return ForEachShard(recipes, workshop, progress, [&](const RebuiltShard& shard) {
    options.on_progress(progress);
    return shard.ForEachKey(options.prefix, check);
  });
}

class Restorer {
 public:
  Restorer(PageSender& sender, const Workshop& workshop, const RestoreOptions& options)
      : sender_(sender), workshop_(workshop), options_(options) {}

  absl::StatusOr<RestoreProgress> Run(ClusterId source, ClusterId target,
                                      const std::vector<Recipe>& recipes) {
    FLOTILLA_RETURN_IF_ERROR(Begin(source, target, recipes));
    FLOTILLA_RETURN_IF_ERROR(ForEachShard(recipes, workshop_, progress_,
                                          [this](const auto& shard) { return Send(shard); }));
    FLOTILLA_RETURN_IF_ERROR(sender_.Flush());
    // Sessions come last, so that they are fresh when their clients return.
    FLOTILLA_RETURN_IF_ERROR(sender_.Send(sessions_));
    const uint64_t revision = FirstRevision(std::max(revision_, hashes_), options_.now());
    FLOTILLA_RETURN_IF_ERROR(sender_.TellAll({.step = Step::kEnd, .revision = revision}));
    return progress_;
  }

 private:
  absl::Status Begin(ClusterId source, ClusterId target, const std::vector<Recipe>& recipes) {
    const auto has_policy = [](const Recipe& recipe) {
      return recipe.mark.slot_range.Contains(sharding::SlotOf(kPolicyKey));
    };
    const auto recipe = std::ranges::find_if(recipes, has_policy);
    if (recipe == recipes.end()) return absl::DataLossError("the backup lacks a shard");
    FLOTILLA_ASSIGN_OR_RETURN(const auto shard, RebuiltShard::Make(workshop_, *recipe));
    FLOTILLA_RETURN_IF_ERROR(sender_.CheckLimits(shard->applied().limits));
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> policy,
                              shard->rows().Get(kv::DataRowKey(kv::kSystemKeyspace, kPolicyKey)));
    if (policy.has_value() && options_.on_users != nullptr) {
      FLOTILLA_ASSIGN_OR_RETURN(const kv::DataRow row, kv::DecodeDataRow(*policy));
      FLOTILLA_RETURN_IF_ERROR(options_.on_users(std::string(row.value)));
    }
    epoch_ = NewEpoch(shard->applied().restore.epoch, target);
    options_.on_begin();
    return sender_.TellAll({.step = Step::kBegin, .source = source, .epoch = epoch_});
  }

  absl::Status Send(const RebuiltShard& shard) {
    revision_ = std::max(revision_, shard.applied().revision);
    sessions_.AddShard(shard.applied());
    FLOTILLA_RETURN_IF_ERROR(shard.ForEachRow(kv::SessionRowsBegin(), [this](auto key, auto value) {
      return AddSessionRow(key, value);
    }));
    return shard.ForEachKey(
        options_.prefix,
        [&](uint32_t database, std::string_view key, const kv::DataRow& row) -> absl::Status {
          // A repeated restore must give each hash the same id, also once the
          // backup has gained the entry that removes this one.
          if (row.is_collection() && HasExpired(row, options_)) return absl::OkStatus();
          kv::RestorePage::Key restored{std::string(key),    std::string(row.value), row.version,
                                        row.created_version, row.expiry.unix_ms,     row.type};
          if (row.is_collection()) FLOTILLA_RETURN_IF_ERROR(SendFields(shard, restored));
          CountKey(key, row, options_, progress_);
          return sender_.Add(database, std::move(restored));
        });
  }

  // A session that has lasted through several restores may have the new epoch by chance.
  absl::Status AddSessionRow(std::string_view key, std::string_view value) {
    FLOTILLA_ASSIGN_OR_RETURN(const kv::SessionRowId id, kv::DecodeSessionRowKey(key));
    // The token of a cluster-wide session names its cluster, and no other accepts it.
    if (id.token.is_cluster_wide()) return absl::OkStatus();
    return id.token.epoch() == epoch_ ? absl::OkStatus() : sessions_.AddRow(key, value);
  }

  // Collections of different old shards may share an id, so each gets a new one.
  absl::Status SendFields(const RebuiltShard& shard, kv::RestorePage::Key& key) {
    const std::string stored = std::move(key.value);
    std::string_view root;
    FLOTILLA_ASSIGN_OR_RETURN(kv::redis::CollectionHead head,
                              kv::DecodeCollectionHead(stored, &root));
    const uint64_t old_id = head.id;
    head.id = ++hashes_;
    key.value = kv::EncodeCollectionHead(head, root);
    const auto send = [&](std::string_view name, std::string row) {
      return sender_.Add(
          kv::RestorePage::Field{key.key, head.id, std::string(name), std::move(row)});
    };
    if (head.type == kv::ValueType::kHash) {
      return shard.ForEachRow(kv::FieldRowsPrefix(old_id), [&](auto row_key, auto row) {
        return send(kv::DecodeFieldRowKey(row_key).field, std::string(row));
      });
    }
    absl::Status status;
    const auto find = [&](std::string_view name) -> std::optional<std::string> {
      const auto row = shard.rows().Get(kv::FieldRowKey(old_id, name));
      status.Update(row.status());
      if (!status.ok() || !row->has_value()) return std::nullopt;
      return std::string(kv::DecodeFieldRow(**row).value);
    };
    const auto visit = [&](std::string_view name, std::string_view value) {
      if (status.ok()) status = send(name, kv::EncodeFieldRow(value));
    };
    if (!kv::redis::ForEachTreeField(head, root, find, visit))
      status.Update(absl::DataLossError("a page of a collection is missing or malformed"));
    return status;
  }

  PageSender& sender_;
  const Workshop& workshop_;
  const RestoreOptions& options_;
  SessionMerge sessions_;
  uint8_t epoch_ = 0;
  uint64_t revision_ = 0;
  uint64_t hashes_ = 0;
  RestoreProgress progress_;
};

}  // namespace

absl::StatusOr<RestoreProgress> Restore(const Catalog& catalog, const Workshop& workshop,
                                        Cluster& cluster, const RestoreOptions& options) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Recipe> recipes,
                            CutLogs(catalog, workshop.store, options.time));
  FLOTILLA_ASSIGN_OR_RETURN(const Cluster::Layout layout, cluster.GetLayout());
  const ClusterId source = catalog.points().front().cluster;
  PageSender sender(cluster, layout, IdOf(source, options));
  FLOTILLA_RETURN_IF_ERROR(sender.TellAll({.step = Step::kCheck}));
  if (!sender.met_unfinished()) {
    return WithHint(
        absl::FailedPreconditionError("this restore has been completed in this cluster already"),
        "nothing is left to do; --live restores keys that were deleted since");
  }
  FLOTILLA_RETURN_IF_ERROR(CheckFilesOf(recipes, workshop.store));
  // The points do not tell whether there are such keys, because an older CLI may have written them.
  if (layout.cluster_version < kv::kVersionWithDatabases) {
    FLOTILLA_RETURN_IF_ERROR(RefuseKeysOfVersion4(recipes, workshop, options));
  }
  return Restorer(sender, workshop, options).Run(source, layout.id, recipes);
}

absl::StatusOr<RestoreProgress> Verify(const Catalog& catalog, const Workshop& workshop,
                                       const RestoreOptions& options) {
  FileCheck check(workshop.store);
  for (const Point& point : catalog.points()) check.Add(point);
  FLOTILLA_RETURN_IF_ERROR(check.CheckAll());
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Recipe> recipes,
                            CutLogs(catalog, workshop.store, options.time));
  RestoreProgress progress;
  const auto count = [&](uint32_t, std::string_view key, const kv::DataRow& row) {
    CountKey(key, row, options, progress);
    return absl::OkStatus();
  };
  FLOTILLA_RETURN_IF_ERROR(ForEachShard(recipes, workshop, progress, [&](const auto& shard) {
    return shard.ForEachKey(options.prefix, count);
  }));
  return progress;
}

absl::Status VisitKeys(const Catalog& catalog, const Workshop& workshop,
                       const RestoreOptions& options, BackupKeyVisitor visit) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Recipe> recipes,
                            CutLogs(catalog, workshop.store, options.time));
  FLOTILLA_RETURN_IF_ERROR(CheckFilesOf(recipes, workshop.store));
  RestoreProgress progress;
  return ForEachShard(recipes, workshop, progress, [&](const RebuiltShard& shard) {
    options.on_progress(progress);
    return shard.ForEachKey(
        options.prefix, [&](uint32_t database, std::string_view key, const kv::DataRow& row) {
          CountKey(key, row, options, progress);
          return HasExpired(row, options) ? absl::OkStatus() : visit(shard, database, key, row);
        });
  });
}

}  // namespace flotilla::backup
