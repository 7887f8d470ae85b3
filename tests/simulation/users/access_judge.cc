#include "tests/simulation/users/access_judge.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/decimal.h"
#include "flotilla/v1/auth.pb.h"
#include "flotilla/v1/kv.pb.h"
#include "kv/rows/rows.h"
#include "server/access/policy_watch.h"

namespace flotilla::simulation {

namespace {

// The slowest clock stretches a lease most. The addition covers its rounding.
Duration LongestLease(const NemesisOptions& nemesis, Duration max_age) {
  const int64_t error = nemesis.clock == Duration::zero() ? 0 : nemesis.clock_error_ppm;
  return max_age * 1'000'000 / (1'000'000 - error) + std::chrono::milliseconds(1);
}

bool IsAllowedBy(const Rights& rights, const UserCall& call) {
  if (!rights.enabled) return true;
  const bool is_known =
      call.token == 0 || (rights.tokens.contains(call.token) && !call.token_has_ended);
  return is_known && !call.uses_foreign_session && rights.Grant(call.user, call.needs);
}

}  // namespace

struct AccessJudge::Change {
  std::string caller;
  v1::ChangeAccessRequest request;
  int tries_in_doubt = 0;  // those that were not refused for certain
  uint64_t revision = 0;   // that it has made
};

AccessJudge::AccessJudge(ClusterRun& run, Duration max_age)
    : run_(run), lease_(LongestLease(run.options.nemesis, max_age)) {}

AccessJudge::~AccessJudge() = default;

void AccessJudge::OnRows(const storage::WriteBatch& batch) {
  const std::string policy_key =
      kv::DataRowKey(kv::kSystemKeyspace, server::SystemRows::KeyOf(server::kPolicyRow));
  for (const auto& [key, value] : batch.operations()) {
    if (!value.has_value() || key < kv::AllDataRowsBegin() || key >= kv::AllDataRowsEnd()) continue;
    const absl::StatusOr<kv::DataRow> row = kv::DecodeDataRow(*value);
    if (!row.ok()) return run_.record.Fail("access: " + row.status().ToString());
    if (key == policy_key) OnPolicy(row->value);
    const auto number = static_cast<uint64_t>(ParseDecimal(row->value).value_or(0));
    // An increment by 0 creates a key as 0.
    if (key < kv::DataRowsEnd(0) && number > 0) OnWritten(number);
  }
}

void AccessJudge::OnPolicy(std::string_view bytes) {
  const absl::StatusOr<PolicyRow> row = DecodePolicyRow(bytes);
  if (!row.ok()) return run_.record.Fail("access: " + row.status().ToString());
  // A replica that catches up writes earlier entries in one batch with the newest.
  if (row->revision < revisions_.size() && revisions_[row->revision].bytes == bytes) return;
  Revision next{row->rights, run_.world.now(), row->change_ids, std::string(bytes)};
  const std::string wrong = row->revision == revisions_.size()
                                ? WhatIsWrongWith(next)
                                : absl::StrCat("replaces revision ", revisions_.size() - 1);
  if (!wrong.empty())
    run_.record.Fail(absl::StrCat("policy: revision ", row->revision, " ", wrong));
  if (next.rights.enabled != newest().enabled && run_.safety_phase) {
    run_.record.Mark(next.rights.enabled ? "users.enabled" : "users.disabled");
  }
  revisions_.push_back(std::move(next));
}

std::string AccessJudge::WhatIsWrongWith(const Revision& next) {
  // The policy remembers this many changes, so only a later retry may take effect again.
  constexpr uint64_t kRemembered = 64;
  const uint64_t revision = revisions_.size();
  if (next.rights.tokens.contains(revision)) return WhatIsWrongWithToken(next.rights);
  if (next.change_ids == revisions_.back().change_ids) {
    run_.record.Mark("users.change_repeated");
    return next.rights == newest() ? "" : "differs without a change";
  }
  Change& change = changes_.at(next.change_ids.back() - 1);
  const std::string name = change.request.ShortDebugString();
  if (run_.record.tracing()) run_.record.Trace(absl::StrCat("revision ", revision, ": ", name));
  if (change.tries_in_doubt == 0) return "makes a refused change: " + name;
  const uint64_t earlier = std::exchange(change.revision, revision);
  if (earlier != 0 && revision - earlier <= kRemembered) return "makes a change again: " + name;
  if (!newest().AllowChange(change.caller, change.request)) {
    return "makes a change that " + change.caller + " may not make: " + name;
  }
  Rights expected = newest();
  expected.Apply(change.request);
  return next.rights == expected ? "" : "is not the one before with this change: " + name;
}

// The policy does not name the change that has made a token.
std::string AccessJudge::WhatIsWrongWithToken(Rights rights) const {
  const std::string user = rights.tokens.extract(revisions_.size()).mapped();
  const bool was_asked_for = std::ranges::any_of(changes_, [&](const Change& change) {
    return change.request.change() == v1::ACCESS_CHANGE_CREATE_TOKEN &&
           change.request.user() == user && change.tries_in_doubt > 0 &&
           newest().AllowChange(change.caller, change.request);
  });
  if (!was_asked_for) return "has a token that no administrator has asked for";
  // The user's ended tokens go with this change.
  for (const auto& [id, owner] : newest().tokens) {
    if (owner == user) rights.tokens.emplace(id, owner);
  }
  return rights == newest() ? "" : "changes more than a token";
}

uint64_t AccessJudge::OnChange(const std::string& caller, const v1::ChangeAccessRequest& request) {
  changes_.push_back({caller, request});
  return changes_.size();
}

void AccessJudge::OnTry(uint64_t change) { ++changes_[change - 1].tries_in_doubt; }

void AccessJudge::OnTryAnswered(uint64_t change, const absl::Status& status) {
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

uint64_t AccessJudge::OnCall(UserCall call) {
  calls_.push_back({std::move(call), run_.world.now()});
  return calls_.size();
}

void AccessJudge::OnAnswer(uint64_t call, const v1::PipelineResult& result) {
  Call& answered = calls_[call - 1];
  const UserCall& asked = answered.asked;
  if (!result.has_error()) {
    ++served_;
    return CheckAllowed(answered, "is served");
  }
  const v1::Error& error = result.error();
  answered.is_refused = error.outcome() == v1::OUTCOME_NOT_APPLIED;
  if (answered.is_refused && answered.has_written) Fail(answered, "is refused, and has written");
  if (error.reason() == v1::REASON_UNAUTHENTICATED) run_.record.Mark("users.unauthenticated");
  if (error.reason() == v1::REASON_SESSION_UNKNOWN && asked.uses_foreign_session) {
    run_.record.Mark("users.foreign_session_refused");
  }
  if (error.message().find("cannot confirm") != std::string::npos) {
    run_.record.Mark("users.lease_ended");
  }
  if (error.reason() != v1::REASON_PERMISSION_DENIED) return;
  run_.record.Mark("users.denied");
  const auto denies = [&asked](const Rights& rights) {
    return rights.enabled && !rights.Grant(asked.user, asked.needs);
  };
  if (!WasInForce(answered.begun, denies))
    Fail(answered, "is denied what every policy in force allows");
}

// This also sees the writes whose callers never get an answer.
void AccessJudge::OnWritten(uint64_t number) {
  Call& call = calls_.at(number - 1);
  if (std::exchange(call.has_written, true)) return;
  if (call.is_refused) Fail(call, "is refused, and has written");
  CheckAllowed(call, "changes a key");
}

void AccessJudge::CheckAllowed(const Call& call, const char* deed) {
  const auto allows = [&call](const Rights& rights) { return IsAllowedBy(rights, call.asked); };
  if (newest().enabled)
    run_.record.Mark(allows(newest()) ? "users.served" : "users.served_in_lease");
  if (WasInForce(call.begun, allows)) return;
  Fail(call, absl::StrCat(deed, call.asked.uses_foreign_session ? " in another's session" : "",
                          ", which no policy in force allows"));
}

bool AccessJudge::WasInForce(Duration since, const std::function<bool(const Rights&)>& fits) const {
  for (auto revision = revisions_.rbegin(); revision != revisions_.rend(); ++revision) {
    if (fits(revision->rights)) return true;
    if (revision->applied_at + lease_ < since) break;
  }
  return false;
}

void AccessJudge::Fail(const Call& call, const std::string& what) {
  run_.record.Fail(absl::StrCat("access: user \"", call.asked.user, "\" at node ", call.asked.node,
                                ", in a call from ", call.begun / std::chrono::milliseconds(1),
                                " ms, ", what));
}

}  // namespace flotilla::simulation
