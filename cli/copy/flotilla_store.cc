#include "cli/copy/flotilla_store.h"

#include <algorithm>
#include <utility>

#include "base/status_macros.h"
#include "cli/copy/resp_reader.h"
#include "cli/io/client_port.h"
#include "client/shell/request_rules.h"

namespace flotilla::cli::copy {

namespace {

constexpr size_t kFlotillaListKeys = 5000;
constexpr size_t kFieldsAtOnce = 5000;
// The size of a hash is unknown until it arrives.
constexpr size_t kHashesAtOnce = 256;

absl::StatusOr<std::vector<Reply>> ParseDetails(StatusOr<RedisResult> result) {
  if (!result.ok()) return ClusterError(result.status());
  std::vector<Reply> replies;
  for (std::string& text : result->replies) {
    FLOTILLA_ASSIGN_OR_RETURN(replies.emplace_back(), ParseReply(std::move(text)));
  }
  replies.resize(2);
  return replies;
}

}  // namespace

absl::Status ClusterError(const Status& status) {
  // Repeating a write of a copy is harmless, so its outcome does not matter.
  if (!status.ok() &&
      (status.outcome() != Outcome::kNotApplied || status.reason() == reason::kSessionUnknown)) {
    return ToAbsl(Status(StatusCode::kUnavailable, status.message(), status.reason()));
  }
  return ToAbsl(ExplainOldRelease(status));
}

// The cursor is a key, which stays valid for longer than a page token.
absl::StatusOr<KeyPage> FlotillaStore::List(const std::string& cursor) {
  KeyPage page;
  size_t bytes = 0;
  const KeyRange rest{std::max(cursor, range_.from), range_.to};
  for (auto& entry : client_.Scan(rest, {.keys_only = true, .limit = kFlotillaListKeys})) {
    if (!entry.ok()) return ClusterError(entry.status());
    bytes += page.keys.emplace_back(std::move(entry->key)).size();
    if (page.keys.size() < kFlotillaListKeys && bytes < kPageBytes) continue;
    page.cursor = page.keys.back() + '\0';
    break;
  }
  return page;
}

absl::StatusOr<BatchGetResult> FlotillaStore::GetLeading(Keys keys) {
  keys = keys.first(std::min(keys.size(), read_keys_));
  auto got = client_.BatchGet(std::vector<std::string>(keys.begin(), keys.end()));
  if (got.ok()) return *std::move(got);
  read_keys_ = 1 + keys.size() / 8;
  if (got.status().code() != StatusCode::kInvalidArgument) return ClusterError(got.status());
  // The values are too large for one response, or a key is too long to exist in this cluster.
  if (keys.size() > 1) return GetLeading(keys);
  if (!got.status().message().starts_with("a key")) return ClusterError(got.status());
  return BatchGetResult{.entries = {std::nullopt}};
}

absl::StatusOr<std::vector<Item>> FlotillaStore::Read(Keys keys) {
  FLOTILLA_ASSIGN_OR_RETURN(BatchGetResult got, GetLeading(keys));
  std::vector<Item> items;
  std::vector<std::pair<size_t, Future<StatusOr<RedisResult>>>> details;
  size_t bytes = 0;
  for (size_t i = 0, hashes = 0; i < got.entries.size() && hashes < kHashesAtOnce; ++i) {
    std::optional<Entry>& entry = got.entries[i];
    Item& item = items.emplace_back();
    if (!entry.has_value()) continue;
    bytes += entry->value.size();
    if (entry->is_leased) {
      item = Item::Unsupported(kLeasedReason);
      continue;
    }
    item = {entry->is_hash ? Item::Kind::kHash : Item::Kind::kString, std::move(entry->value)};
    if (entry->is_hash) ++hashes;
    // The entry's own expiry time is by another machine's clock.
    if (entry->is_hash || entry->expire_time_ms != 0) {
      details.emplace_back(i, AskDetails(keys[i], "", entry->is_hash ? kFieldsAtOnce : 0));
    }
  }
  for (auto& [index, future] : details) {
    FLOTILLA_ASSIGN_OR_RETURN(const bool is_same, AddDetails(future.get(), items[index]));
    if (items[index].kind == Item::Kind::kHash) bytes += items[index].ByteSize();
    if (is_same && bytes < 4 * kPageBytes) continue;
    items.resize(is_same ? index + 1 : index);
    break;
  }
  const size_t bytes_each = bytes / std::max<size_t>(items.size(), 1);
  read_keys_ = NextPageSize(read_keys_, read_keys_ * bytes_each, client::kMaxBatchGetKeys);
  return items;
}

Future<StatusOr<RedisResult>> FlotillaStore::AskDetails(const std::string& key,
                                                        const std::string& cursor, size_t count) {
  RedisCall call{.read_only = true};
  call.commands.push_back({"pttl", key});
  if (count != 0) {
    call.commands.push_back(
        {"hscan", key, cursor.empty() ? "0" : cursor, "count", std::to_string(count)});
  }
  return client_.RedisAsync(std::move(call));
}

absl::StatusOr<bool> FlotillaStore::AddDetails(StatusOr<RedisResult> details, Item& item) const {
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<Reply> replies, ParseDetails(std::move(details)));
  const int64_t ttl_ms = replies[0].number;
  if (ttl_ms == kTtlOfAbsentKey) {
    item = Item();
    return true;
  }
  if (ttl_ms >= 0) item.expiry = ExpiryAfter(clock_, ttl_ms);
  if (item.kind == Item::Kind::kString) return ttl_ms >= 0;
  absl::StatusOr<FieldPage> page = ToFieldPage(replies[0], std::move(replies[1]));
  if (absl::IsAborted(page.status())) return false;
  FLOTILLA_RETURN_IF_ERROR(page.status());
  if (page->cursor.empty()) {
    item.fields = std::move(page->fields);
  } else {
    item.kind = Item::Kind::kLargeHash;
  }
  return true;
}

absl::StatusOr<FieldPage> FlotillaStore::ReadFields(const std::string& key,
                                                    const std::string& cursor, size_t) {
  // The cluster limits a page's bytes itself.
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<Reply> replies,
                            ParseDetails(AskDetails(key, cursor, kFieldsAtOnce).get()));
  return ToFieldPage(replies[0], std::move(replies[1]));
}

}  // namespace flotilla::cli::copy
