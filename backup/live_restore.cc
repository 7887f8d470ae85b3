#include "backup/live_restore.h"

#include <chrono>
#include <deque>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "backup/hint.h"
#include "backup/restore.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/expiry.h"
#include "kv/rows/rows.h"

namespace flotilla::backup {

namespace {

FLOTILLA_LIMIT(size_t, kKeysInFlightMax, 512, 1);
FLOTILLA_LIMIT(size_t, kKeyBytesInFlightMax, 16 << 20, 1);
FLOTILLA_LIMIT(size_t, kLargeCollectionBytes, 1 << 20, 16);

std::string NameInMessage(uint32_t database, std::string_view key) {
  constexpr size_t kShownBytes = 100;
  return absl::StrCat("key \"", absl::Utf8SafeCEscape(AbslView(key.substr(0, kShownBytes))),
                      key.size() > kShownBytes ? "...\"" : "\"",
                      database == 0 ? "" : absl::StrCat(" in database ", database));
}

struct KeyInBackup {
  const RebuiltShard& shard;
  uint32_t database;
  std::string_view key;
  const kv::DataRow& row;
};

// Visits the keys to restore, and tells how many shards are done.
using KeySource = std::function<absl::Status(const RestoreOptions&, BackupKeyVisitor)>;

class LiveRestorer {
 public:
  LiveRestorer(KeySource keys, const KeyWriters& writers, const LiveRestoreOptions& options)
      : keys_(std::move(keys)), writers_(writers), options_(options) {}

  absl::StatusOr<LiveRestoreProgress> Run() {
    if (options_.new_prefix.size() > options_.prefix.size()) {
      FLOTILLA_RETURN_IF_ERROR(CheckLongestKey());
    }
    absl::Status status =
        Visit([this](const auto& shard, uint32_t database, std::string_view key, const auto& row) {
          return RestoreKey({shard, database, key, row});
        });
    // After a failure too, so that the counts include the writes that were in flight.
    while (!in_flight_.empty()) status.Update(AwaitOldest());
    if (!status.ok()) return status;
    return progress_;
  }

 private:
  struct InFlight {
    uint32_t database = 0;
    std::string key;
    size_t bytes = 0;
    Pending<KeyOutcome> outcome;
  };

  absl::Status Visit(BackupKeyVisitor visit) {
    RestoreOptions source{.time = options_.time, .prefix = options_.prefix};
    source.on_progress = [this](const RestoreProgress& read) {
      progress_.shards = read.shards;
      progress_.shards_done = read.shards_done;
      options_.on_progress(progress_);
    };
    const auto visit_chosen = [&](const auto& shard, uint32_t database, auto key, const auto& row) {
      if (options_.database.value_or(database) != database) return absl::OkStatus();
      return visit(shard, database, key, row);
    };
    return keys_(source, visit_chosen);
  }

  std::string NewKey(std::string_view key) const {
    return std::string(options_.new_prefix).append(key.substr(options_.prefix.size()));
  }

  // Returns 0 for a key without a TTL, and nullopt for one that has expired.
  std::optional<std::chrono::milliseconds> RemainingTtl(const kv::DataRow& row) const {
    if (!row.expiry.is_set()) return std::chrono::milliseconds(0);
    const uint64_t now_ms = kv::UnixMillis(options_.now());
    if (row.expiry.unix_ms <= now_ms) return std::nullopt;
    return std::chrono::milliseconds(static_cast<int64_t>(row.expiry.unix_ms - now_ms));
  }

  // Only the cluster knows its limit, and a read tells whether a key is within it.
  absl::Status CheckLongestKey() {
    std::string longest;
    uint32_t its_database = 0;
    progress_.is_checking = true;
    FLOTILLA_RETURN_IF_ERROR(Visit([&](const auto&, uint32_t database, auto key, const auto& row) {
      if (key.size() > longest.size() && RemainingTtl(row).has_value()) {
        longest = key;
        its_database = database;
      }
      return absl::OkStatus();
    }));
    progress_.is_checking = false;
    if (longest.empty()) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(KeyWriter* const writer, writers_(its_database));
    absl::Status probed = writer->Probe(NewKey(longest))().status();
    if (!absl::IsInvalidArgument(probed)) return probed;
    return WithHint(Annotate(probed, "the new prefix makes " +
                                         NameInMessage(its_database, longest) + " too long"),
                    "choose a shorter --to-prefix; nothing was written");
  }

