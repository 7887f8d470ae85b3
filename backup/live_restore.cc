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
#include "base/coding.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/expiry.h"
#include "kv/rows/rows.h"

namespace flotilla::backup {

namespace {

FLOTILLA_LIMIT(size_t, kKeysInFlightMax, 512, 1);
FLOTILLA_LIMIT(size_t, kKeyBytesInFlightMax, 16 << 20, 1);
FLOTILLA_LIMIT(size_t, kLargeHashBytes, 1 << 20, 16);

std::string NameInMessage(std::string_view key) {
  constexpr size_t kShownBytes = 100;
  return absl::StrCat("key \"", absl::Utf8SafeCEscape(AbslView(key.substr(0, kShownBytes))),
                      key.size() > kShownBytes ? "...\"" : "\"");
}

class LiveRestorer {
 public:
  LiveRestorer(const Catalog& catalog, const Workshop& workshop, KeyWriter& writer,
               const LiveRestoreOptions& options)
      : catalog_(catalog), workshop_(workshop), writer_(writer), options_(options) {}

  absl::StatusOr<LiveRestoreProgress> Run() {
    if (options_.new_prefix.size() > options_.prefix.size()) {
      FLOTILLA_RETURN_IF_ERROR(CheckLongestKey());
    }
    absl::Status status = Visit([this](const auto& shard, std::string_view key, const auto& row) {
      return RestoreKey(shard, NewKey(key), row);
    });
    // After a failure too, so that the counts include the writes that were in flight.
    while (!in_flight_.empty()) status.Update(AwaitOldest());
    if (!status.ok()) return status;
    return progress_;
  }

 private:
  struct InFlight {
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
    return VisitKeys(catalog_, workshop_, source, visit);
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
    progress_.is_checking = true;
    FLOTILLA_RETURN_IF_ERROR(Visit([&](const auto&, std::string_view key, const auto& row) {
      if (key.size() > longest.size() && RemainingTtl(row).has_value()) longest = key;
      return absl::OkStatus();
    }));
    progress_.is_checking = false;
    if (longest.empty()) return absl::OkStatus();
    absl::Status probed = writer_.Probe(NewKey(longest))().status();
    if (!absl::IsInvalidArgument(probed)) return probed;
    return WithHint(
        Annotate(probed, "the new prefix makes " + NameInMessage(longest) + " too long"),
        "choose a shorter --to-prefix; nothing was written");
  }

  absl::Status RestoreKey(const RebuiltShard& shard, std::string key, const kv::DataRow& row) {
    // The wait comes first, because it would lengthen the key's life.
    while (in_flight_.size() >= kKeysInFlightMax || bytes_in_flight_ >= kKeyBytesInFlightMax) {
      FLOTILLA_RETURN_IF_ERROR(AwaitOldest());
    }
    absl::StatusOr<Pending<KeyOutcome>> write = StartWrite(shard, key, row);
    if (!write.ok()) return Annotate(write.status(), NameInMessage(key));
    if (*write == nullptr) {
      ++progress_.expired;
      return absl::OkStatus();
    }
    const size_t bytes = key.size() + row.value.size() + std::exchange(field_bytes_, 0);
    bytes_in_flight_ += bytes;
    in_flight_.push_back({std::move(key), bytes, *std::move(write)});
    return absl::OkStatus();
  }

  // Returns null if the key has expired.
  absl::StatusOr<Pending<KeyOutcome>> StartWrite(const RebuiltShard& shard, const std::string& key,
                                                 const kv::DataRow& row) {
    std::optional<std::chrono::milliseconds> ttl = RemainingTtl(row);
    if (!ttl.has_value()) return Pending<KeyOutcome>();
    if (options_.dry_run) return writer_.Probe(key);
    if (!row.is_collection()) return writer_.PutString(key, std::string(row.value), *ttl);
    FLOTILLA_ASSIGN_OR_RETURN(const kv::redis::CollectionHead head,
                              kv::DecodeCollectionHead(row.value));
    // This read only saves the upload of a large hash that would be skipped. The final write checks
    // again.
    if (head.bytes > kLargeHashBytes) {
      FLOTILLA_ASSIGN_OR_RETURN(const KeyOutcome outcome, writer_.Probe(key)());
      if (outcome == KeyOutcome::kSkipped) {
        return Pending<KeyOutcome>(
            []() -> absl::StatusOr<KeyOutcome> { return KeyOutcome::kSkipped; });
      }
    }
    writer_.BeginHash(key);
    FLOTILLA_RETURN_IF_ERROR(AddFields(shard, head.id));
    ttl = RemainingTtl(row);
    if (ttl.has_value()) return writer_.FinishHash(*ttl);
    writer_.DiscardHash();
    return Pending<KeyOutcome>();
  }

  absl::Status AddFields(const RebuiltShard& shard, uint64_t hash) {
    return shard.ForEachRow(kv::FieldRowsPrefix(hash), [this](auto row_key, auto row) {
      Decoder in(row);
      const uint64_t order = in.Varint();
      field_bytes_ += row_key.size() + row.size();
      return writer_.AddField(std::string(kv::DecodeFieldRowKey(row_key).field),
                              std::string(in.rest()), order);
    });
  }

  absl::Status AwaitOldest() {
    InFlight oldest = std::move(in_flight_.front());
    in_flight_.pop_front();
    bytes_in_flight_ -= oldest.bytes;
    const absl::StatusOr<KeyOutcome> outcome = oldest.outcome();
    if (!outcome.ok()) return Annotate(outcome.status(), NameInMessage(oldest.key));
    ++(*outcome == KeyOutcome::kSkipped ? progress_.skipped : progress_.restored);
    if (*outcome == KeyOutcome::kOverwritten) ++progress_.overwritten;
    options_.on_progress(progress_);
    return absl::OkStatus();
  }

  const Catalog& catalog_;
  const Workshop& workshop_;
  KeyWriter& writer_;
  const LiveRestoreOptions& options_;
  std::deque<InFlight> in_flight_;
  size_t bytes_in_flight_ = 0;
  size_t field_bytes_ = 0;  // of the hash that was begun last
  LiveRestoreProgress progress_;
};

}  // namespace

absl::StatusOr<LiveRestoreProgress> RestoreLive(const Catalog& catalog, const Workshop& workshop,
                                                KeyWriter& writer,
                                                const LiveRestoreOptions& options) {
  return LiveRestorer(catalog, workshop, writer, options).Run();
}

}  // namespace flotilla::backup
