#include "cli/copy/copy_state.h"

#include <utility>

#include "backup/hint.h"
#include "base/status_macros.h"
#include "cli/copy/flotilla_store.h"
#include "cli/io/text_encoding.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli::copy {

namespace {

constexpr int kStateFormat = 1;

// nlohmann::json reports a missing or mistyped field by an exception, and so does optional::value.
Checkpoint ToCheckpoint(const nlohmann::json& json) {
  const auto bytes = [&](const char* name) {
    return FromBase64(json.at(name).get<std::string>()).value();
  };
  Checkpoint checkpoint{.position = bytes("position"), .cursor = bytes("cursor")};
  json.at("phase").get_to(checkpoint.phase);
  json.at("scanned_keys").get_to(checkpoint.scanned_keys);
  json.at("must_scan_target").get_to(checkpoint.must_scan_target);
  json.at("complete_unix_ms").get_to(checkpoint.complete_unix_ms);
  checkpoint.target_id = json.value("target_id", uint64_t{0});
  checkpoint.refusal = json.value("refusal", "");
  checkpoint.is_comparing = json.value("is_comparing", false);
  checkpoint.must_scan_after_comparison = json.value("must_scan_after_comparison", false);
  if (!json.contains("skipped_keys")) checkpoint.skipped.reset();
  for (const auto& [key, why] : json.value("skipped_keys", ReasonsByKey())) {
    checkpoint.skipped->emplace(FromBase64(key).value(), why);
  }
  return checkpoint;
}

absl::Status UnreadableState() {
  return backup::WithHint(
      absl::FailedPreconditionError(
          "the copy's state in the target is damaged, or from a later release"),
      "use the release that began the copy, or see docs/migration.md#starting-over");
}

std::string StateKey(const char* role, const std::string& prefix, uint32_t database) {
  return std::string(kStatePrefix) + role + (database == 0 ? "" : "@" + std::to_string(database)) +
         "/" + prefix;
}

}  // namespace

StateKeys::StateKeys(const std::string& prefix, uint32_t database)
    : state(StateKey("state", prefix, database)),
      lock(StateKey("lock", prefix, database)),
      request(StateKey("finish", prefix, database)),
      unfinished(StateKey("unfinished", prefix, database)) {}

std::string EncodeState(const CopyState& state) {
  const Checkpoint& checkpoint = state.checkpoint;
  nlohmann::json json = {{"format", kStateFormat},
                         {"source", state.source},
                         {"position", ToBase64(checkpoint.position)},
                         {"phase", checkpoint.phase},
                         {"cursor", ToBase64(checkpoint.cursor)},
                         {"scanned_keys", checkpoint.scanned_keys},
                         {"must_scan_target", checkpoint.must_scan_target},
                         {"complete_unix_ms", checkpoint.complete_unix_ms},
                         {"skipped", state.skipped},
                         {"error", state.error},
                         {"answered_request", state.answered_request},
                         {"run", state.run},
                         {"update", state.update}};
  if (checkpoint.target_id != 0) json["target_id"] = checkpoint.target_id;
  if (!checkpoint.refusal.empty()) json["refusal"] = checkpoint.refusal;
  if (checkpoint.is_comparing) json["is_comparing"] = true;
  if (checkpoint.must_scan_after_comparison) json["must_scan_after_comparison"] = true;
  if (checkpoint.skipped.has_value()) {
    nlohmann::json& keys = json["skipped_keys"] = nlohmann::json::object();
    for (const auto& [key, why] : *checkpoint.skipped) keys[ToBase64(key)] = why;
  }
  for (const std::string& prefix : state.excluded) json["excluded"].push_back(ToBase64(prefix));
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

absl::StatusOr<CopyState> DecodeState(const std::string& text) {
  try {
    const nlohmann::json json = nlohmann::json::parse(text);
    CopyState state{.checkpoint = ToCheckpoint(json)};
    json.at("source").get_to(state.source);
    for (const std::string& prefix : json.value("excluded", Prefixes())) {
      state.excluded.insert(FromBase64(prefix).value());
    }
    json.at("skipped").get_to(state.skipped);
    json.at("error").get_to(state.error);
    json.at("answered_request").get_to(state.answered_request);
    json.at("run").get_to(state.run);
    json.at("update").get_to(state.update);
    if (json.at("format").get<int>() != kStateFormat || state.checkpoint.phase > Phase::kScanned) {
      return UnreadableState();
    }
    return state;
  } catch (const std::exception&) {
    return UnreadableState();
  }
}

absl::StatusOr<StoredCopy> LoadCopy(KvClient& client, const StateKeys& keys) {
  auto got = client.BatchGet({keys.state, keys.lock, keys.request, keys.unfinished});
  if (got.status().code() == StatusCode::kPermissionDenied) {
    return backup::WithHint(
        ClusterError(got.status()),
        "let the target's user read and write the prefix " + std::string(kStatePrefix));
  }
  if (!got.ok()) return ClusterError(got.status());
  StoredCopy stored{.is_running = got->entries[1].has_value(),
                    .request = std::move(got->entries[2])};
  if (const std::optional<Entry>& entry = got->entries[0]; entry.has_value()) {
    stored.version = entry->version;
    FLOTILLA_ASSIGN_OR_RETURN(stored.state, DecodeState(entry->value));
    stored.state->is_finished = !got->entries[3].has_value();
  }
  return stored;
}

}  // namespace flotilla::cli::copy