  absl::Status RestoreKey(const KeyInBackup& source) {
    std::string key = NewKey(source.key);
    // The wait comes first, because it would lengthen the key's life.
    while (in_flight_.size() >= kKeysInFlightMax || bytes_in_flight_ >= kKeyBytesInFlightMax) {
      FLOTILLA_RETURN_IF_ERROR(AwaitOldest());
    }
    absl::StatusOr<Pending<KeyOutcome>> write = StartWrite(source, key);
    if (!write.ok()) return Annotate(write.status(), NameInMessage(source.database, key));
    if (*write == nullptr) {
      ++progress_.expired;
      return absl::OkStatus();
    }
    const size_t bytes = key.size() + source.row.value.size() + std::exchange(element_bytes_, 0);
    bytes_in_flight_ += bytes;
    in_flight_.push_back({source.database, std::move(key), bytes, *std::move(write)});
    return absl::OkStatus();
  }

  // Returns null if the key has expired.
  absl::StatusOr<Pending<KeyOutcome>> StartWrite(const KeyInBackup& source,
                                                 const std::string& key) {
    const kv::DataRow& row = source.row;
    std::optional<std::chrono::milliseconds> ttl = RemainingTtl(row);
    if (!ttl.has_value()) return Pending<KeyOutcome>();
    FLOTILLA_ASSIGN_OR_RETURN(KeyWriter* const writer, writers_(source.database));
    if (options_.dry_run) return writer->Probe(key);
    if (!row.is_collection()) return writer->PutString(key, std::string(row.value), *ttl);
    FLOTILLA_ASSIGN_OR_RETURN(const kv::redis::CollectionHead head,
                              kv::DecodeCollectionHead(row.value));
    // This read only saves the upload of a large collection that would be skipped. The final write
    // checks again.
    if (head.bytes > kLargeCollectionBytes) {
      FLOTILLA_ASSIGN_OR_RETURN(const KeyOutcome outcome, writer->Probe(key)());
      if (outcome == KeyOutcome::kSkipped) {
        return Pending<KeyOutcome>(
            []() -> absl::StatusOr<KeyOutcome> { return KeyOutcome::kSkipped; });
      }
    }
    writer->BeginCollection(key, row.type);
    FLOTILLA_RETURN_IF_ERROR(
        source.shard.ForEachElement(source.database, source.key, row.type, [&](Element element) {
          element_bytes_ += ElementBytes(element);
          return writer->AddElement(std::move(element));
        }));
    ttl = RemainingTtl(row);
    if (ttl.has_value()) return writer->FinishCollection(*ttl);
    writer->DiscardCollection();
    return Pending<KeyOutcome>();
  }

  absl::Status AwaitOldest() {
    InFlight oldest = std::move(in_flight_.front());
    in_flight_.pop_front();
    bytes_in_flight_ -= oldest.bytes;
    const absl::StatusOr<KeyOutcome> outcome = oldest.outcome();
    if (!outcome.ok())
      return Annotate(outcome.status(), NameInMessage(oldest.database, oldest.key));
    ++(*outcome == KeyOutcome::kSkipped ? progress_.skipped : progress_.restored);
    if (*outcome == KeyOutcome::kOverwritten) ++progress_.overwritten;
    options_.on_progress(progress_);
    return absl::OkStatus();
  }

  const KeySource keys_;
  const KeyWriters& writers_;
  const LiveRestoreOptions& options_;
  std::deque<InFlight> in_flight_;
  size_t bytes_in_flight_ = 0;
  size_t element_bytes_ = 0;  // of the collection that was begun last
  LiveRestoreProgress progress_;
};

}  // namespace

absl::StatusOr<LiveRestoreProgress> RestoreLive(const Catalog& catalog, const Workshop& workshop,
                                                const KeyWriters& writers,
                                                const LiveRestoreOptions& options) {
  const auto keys = [&](const RestoreOptions& source, BackupKeyVisitor visit) {
    return VisitKeys(catalog, workshop, source, visit);
  };
  return LiveRestorer(keys, writers, options).Run();
}

absl::StatusOr<LiveRestoreProgress> RestoreLive(const RebuiltShard& shard,
                                                const KeyWriters& writers,
                                                const LiveRestoreOptions& options) {
  const auto keys = [&](const RestoreOptions& source, BackupKeyVisitor visit) {
    return shard.ForEachKey(source.prefix, [&](uint32_t database, auto key, const auto& row) {
      return visit(shard, database, key, row);
    });
  };
  return LiveRestorer(keys, writers, options).Run();
}

}  // namespace flotilla::backup
