#include "cli/copy/flotilla_store.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/status_macros.h"
#include "cli/io/client_port.h"
#include "cli/io/cluster_collections.h"
#include "client/shell/request_rules.h"

namespace flotilla::cli::copy {

namespace {

// A round trip costs every shard a read index, however few keys it is for.
constexpr size_t kFlotillaPageKeys = 5000;
// The size of a collection is unknown until it arrives.
constexpr size_t kCollectionsAtOnce = 256;

}  // namespace

absl::Status ClusterError(const Status& status) {
  // Repeating a write of a copy is harmless, so its outcome does not matter.
  if (!status.ok() &&
      (status.outcome() != Outcome::kNotApplied || status.reason() == reason::kSessionUnknown ||
       status.reason() == reason::kSnapshotLost)) {
    return ToAbsl(Status(StatusCode::kUnavailable, status.message(), status.reason()));
  }
  return ToAbsl(ExplainOldRelease(status));
}

// The cursor is a key, which stays valid for longer than a page token.
absl::StatusOr<KeyPage> FlotillaStore::List(const std::string& cursor) {
  const auto list = [this](const std::string& from) {
    return ListRange({std::max(from, range_.from), range_.to});
  };
  const bool is_next = next_page_.valid() && cursor == next_cursor_;
  FLOTILLA_ASSIGN_OR_RETURN(KeyPage page, is_next ? next_page_.get() : list(cursor));
  next_cursor_ = page.cursor;
  next_page_ = {};
  if (!page.cursor.empty()) next_page_ = std::async(std::launch::async, list, page.cursor);
  return page;
}

absl::StatusOr<KeyPage> FlotillaStore::ListRange(const KeyRange& range) {
  KeyPage page;
  size_t bytes = 0;
  for (auto& entry : client_.Scan(range, {.keys_only = true, .limit = kFlotillaPageKeys})) {
    if (!entry.ok()) return ClusterError(entry.status());
    bytes += page.keys.emplace_back(std::move(entry->key)).size();
    if (page.keys.size() < kFlotillaPageKeys && bytes < kPageBytes) continue;
    page.cursor = page.keys.back() + '\0';
    break;
  }
  return page;
}

absl::StatusOr<BatchGetResult> FlotillaStore::GetLeading(Keys keys) {
  keys = keys.first(std::min(keys.size(), read_keys_));
  std::vector<Future<StatusOr<BatchGetResult>>> parts;
  for (Keys rest = keys; !rest.empty();) {
    const Keys part = rest.first(std::min(rest.size(), client::kMaxBatchGetKeys));
    parts.push_back(client_.BatchGetAsync({part.begin(), part.end()}));
    rest = rest.subspan(part.size());
  }
  BatchGetResult all;
  Status failed;
  for (auto& part : parts) {
    StatusOr<BatchGetResult> got = part.get();
    if (failed.ok()) failed = got.status();
    if (failed.ok()) std::ranges::move(got->entries, std::back_inserter(all.entries));
  }
  if (failed.ok()) return all;
  read_keys_ = 1 + keys.size() / 8;
  if (failed.code() != StatusCode::kInvalidArgument) return ClusterError(failed);
  // The values are too large for one response, or a key is too long to exist in this cluster.
  if (keys.size() > 1) return GetLeading(keys);
  if (!failed.message().starts_with("a key")) return ClusterError(failed);
  return BatchGetResult{.entries = {std::nullopt}};
}

absl::StatusOr<std::vector<Item>> FlotillaStore::Read(Keys keys) {
  FLOTILLA_ASSIGN_OR_RETURN(BatchGetResult got, GetLeading(keys));
  std::vector<Item> items;
  items.reserve(got.entries.size());  // `details` refers to them
  std::vector<std::pair<size_t, backup::Pending<bool>>> details;
  size_t bytes = 0;
  for (size_t i = 0, collections = 0; i < got.entries.size() && collections < kCollectionsAtOnce;
       ++i) {
    std::optional<Entry>& entry = got.entries[i];
    Item& item = items.emplace_back();
    if (!entry.has_value()) continue;
    bytes += entry->value.size();
    if (entry->is_leased) {
      item = Item::Unsupported(kLeasedReason);
      continue;
    }
    item = {entry->is_hash ? Item::Kind::kCollection : Item::Kind::kString, std::move(entry->value),
            static_cast<kv::ValueType>(entry->value_type)};
    if (entry->is_hash) ++collections;
    // The entry's own expiry time is by another machine's clock.
    if (entry->is_hash || entry->expire_time_ms != 0) {
      details.emplace_back(i, AskDetails(*entry, item));
    }
  }
  for (auto& [index, await] : details) {
    FLOTILLA_ASSIGN_OR_RETURN(const bool is_same, await());
    if (items[index].kind == Item::Kind::kCollection) bytes += items[index].ByteSize();
    if (items[index].kind == Item::Kind::kLargeCollection) bytes += backup::kCollectionPartBytes;
    if (is_same && bytes < 4 * kPageBytes) continue;
    items.resize(is_same ? index + 1 : index);
    break;
  }
  const size_t bytes_each = bytes / std::max<size_t>(items.size(), 1);
  // The entries behind a cut are read again.
  const size_t most = items.size() < got.entries.size() ? 2 * items.size() + 1 : SIZE_MAX;
  read_keys_ =
      backup::NextPageSize(read_keys_, read_keys_ * bytes_each, std::min(most, kFlotillaPageKeys));
  return items;
}

// A read takes two round trips, so only a thread keeps it going while the caller blocks elsewhere.
backup::Pending<std::vector<Item>> FlotillaStore::StartRead(Keys keys) {
  return [read = std::async(std::launch::async, &FlotillaStore::Read, this, keys)]() mutable {
    return read.get();
  };
}

backup::Pending<bool> FlotillaStore::AskDetails(const Entry& entry, Item& item) {
  using Result = absl::StatusOr<bool>;
  if (entry.is_hash) {
    return [this, &item, peek = PeekCollection(client_, entry, {})]() mutable -> Result {
      absl::StatusOr<CollectionStart> start = peek();
      if (IsFromCluster(start.status())) return ClusterError(FromAbsl(start.status()));
      return start.ok() ? item.TakeFirstPage(std::move(start->page), clock_)
                        : item.TakeFirstPage(start.status(), clock_);
    };
  }
  RedisCall call{.commands = {{"pttl", entry.key}}, .read_only = true};
  return [this, &item, sent = client_.RedisAsync(std::move(call))]() mutable -> Result {
    const StatusOr<RedisResult> result = sent.get();
    if (!result.ok()) return ClusterError(result.status());
    if (result->replies.empty()) return absl::InternalError("PTTL has no reply");
    FLOTILLA_ASSIGN_OR_RETURN(const backup::Reply ttl, backup::ParseReply(result->replies[0]));
    if (ttl.number == backup::kTtlOfAbsentKey) item = Item();
    if (ttl.number >= 0) item.expiry = ExpiryAfter(clock_, ttl.number);
    return !item.has_data() || item.expiry.has_value();
  };
}

absl::Status FlotillaStore::ReadElements(const std::string& key, kv::ValueType type,
                                         const ElementVisitor& visit) {
  const absl::Status read = ReadCollection(client_, key, type, {}, visit);
  return IsFromCluster(read) ? ClusterError(FromAbsl(read)) : read;
}

}  // namespace flotilla::cli::copy
