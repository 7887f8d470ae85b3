#include "tests/simulation/store/checkers/access_checker.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "flotilla/v1/auth.pb.h"
#include "kv/rows/rows.h"
#include "server/core/access/policy_watch.h"

namespace flotilla::simulation::store {

namespace {

// The slowest clock stretches a lease most. The addition covers its rounding.
Duration LongestLease(const NemesisOptions& nemesis, Duration max_age) {
  const int64_t error = nemesis.clock == Duration::zero() ? 0 : nemesis.clock_error_ppm;
  return max_age * 1'000'000 / (1'000'000 - error) + std::chrono::milliseconds(1);
}

bool IsAllowedBy(const Permissions& permissions, const UserCall& call) {
  if (!permissions.enabled) return true;
  const bool is_known =
      call.token == 0 || (permissions.tokens.contains(call.token) && !call.token_has_ended);
  return is_known && !call.uses_foreign_session && permissions.Grant(call.user, call.needs);
}

}  // namespace

struct AccessChecker::Change {
  std::string caller;
  v1::ChangeAccessRequest request;
  int tries_in_doubt = 0;  // those that were not refused for certain
  uint64_t revision = 0;   // that it has made
};

AccessChecker::AccessChecker(ClusterRun& run, Duration max_age)
    : run_(run), lease_(LongestLease(run.options.nemesis, max_age)) {}

AccessChecker::~AccessChecker() = default;

void AccessChecker::OnRows(const storage::WriteBatch& batch) {
  const std::string policy_key =
      kv::DataRowKey(kv::kSystemKeyspace, server::SystemRows::KeyOf(server::kPolicyRow));
  for (const auto& [key, value] : batch.operations()) {
    if (key == policy_key && value.has_value()) OnPolicy(kv::DecodeDataRow(*value).value().value);
  }
}

void AccessChecker::OnPolicy(std::string_view bytes) {
  const absl::StatusOr<PolicyRow> row = DecodePolicyRow(bytes);
  if (!row.ok()) return run_.record.Fail("access: " + row.status().ToString());
  // A replica that catches up writes earlier entries in one batch with the newest.
  if (row->revision < revisions_.size() && revisions_[row->revision].bytes == bytes) return;
  Revision next{row->permissions, run_.world.now(), row->change_ids, std::string(bytes)};
  const std::string wrong = row->revision == revisions_.size()
                                ? WhatIsWrongWith(next)
                                : absl::StrCat("replaces revision ", revisions_.size() - 1);
  if (!wrong.empty())
    run_.record.Fail(absl::StrCat("policy: revision ", row->revision, " ", wrong));
  if (next.permissions.enabled != newest().enabled && run_.safety_phase) {
    run_.record.Mark(next.permissions.enabled ? "users.enabled" : "users.disabled");
  }
  revisions_.push_back(std::move(next));
}

std::string AccessChecker::WhatIsWrongWith(const Revision& next) {
  // The policy remembers its last changes, so only a later retry may take effect again.
  const uint64_t remembered = std::max<size_t>(16, next.change_ids.size());
  const uint64_t revision = revisions_.size();
  if (next.permissions.tokens.contains(revision)) return WhatIsWrongWithToken(next.permissions);
  if (next.change_ids == revisions_.back().change_ids) {
    run_.record.Mark("users.change_repeated");
    return next.permissions == newest() ? "" : "differs without a change";
  }
  Change& change = changes_.at(next.change_ids.back() - 1);
  const std::string name = change.request.ShortDebugString();
  if (run_.record.tracing()) run_.record.Trace(absl::StrCat("revision ", revision, ": ", name));
  if (change.tries_in_doubt == 0) return "makes a refused change: " + name;
  const uint64_t earlier = std::exchange(change.revision, revision);
  if (earlier != 0 && revision - earlier <= remembered) return "makes a change again: " + name;
  if (!newest().AllowChange(change.caller, change.request)) {
    return "makes a change that " + change.caller + " may not make: " + name;
  }
  Permissions expected = newest();
  expected.Apply(change.request);
  return next.permissions == expected ? "" : "is not the one before with this change: " + name;
}

// The policy does not name the change that has made a token.
std::string AccessChecker::WhatIsWrongWithToken(Permissions permissions) const {
  const std::string user = permissions.tokens.extract(revisions_.size()).mapped();
  const bool was_asked_for = std::ranges::any_of(changes_, [&](const Change& change) {
    return change.request.change() == v1::ACCESS_CHANGE_CREATE_TOKEN &&
           change.request.user() == user && change.tries_in_doubt > 0 &&
           newest().AllowChange(change.caller, change.request);
  });
  if (!was_asked_for) return "has a token that no administrator has asked for";
  // The user's ended tokens go with this change.
  for (const auto& [id, owner] : newest().tokens) {
    if (owner == user) permissions.tokens.emplace(id, owner);
  }
  return permissions == newest() ? "" : "changes more than a token";
}

uint64_t AccessChecker::OnChange(const std::string& caller,
                                 const v1::ChangeAccessRequest& request) {
  changes_.push_back({caller, request});
  return changes_.size();
}

void AccessChecker::OnTry(uint64_t change) { ++changes_[change - 1].tries_in_doubt; }

void AccessChecker::OnTryAnswered(uint64_t change, const absl::Status& status) {
  Change& tried = changes_[change - 1];
  if (absl::IsUnknown(status)) return run_.record.Mark("users.change_unknown");
  if (!status.ok()) --tried.tries_in_doubt;
  if (tried.request.change() == v1::ACCESS_CHANGE_CREATE_TOKEN) return;
  if (status.ok() && tried.revision == 0) {
    run_.record.Fail("policy: an acknowledged change is lost: " + tried.request.ShortDebugString());
  }
  if (tried.tries_in_doubt == 0 && tried.revision != 0) {
    run_.record.Fail("policy: a refused change was made: " + tried.request.ShortDebugString());
  }
}

bool AccessChecker::MayServe(const UserCall& call) const {
  const auto allows = [&call](const Permissions& permissions) {
    return IsAllowedBy(permissions, call);
  };
  if (!WasInForce(call.begun, allows)) return false;
  if (newest().enabled)
    run_.record.Mark(allows(newest()) ? "users.served" : "users.served_in_lease");
  return true;
}

bool AccessChecker::MayDeny(const UserCall& call) const {
  return WasInForce(call.begun, [&call](const Permissions& permissions) {
    return permissions.enabled && !(permissions.Grant(call.user, call.needs) &&
                                    permissions.Grant(call.user, call.may_need));
  });
}

bool AccessChecker::HasHadLimits(const std::string& user) const {
  return std::ranges::any_of(changes_, [&user](const Change& change) {
    return change.revision != 0 && change.request.has_limits() && change.request.user() == user;
  });
}

bool AccessChecker::WasInForce(Duration since,
                               const std::function<bool(const Permissions&)>& fits) const {
  for (auto revision = revisions_.rbegin(); revision != revisions_.rend(); ++revision) {
    if (fits(revision->permissions)) return true;
    if (revision->applied_at + lease_ < since) break;
  }
  return false;
}

}  // namespace flotilla::simulation::store
