#include "server/core/rest/key_reply.h"

#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "flotilla/v1/kv.pb.h"
#include "kv/commands/value_type.h"
#include "nlohmann/json.hpp"
#include "server/core/rest/json_bytes.h"
#include "server/core/rest/json_reply.h"

namespace flotilla::server {

namespace {

using Json = nlohmann::ordered_json;

HttpReply Reply(const Json& json) { return JsonReply(OneLine(json)); }

std::string TypeNameOf(const v1::KeyValue& row) {
  return std::string(kv::RedisName(static_cast<kv::ValueType>(row.value_type())));
}

Json JsonOf(const v1::KeyValue& row, bool keys_only) {
  Json json = {{"key", JsonOfBytes(row.key())}};
  if (!keys_only) json["value"] = row.is_hash() ? Json() : JsonOfBytes(row.value());
  json["version"] = row.version();
  if (row.expire_time_ms() != 0) json["expire_time_ms"] = row.expire_time_ms();
  if (row.is_hash()) {
    json["is_hash"] = true;
    json["value_type"] = TypeNameOf(row);
  }
  if (row.is_leased()) json["is_leased"] = true;
  return json;
}

HttpReply Tagged(HttpReply reply, uint64_t version) {
  if (version != 0) reply.headers["ETag"] = absl::StrCat("\"", version, "\"");
  return reply;
}

HttpReply NotFound(const KeyRequest& asked) {
  return ErrorReply(Refusal(asked.is_write(), 404, "NOT_FOUND", "there is no such key"));
}

HttpReply ConditionFailed(const KeyRequest& asked) {
  const char* const why = asked.if_match.has_value()
                              ? "the key is absent, or has another version than if-match names"
                              : "the key exists";
  return ErrorReply(Refusal(asked.is_write(), 412, "CONDITION_FAILED", why));
}

HttpReply Written(uint64_t version) { return Reply({{"version", version}}); }

HttpReply RawValue(const v1::KeyValue& row) {
  if (row.is_hash())
    return ErrorReply(
        Refusal(false, 409, "WRONG_TYPE", "the key holds a Redis " + TypeNameOf(row)));
  // A browser must save the value, whatever it looks like.
  return {.body = row.value(),
          .content_type = "application/octet-stream",
          .headers = {{"Content-Disposition", "attachment"}}};
}

HttpReply Found(const KeyRequest& asked, const v1::GetResponse& got) {
  const uint64_t version = got.row().version();
  if (asked.if_match.has_value() && !asked.if_match->Matches(version))
    return ConditionFailed(asked);
  if (asked.if_none_match.has_value() && asked.if_none_match->Matches(version))
    return {.status = 304};
  if (asked.raw) return RawValue(got.row());
  Json json = JsonOf(got.row(), asked.keys_only);
  json["key"] = JsonOfBytes(asked.key);
  return Reply(json);
}

HttpReply Listing(const KeyRequest& asked, const v1::ScanResponse& page) {
  Json json = {{"keys", Json::array()}};
  for (const v1::KeyValue& row : page.rows()) json["keys"].push_back(JsonOf(row, asked.keys_only));
  if (!page.next_page_token().empty())
    json["next_page_token"] = absl::WebSafeBase64Escape(page.next_page_token());
  return Reply(json);
}

HttpReply WithLag(HttpReply reply, const KeyRequest& asked, const v1::ReadState& state) {
  if (asked.stale) reply.headers["Flotilla-Lag-Ms"] = std::to_string(state.lag_ms());
  return reply;
}

}  // namespace

std::string RowJson(const v1::KeyValue& row, bool keys_only) {
  return OneLine(JsonOf(row, keys_only));
}

HttpReply KeyReply(const KeyRequest& asked, const v1::PipelineResult& result) {
  using Result = v1::PipelineResult;
  switch (result.result_case()) {
    case Result::kGet: {
      const v1::GetResponse& got = result.get();
      return WithLag(
          got.has_row() ? Tagged(Found(asked, got), got.row().version()) : NotFound(asked), asked,
          got.state());
    }
    case Result::kScan:
      return WithLag(Listing(asked, result.scan()), asked, result.scan().state());
    case Result::kSnapshotScan:
      return Listing(asked, result.snapshot_scan());
    case Result::kPut:
      return Tagged(Written(result.put().version()), result.put().version());
    case Result::kCompareAndSwap: {
      const v1::CompareAndSwapResponse& swap = result.compare_and_swap();
      return Tagged(swap.succeeded() ? Written(swap.version()) : ConditionFailed(asked),
                    swap.version());
    }
    case Result::kDelete:
      return result.delete_().found() ? Written(result.delete_().version()) : NotFound(asked);
    case Result::kTxn: {
      if (!result.txn().succeeded()) return ConditionFailed(asked);
      const uint64_t version = result.txn().results(0).version();
      return Tagged(Written(version), asked.kind == KeyRequest::Kind::kPut ? version : 0);
    }
    default:
      return ErrorReply(ToHttpError(result.error()));
  }
}

}  // namespace flotilla::server
