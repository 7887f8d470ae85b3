#include "cli/records/foreign_data.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

// Removes the start of `text` if it matches. In the pattern, "%" stands for one or more digits, and
// "\n" for any line end.
bool ConsumePattern(std::string_view& text, std::string_view pattern) {
  std::string_view rest = text;
  for (const char wanted : pattern) {
    size_t length = rest.starts_with(wanted) ? 1 : 0;
    if (wanted == '%') length = rest.find_first_not_of("0123456789");
    if (wanted == '\n') length = rest.find_first_not_of("\r\n");
    length = std::min(length, rest.size());
    if (length == 0) return false;
    rest.remove_prefix(length);
  }
  text = rest;
  return true;
}

// A key may begin like the signature, so this also checks the first opcode: the field "redis-ver"
// or "valkey-ver", or before Redis 3.2 the choice of database 0.
bool IsRdbFile(std::string_view start) {
  if (!ConsumePattern(start, "REDIS%") && !ConsumePattern(start, "VALKEY%")) return false;
  if (start.starts_with(std::string_view("\xfe\0", 2))) return true;
  return start.substr(0, 16).find("-ver") != std::string_view::npos &&
         !absl::ascii_isascii(static_cast<unsigned char>(start[0]));
}

bool IsAppendOnlyFile(std::string_view start) {
  ConsumePattern(start, "#TS:%\n");
  return ConsumePattern(start, "*%\n$%\n");
}

bool IsAppendOnlyManifest(std::string_view start) {
  if (!ConsumePattern(start, "file ")) return false;
  start.remove_prefix(std::min(start.find_first_of(" \t,;|"), start.size()));
  return ConsumePattern(start, " seq % type b\n") || ConsumePattern(start, " seq % type i\n");
}

// etcd keeps its data in bbolt, whose magic number and version follow the header of page 0.
bool IsBoltFile(std::string_view start) {
  return start.size() >= 24 && start[0] == '\0' &&
         start.substr(16, 8) == std::string_view("\xed\xda\x0c\xed\x02\0\0\0", 8);
}

Flaw AdviseCopy(const std::string& what, const std::string& scheme, const std::string& offline) {
  return {0, "this is " + what,
          "flotilla copy --from " + scheme +
              "://HOST:PORT reads from the running server; see docs/migration.md",
          "if you have only the file, " + offline};
}

Flaw EtcdJsonFlaw() {
  return AdviseCopy("etcd's JSON, whose keys and values are in base64", "etcd",
                    "this imports the keys that have no lease: "
                    "jq -c '..|select(.mod_revision? and (.lease|not))|"
                    R"({key:{base64:.key},value:{base64:(.value//"")}}' FILE | flotilla import)");
}

// Accepts only base64 as etcd writes it.
std::optional<std::string> DecodeStrictBase64(const std::string& text) {
  std::string bytes;
  if (!absl::Base64Unescape(text, &bytes) || absl::Base64Escape(bytes) != text) return std::nullopt;
  return bytes;
}

// etcd leaves out a field that is empty.
bool IsAbsentOrBase64(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  if (found == object.end() || found->is_null()) return true;
  return found->is_string() && DecodeStrictBase64(found->get_ref<const std::string&>()).has_value();
}

}  // namespace

std::optional<Flaw> RefuseDatabaseFile(std::string_view start) {
  if (IsRdbFile(start)) {
    return AdviseCopy("a Redis RDB file, or an append-only file that begins with one", "redis",
                      "start Redis on it first; see docs/import-export.md#files-of-redis-and-etcd");
  }
  if (IsAppendOnlyFile(start) || IsAppendOnlyManifest(start)) {
    return AdviseCopy("a Redis append-only file (AOF), or a part of one", "redis",
                      "start Redis on it first; see docs/import-export.md#files-of-redis-and-etcd");
  }
  if (!IsBoltFile(start)) return std::nullopt;
  return AdviseCopy("an etcd snapshot, or another bbolt database", "etcd",
                    "start etcd on it first; see docs/import-export.md#files-of-redis-and-etcd");
}

std::optional<Flaw> RefuseEtcdResponse(std::string_view start) {
  using nlohmann::json;
  std::optional<int> outer_depth;
  bool has_other_field = false;
  bool has_revision = false;
  const auto watch = [&](int depth, json::parse_event_t event, const json& name) {
    if (event != json::parse_event_t::key) return true;
    outer_depth = outer_depth.value_or(depth);
    if (depth == outer_depth) {
      has_other_field |= name != "header" && name != "kvs" && name != "count" && name != "more";
    } else {
      has_revision |= name == "raft_term" || name == "mod_revision";
    }
    return true;
  };
  // A response may have gigabytes on one line. Its first few fields identify it.
  const json cut_off = json::parse(start.substr(0, 8 << 10), watch, /*allow_exceptions=*/false);
  return has_revision && !has_other_field ? std::optional(EtcdJsonFlaw()) : std::nullopt;
}

bool LooksLikeBase64(const Record& record) {
  const std::string key = DecodeStrictBase64(record.key).value_or("");
  return !key.empty() && std::ranges::all_of(key, [](char c) { return c >= ' ' && c <= '~'; }) &&
         DecodeStrictBase64(record.value).has_value();
}

void EtcdRecordDetector::Observe(const nlohmann::json& object) {
  if (!object.contains("mod_revision") || !object.contains("create_revision")) return;
  const bool is_encoded = IsAbsentOrBase64(object, "key") && IsAbsentOrBase64(object, "value");
  (is_encoded ? has_encoded_ : has_decoded_) = true;
  const auto lease = object.find("lease");
  has_lease_ |= lease != object.end() && !lease->is_null() && *lease != 0 && *lease != "0";
}

std::optional<Flaw> EtcdRecordDetector::Refusal() const {
  if (!has_encoded_ || has_decoded_) return std::nullopt;
  Flaw flaw = EtcdJsonFlaw();
  flaw.why += "; if you have decoded them, --key-column key stores them unchanged";
  return flaw;
}

void EtcdRecordDetector::AddNotes(std::set<std::string>& notes) const {
  if (has_lease_) {
    notes.insert(
        "keys that had a lease in etcd never expire here; jq 'select(.lease|not)' leaves them out");
  }
}

}  // namespace flotilla::cli
