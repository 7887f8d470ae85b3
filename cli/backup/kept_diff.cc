#include "cli/backup/kept_diff.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "cli/io/client_port.h"
#include "cli/io/cluster_collections.h"
#include "sharding/slot.h"

namespace flotilla::cli {

namespace {

// Sums the hashes of a collection's elements. Only those of a list come in a fixed order.
class ElementSum {
 public:
  explicit ElementSum(kv::ValueType type) : is_list_(type == kv::ValueType::kList) {}

  backup::ElementVisitor Adder() {
    return [this](const backup::Element& element) {
      std::string text = std::to_string(is_list_ ? count_ : 0);
      for (const std::string& word : element) absl::StrAppend(&text, " ", word.size(), ":", word);
      sum_ += std::hash<std::string>()(text);
      ++count_;
      return absl::OkStatus();
    };
  }
  friend bool operator==(const ElementSum&, const ElementSum&) = default;

 private:
  bool is_list_;
  uint64_t count_ = 0;
  uint64_t sum_ = 0;
};

// A restored key gets its remaining time anew, by another clock.
bool ExpireAlike(uint64_t a_ms, uint64_t b_ms) {
  constexpr uint64_t kToleranceMs = backup::kClockTolerance / std::chrono::milliseconds(1);
  return std::max(a_ms, b_ms) - std::min(a_ms, b_ms) <= kToleranceMs;
}

// Walks the keys of one database on both sides, in their order.
class DatabaseDiff {
 public:
  // `client` is null if the cluster has no keys in the database.
  DatabaseDiff(const backup::RebuiltShard& kept, uint32_t database, KvClient* client,
               const std::string& prefix, KeyCompared compared)
      : kept_(kept), database_(database), client_(client), compared_(compared) {
    if (client != nullptr)
      next_.emplace(scan_.emplace(*client, KeyRange::Prefix(prefix), ScanOptions()).begin());
  }

  absl::Status AddKept(std::string_view key, const kv::DataRow& row) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Entry> served, TakeServedUpTo(key));
    if (!served.has_value()) {
      compared_(database_, key, "only_kept");
      return absl::OkStatus();
    }
    FLOTILLA_ASSIGN_OR_RETURN(const bool is_equal, IsEqual(row, *served));
    compared_(database_, key, is_equal ? "" : "different");
    return absl::OkStatus();
  }
  absl::Status Finish() { return TakeServedUpTo(std::nullopt).status(); }

 private:
  // Reports the served keys before `key`, and returns that key's entry.
  absl::StatusOr<std::optional<Entry>> TakeServedUpTo(std::optional<std::string_view> key) {
    const sharding::SlotRange slots = kept_.applied().descriptor.slot_range;
    while (next_.has_value() && *next_ != scan_->end()) {
      if (!(**next_).ok()) return ToAbsl((**next_).status());
      if (key.has_value() && (**next_)->key > *key) break;
      Entry entry = ***next_;
      ++*next_;
      if (entry.key == key) return std::optional(std::move(entry));
      if (!entry.is_leased && slots.Contains(sharding::SlotOf(entry.key))) {
        compared_(database_, entry.key, "only_served");
      }
    }
    return std::optional<Entry>();
  }

  absl::StatusOr<bool> IsEqual(const kv::DataRow& row, const Entry& served) const {
    if (!ExpireAlike(row.expiry.is_set() ? row.expiry.unix_ms : 0, served.expire_time_ms) ||
        row.type != static_cast<kv::ValueType>(served.value_type)) {
      return false;
    }
    if (!row.is_collection()) return row.value == served.value;
    ElementSum in_kept(row.type);
    ElementSum in_served(row.type);
    FLOTILLA_RETURN_IF_ERROR(
        kept_.ForEachElement(database_, served.key, row.type, in_kept.Adder()));
    const absl::Status read = ReadCollection(*client_, served.key, row.type, {}, in_served.Adder());
    if (read == backup::CollectionReplaced()) return false;
    FLOTILLA_RETURN_IF_ERROR(read);
    return in_kept == in_served;
  }

  const backup::RebuiltShard& kept_;
  const uint32_t database_;
  KvClient* const client_;
  const KeyCompared compared_;
  std::optional<ScanRange> scan_;
  std::optional<decltype(std::declval<ScanRange&>().begin())> next_;
};

}  // namespace

absl::Status CompareWithCluster(const backup::RebuiltShard& kept, DatabaseClients& clients,
                                const std::string& prefix, uint64_t now_ms, KeyCompared compared) {
  const StatusOr<std::set<uint32_t>> others = clients.FindOthers(KeyRange::Prefix(prefix));
  if (!others.ok()) return ToAbsl(others.status());
  for (uint32_t database = 0; database < kv::kDatabaseCount; ++database) {
    // A database that the user may not read must not pass for an empty one.
    const bool is_served = database == 0 || others->contains(database) || clients.has_denied();
    const StatusOr<KvClient*> client = is_served ? clients.Get(database) : nullptr;
    if (!client.ok()) return ToAbsl(client.status());
    DatabaseDiff diff(kept, database, *client, prefix, compared);
    FLOTILLA_RETURN_IF_ERROR(kept.ForEachKeyIn(
        database, prefix, [&](uint32_t, std::string_view key, const kv::DataRow& row) {
          const bool has_expired = row.expiry.is_set() && row.expiry.unix_ms <= now_ms;
          return has_expired ? absl::OkStatus() : diff.AddKept(key, row);
        }));
    FLOTILLA_RETURN_IF_ERROR(diff.Finish());
  }
  return ToAbsl(clients.ConfirmCluster());
}

}  // namespace flotilla::cli
