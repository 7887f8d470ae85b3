#include "tests/simulation/store/callers/http_messages.h"

#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "flotilla/v1/watch.pb.h"
#include "nlohmann/json.hpp"
#include "tests/simulation/store/model/timeline.h"

namespace flotilla::simulation::store {

namespace {

using nlohmann::json;

v1::KeyValue RowOfJson(const json& shown) {
  v1::KeyValue row;
  row.set_key(shown.value("key", ""));
  const json value = shown.value("value", json());
  if (value.is_string()) row.set_value(value.get<std::string>());
  if (value.is_object())
    absl::Base64Unescape(value.at("base64").get<std::string>(), row.mutable_value());
  row.set_version(shown.at("version").get<uint64_t>());
  row.set_created_version(kUnseenVersion);
  row.set_expire_time_ms(shown.value("expire_time_ms", uint64_t{0}));
  row.set_is_hash(shown.value("is_hash", false));
  for (int type = 0; type <= v1::ValueType_MAX; ++type) {
    if (shown.value("value_type", "") == kv::RedisName(static_cast<kv::ValueType>(type)))
      row.set_value_type(static_cast<v1::ValueType>(type));
  }
  row.set_is_leased(shown.value("is_leased", false));
  return row;
}

}  // namespace

std::string PercentEncoded(const std::string& text) {
  std::string encoded;
  for (const char letter : text) encoded += absl::StrFormat("%%%02x", static_cast<uint8_t>(letter));
  return encoded;
}

v1::Error ErrorOfHttp(int status, const std::string& body) {
  v1::Error error;
  error.set_code(static_cast<int>(status == 0 || status == 503 || status == 504
                                      ? absl::StatusCode::kUnavailable
                                      : absl::StatusCode::kUnknown));
  error.set_outcome(v1::OUTCOME_UNKNOWN);
  if (body.empty()) return error;
  const json shown = json::parse(body).at("error");
  v1::Reason reason = v1::REASON_INTERNAL;
  v1::Outcome outcome = v1::OUTCOME_UNSPECIFIED;
  v1::Reason_Parse("REASON_" + shown.value("reason", ""), &reason);
  v1::Outcome_Parse("OUTCOME_" + shown.value("outcome", ""), &outcome);
  error.set_reason(reason);
  error.set_outcome(outcome);
  error.set_message(body);
  return error;
}

v1::KeyValue RowOfHttp(const std::string& body) { return RowOfJson(json::parse(body)); }

v1::ScanResponse PageOfHttp(const std::string& body) {
  const json shown = json::parse(body);
  v1::ScanResponse page;
  for (const json& row : shown.at("keys")) *page.add_rows() = RowOfJson(row);
  page.set_next_page_token(shown.value("next_page_token", ""));
  return page;
}

v1::WatchResponse EventsOfHttp(const std::string& group, v1::Error& error) {
  v1::WatchResponse response;
  std::string name;
  for (const absl::string_view line : absl::StrSplit(group, '\n')) {
    const std::pair<std::string, std::string> field =
        absl::StrSplit(line, absl::MaxSplits(": ", 1));
    if (field.first == "event") name = field.second;
    if (field.first == "id") absl::WebSafeBase64Unescape(field.second, response.mutable_cursor());
    if (field.first != "data") continue;
    if (name == "reset") response.set_reset(true);
    if (name == "partial") response.set_partial(true);
    if (name == "error") error = ErrorOfHttp(0, field.second);
    v1::WatchEvent::Type type = v1::WatchEvent::TYPE_UNSPECIFIED;
    if (!v1::WatchEvent::Type_Parse("TYPE_" + absl::AsciiStrToUpper(name), &type)) continue;
    v1::WatchEvent& event = *response.add_events();
    event.set_type(type);
    *event.mutable_row() = RowOfHttp(field.second);
  }
  response.set_synced(!response.cursor().empty());
  return response;
}

}  // namespace flotilla::simulation::store
