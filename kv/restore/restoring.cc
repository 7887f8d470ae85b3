#include "kv/restore/restoring.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/coding.h"
#include "base/status_macros.h"
#include "kv/redis/tree_pages.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

using Step = RestorePage::Step;

CommandResult Unfit(const char* why) { return {.code = ResultCode::kCompareFailed, .value = why}; }

absl::StatusOr<bool> HasKeys(const CommandScope& scope) {
  // The fields of a dropped or replaced hash count, since reaping them would take restored ones
  // along.
  if (scope.expiry.HasDroppedFields()) return true;
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_hashes,
                            scope.rows.HasAny(scope.engine, OwnerRowKey(0), OwnerRowsEnd()));
  if (has_hashes) return true;
  return scope.rows.HasAny(scope.engine, DataRowKey(0, ""), DataRowsEnd(kDatabaseCount - 1));
}

// A key ends at the same wall time as it would have in the old cluster.
absl::Status PutKey(const RestorePage::Key& key, const CommandScope& scope) {
  DataRow row{.version = key.version,
              .created_version = key.created_version,
              .value = key.value,
              .type = key.type};
  if (key.expire_unix_ms != 0) {
    const uint64_t left = key.expire_unix_ms - std::min(key.expire_unix_ms, scope.unix_ms);
    // An expired hash is written all the same, because its fields are here and must go with it.
    if (left == 0 && !key.is_collection()) return absl::OkStatus();
    row.expiry = {.deadline_ms = scope.expiry.clock_ms + std::max<uint64_t>(left, 1),
                  .unix_ms = key.expire_unix_ms};
  }
  return KeyRows(scope).Restore(key.key, row);
}

absl::Status PutRows(const RestorePage& page, uint32_t position, const CommandScope& scope,
                     Sessions& sessions) {
  for (const RestorePage::Field& field : page.fields) {
    scope.rows.Put(FieldRowKey(field.hash, field.name), field.row);
  }
  for (const RestorePage::Key& key : page.keys) FLOTILLA_RETURN_IF_ERROR(PutKey(key, scope));
  // A restarted replica orders the sessions of one command by token, and eviction follows that.
  std::map<SessionToken, const RestorePage::Session*> by_token;
  for (const RestorePage::Session& session : page.sessions) {
    FLOTILLA_ASSIGN_OR_RETURN(const SessionToken token, DecodeSessionToken(session.token));
    by_token.emplace(token, &session);
  }
  for (const auto& [token, session] : by_token) {
    FLOTILLA_RETURN_IF_ERROR(
        sessions.Adopt(token, position, session->acknowledged_below, session->answers, scope.rows));
  }
  return absl::OkStatus();
}

absl::StatusOr<CommandResult> Begin(const RestorePage& page, const CommandScope& scope,
                                    AppliedState& applied, const Sessions& sessions) {
  RestoreState& state = applied.restore;
  if (state.running) return Unfit("a restore of another --at or --prefix is unfinished there");
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_keys, HasKeys(scope));
  if (has_keys) return Unfit("it has keys");
  // A token of this cluster could equal a restored one, and get that session's answers.
  if (!sessions.empty()) return Unfit("a client has opened a session with it");
  // Its intents would later be applied over restored keys.
  if (!applied.txns.empty()) return Unfit("a transaction or a snapshot read is open there");
  if (page.step == Step::kBegin) state = {page.id, page.source, page.epoch, /*running=*/true};
  return CommandResult{};
}

absl::StatusOr<CommandResult> ApplyRestoreStep(const RestorePage& page, uint32_t position,
                                               const CommandScope& scope, AppliedState& applied,
                                               Sessions& sessions) {
  RestoreState& state = applied.restore;
  if (state.id != page.id) {
    if (page.step == Step::kCancel) return CommandResult{};
    if (page.step > Step::kBegin) return Unfit("this restore has not begun there");
    return Begin(page, scope, applied, sessions);
  }
  if (!state.running) return CommandResult{.replayed = true};
  if (page.step == Step::kRows) {
    FLOTILLA_RETURN_IF_ERROR(PutRows(page, position, scope, sessions));
  } else if (page.step == Step::kEnd) {
    scope.revision = std::max(scope.revision, page.revision);
    state.running = false;
  } else if (page.step == Step::kCancel) {
    FLOTILLA_ASSIGN_OR_RETURN(const bool has_keys, HasKeys(scope));
    if (!has_keys) state = {};
  }
  return CommandResult{};
}

