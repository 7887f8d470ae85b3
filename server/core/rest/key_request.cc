#include "server/core/rest/key_request.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/core/codec/value_text.h"
#include "server/core/rest/parameters.h"

namespace flotilla::server {

namespace {

using Kind = KeyRequest::Kind;

constexpr uint64_t kMaxLimit = 1000;

absl::Status Invalid(absl::string_view why) { return absl::InvalidArgumentError(why); }

std::vector<std::string> ParametersOf(Kind kind) {
  if (kind == Kind::kGet) return {"key", "raw", "consistency", "timeout"};
  if (kind == Kind::kPut) return {"key", "ttl", "timeout"};
  if (kind == Kind::kDelete) return {"key", "timeout"};
  return {"prefix", "limit", "page_token", "keys_only", "snapshot", "consistency", "timeout"};
}

absl::Status TakeParameter(const std::string& name, const std::string& text, KeyRequest& asked) {
  if (name == "raw") return ParseSwitch(text, asked.raw);
  if (name == "keys_only") return ParseSwitch(text, asked.keys_only);
  if (name == "snapshot") return ParseSwitch(text, asked.snapshot);
  if (name == "key" || name == "prefix") {
    asked.key = text;
  } else if (name == "ttl" && text == "keep") {
    asked.keeps_ttl = true;
  } else if (name == "ttl") {
    FLOTILLA_ASSIGN_OR_RETURN(asked.ttl_ms, ParseMillis(text));
  } else if (name == "timeout") {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t millis, ParseMillis(text));
    asked.timeout_ms = static_cast<uint32_t>(std::min<uint64_t>(millis, UINT32_MAX));
  } else if (name == "consistency") {
    if (text != "stale" && text != "linearizable") return Invalid("it is linearizable or stale");
    asked.stale = text == "stale";
  } else if (name == "limit") {
    uint64_t limit = 0;
    FLOTILLA_RETURN_IF_ERROR(ParseValue(text, &limit));
    if (limit < 1 || limit > kMaxLimit) return Invalid(absl::StrCat("it is from 1 to ", kMaxLimit));
    asked.limit = static_cast<uint32_t>(limit);
  } else if (!absl::WebSafeBase64Unescape(text, &asked.page_token)) {
    return Invalid("it must be the next_page_token of a listing");
  }
  return absl::OkStatus();
}

// An empty header is an error, since it may be a script's unset variable. The quotes may be
// missing, since shells remove them.
absl::Status TakeTag(const HttpRequest& request, const std::string& header,
                     std::optional<EntityTag>& tag) {
  if (!request.headers.contains(header)) return absl::OkStatus();
  std::string_view text = request.Header(header);
  tag = EntityTag();
  if (text == "*") return absl::OkStatus();
  if (text.size() > 2 && text.starts_with('"') && text.ends_with('"'))
    text = text.substr(1, text.size() - 2);
  uint64_t version = 0;
  if (!ParseValue(text, &version).ok() || version == 0)
    return Invalid(absl::StrCat(header, " takes * or one ETag, like \"17\""));
  tag->version = version;
  return absl::OkStatus();
}

absl::Status TakeConditions(const HttpRequest& request, KeyRequest& asked) {
  FLOTILLA_RETURN_IF_ERROR(TakeTag(request, "if-match", asked.if_match));
  FLOTILLA_RETURN_IF_ERROR(TakeTag(request, "if-none-match", asked.if_none_match));
  if (asked.kind == Kind::kList && (asked.if_match.has_value() || asked.if_none_match.has_value()))
    return Invalid("a listing takes no condition");
  if (!asked.is_write() || !asked.if_none_match.has_value()) return absl::OkStatus();
  if (asked.kind == Kind::kDelete || asked.if_none_match->version.has_value() ||
      asked.if_match.has_value()) {
    return Invalid("a write takes one condition: if-match, or for a put if-none-match: *");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<KeyRequest> ParseKeyRequest(HttpRequest& request) {
  const bool key_in_path = request.path.size() > kKeysPath.size();
  const bool key_in_query = request.query.values.contains("key");
  if (key_in_path && key_in_query) return Invalid("the key is in both the path and the query");
  KeyRequest asked;
  if (request.method == "PUT") asked.kind = Kind::kPut;
  if (request.method == "DELETE") asked.kind = Kind::kDelete;
  if (!key_in_path && !key_in_query) {
    if (asked.is_write()) return Invalid("a write needs a key: /v1/keys/KEY");
    asked.kind = Kind::kList;
  }
  if (key_in_path) asked.key = request.path.substr(kKeysPath.size() + 1);
  FLOTILLA_RETURN_IF_ERROR(TakeParameters(
      request.query, ParametersOf(asked.kind),
      [&asked](const auto& name, const auto& text) { return TakeParameter(name, text, asked); }));
  FLOTILLA_RETURN_IF_ERROR(TakeConditions(request, asked));
  if (asked.kind != Kind::kPut && (request.has_unread_body || !request.body.empty()))
    return Invalid("only a put has a body");
  if (request.headers.contains("content-encoding") || request.headers.contains("content-range"))
    return Invalid("the body is the whole value as it is: no content-encoding or content-range");
  asked.value = std::move(request.body);
  return asked;
}

}  // namespace flotilla::server
