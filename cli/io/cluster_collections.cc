#include "cli/io/cluster_collections.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "cli/io/client_port.h"

namespace flotilla::cli {

namespace {

using backup::CollectionReader;

// Up to this length a list is read in one reply, which saves a snapshot.
constexpr size_t kListAtOnce = 20'000;

// The cluster limits the bytes in a page of a scan, but not in a range.
size_t FirstPageSize(kv::ValueType type) {
  return type == kv::ValueType::kList || type == kv::ValueType::kStream ? 100 : 5000;
}

absl::StatusOr<std::vector<backup::Reply>> ParseReplies(StatusOr<RedisResult> result) {
  if (!result.ok()) return ToAbsl(result.status());
  std::vector<backup::Reply> replies;
  for (std::string& text : result->replies) {
    FLOTILLA_ASSIGN_OR_RETURN(replies.emplace_back(), backup::ParseReply(std::move(text)));
  }
  return replies;
}

}  // namespace

backup::Pending<CollectionStart> PeekCollection(KvClient& client, const Entry& entry,
                                                const RedisOptions& options) {
  using Result = absl::StatusOr<CollectionStart>;
  if (entry.value_type > ValueType::kStream) {
    return []() -> Result { return absl::UnimplementedError("a key's type needs a later CLI"); };
  }
  const auto type = static_cast<kv::ValueType>(entry.value_type);
  CollectionReader reader(entry.key, type, FirstPageSize(type));
  // These come first, because no read is answered after a reply that is too large.
  RedisCall call{.commands = {{"pttl", entry.key}, {"pexpiretime", entry.key}}, .read_only = true};
  for (kv::redis::Words& words : reader.NextCommands()) call.commands.push_back(std::move(words));
  return [reader, sent = client.RedisAsync(std::move(call), options)]() mutable -> Result {
    FLOTILLA_ASSIGN_OR_RETURN(auto replies, ParseReplies(sent.get()));
    if (replies.size() < 2) return absl::InternalError("replies are missing");
    FLOTILLA_ASSIGN_OR_RETURN(auto page, reader.TakeReplies(std::span(replies).subspan(2)));
    page.ttl_ms = replies[0].number;
    return CollectionStart{std::move(page),
                           static_cast<uint64_t>(std::max<int64_t>(replies[1].number, 0))};
  };
}

absl::Status ReadCollection(KvClient& client, const std::string& key, kv::ValueType type,
                            RedisOptions options, const backup::ElementVisitor& visit) {
  const auto run = [&](const CollectionReader::Commands& commands) {
    return ParseReplies(
        client.RedisAsync({.commands = commands, .read_only = true}, options).get());
  };
  CollectionReader reader(key, type, FirstPageSize(type));
  if (type != kv::ValueType::kList || !options.snapshot_token.empty())
    return reader.ReadRest(run, visit);

  CollectionReader at_once(key, type, kListAtOnce);
  FLOTILLA_ASSIGN_OR_RETURN(auto replies, run(at_once.NextCommands()));
  if (auto page = at_once.TakeReplies(replies); page.ok() && page->is_last) {
    for (backup::Element& element : page->elements)
      FLOTILLA_RETURN_IF_ERROR(visit(std::move(element)));
    return absl::OkStatus();
  }
  ScanRange snapshot = client.Scan({key, key + '\0'}, {.snapshot = true, .keep_snapshot = true});
  for (const StatusOr<Entry>& entry : snapshot) {
    if (!entry.ok()) return ToAbsl(entry.status());
  }
  options.level = ReadLevel::kLinearizable;
  options.snapshot_token = snapshot.snapshot_token();
  return reader.ReadRest(run, [&](backup::Element element) {
    snapshot.KeepSnapshotAlive();
    return visit(std::move(element));
  });
}

}  // namespace flotilla::cli