bool HasValidHead(const RestorePage::Key& key) {
  std::string_view root;
  const absl::StatusOr<redis::CollectionHead> head = DecodeCollectionHead(key.value, &root);
  if (!head.ok() || head->type != key.type) return false;
  std::vector<uint64_t> pages;
  return !IsTreeType(key.type) ||
         redis::ExpandPage(0, redis::DecodeTreeRoot(root).page, pages, [](std::string_view) {});
}

}  // namespace

// A row that cannot be read back would stop every replica, so a page is checked to the last byte.
void RestorePage::Validate(Validator& check) const {
  const size_t max_value_bytes = check.limits().max_value_bytes;
  check.Require(id != 0, "a restore without an id");
  for (const Key& key : keys) {
    check.Key(key.key);
    if (!key.is_collection()) check.Limit("a value", key.value.size(), max_value_bytes);
    check.Require(key.created_version != 0 && key.created_version <= key.version &&
                      (!key.is_collection() || HasValidHead(key)),
                  "a malformed key in a restore");
  }
  for (const Field& field : fields) {
    Decoder row(field.row);
    row.Varint();
    check.Require(row.ok(), "a malformed field in a restore");
    check.Limit("a value", row.rest().size(), max_value_bytes + redis::kTreeFieldExtraBytes);
  }
  for (const Session& session : sessions) {
    const absl::StatusOr<std::vector<StoredAnswer>> answers = ListAnswers(session.answers);
    const auto is_whole = [&](const StoredAnswer& one) {
      return DecodeAnswer(session.answers, one).ok();
    };
    check.Require(DecodeSessionToken(session.token).ok() && answers.ok() &&
                      std::ranges::all_of(*answers, is_whole),
                  "a malformed session in a restore");
  }
}

bool NeedsVersion4(const RestorePage& page, const Limits& limits) {
  const auto is_long = [&limits](const RestorePage::Field& field) {
    return DecodeFieldRow(field.row).value.size() > limits.max_value_bytes;
  };
  return page.VersionNeeded() >= kVersionWithCollections ||
         std::ranges::any_of(page.fields, is_long);
}

uint32_t RestorePage::VersionNeeded() const {
  // A restore removes the fingerprints, but the tool of release 0.4.0 passes them on unread.
  const auto has_fingerprints = [](const Session& session) {
    return WithoutFingerprints(session.answers).value_or(session.answers) != session.answers;
  };
  if (std::ranges::any_of(sessions, has_fingerprints)) return kVersionWithCommandChecks;
  return std::ranges::any_of(keys, IsTreeType, &Key::type) ? kVersionWithCollections : 1;
}

bool NeedsVersion3(const RestorePage& page) {
  for (const RestorePage::Session& session : page.sessions) {
    const absl::StatusOr<std::vector<StoredAnswer>> answers = ListAnswers(session.answers);
    for (const StoredAnswer& stored : answers.value_or(std::vector<StoredAnswer>())) {
      const CommandResult answer = DecodeAnswer(session.answers, stored).value_or(CommandResult());
      if (answer.HoldsRows() || answer.code >= ResultCode::kLeaseNotFound) return true;
    }
  }
  return false;
}

absl::StatusOr<CommandResult> ApplyRestorePage(const RestorePage& page, uint32_t position,
                                               const CommandScope& scope, AppliedState& applied,
                                               Sessions& sessions) {
  if (page.slot_range != applied.descriptor.slot_range)
    return CommandResult{.code = ResultCode::kWrongShard};
  const RestoreState before = applied.restore;
  absl::StatusOr<CommandResult> result = ApplyRestoreStep(page, position, scope, applied, sessions);
  if (applied.restore != before) scope.rows.Put(ShardRowKey(), EncodeShardRow(applied));
  return result;
}

}  // namespace flotilla::kv
