#include "client/calls/call_status.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/escaping.h"

namespace flotilla::client {

namespace {

// A write that was sent and not answered may have been applied.
Outcome OutcomeOf(const PendingCall& call) {
  const bool under_way = call.is_write && call.stage == PendingCall::Stage::kSent;
  return call.ambiguous || under_way ? Outcome::kUnknown : Outcome::kNotApplied;
}

std::string Ordinal(size_t number) {
  const size_t digit = number / 10 % 10 == 1 ? 0 : number % 10;
  return std::to_string(number) + (digit == 1   ? "st"
                                   : digit == 2 ? "nd"
                                   : digit == 3 ? "rd"
                                                : "th");
}

// As in `the 2nd operation, on key "k"`. Empty if the error is not about one operation of several.
std::string DescribeFailedOperation(const Operation& operation, const ServerError& error) {
  if (!error.failed_operation.has_value()) return "";
  const size_t index = *error.failed_operation;
  const bool is_of_increment =
      error.reason == Reason::kNotANumber || error.reason == Reason::kNumberOverflow;
  std::string text;
  const auto consider = [&](const std::vector<Mutation>& mutations, const char* where) {
    if (index >= mutations.size()) return;
    if (is_of_increment && mutations[index].kind != Mutation::Kind::kIncrement) return;
    if (!text.empty()) text += ", or ";
    text += "the " + Ordinal(index + 1) + " operation" + where + ", on key \"" +
            absl::CHexEscape(mutations[index].key) + "\"";
  };
  if (const auto* batch = std::get_if<Batch>(&operation)) consider(batch->mutations, "");
  if (const auto* txn = std::get_if<Txn>(&operation)) {
    // The error does not say which branch ran, so both are named if both fit.
    consider(txn->transaction.then, R"( of "then")");
    if (!txn->transaction.conditions.empty()) consider(txn->transaction.otherwise, R"( of "else")");
  }
  return text;
}

}  // namespace

Status StatusOf(const PendingCall& call, const ServerError& error, Outcome outcome) {
  Status::Fields fields;
  fields.code = error.code == StatusCode::kOk ? StatusCode::kUnknown : error.code;
  fields.message = error.message;
  fields.reason = ToString(error.reason);
  fields.outcome = outcome;
  fields.retry_after = std::chrono::ceil<std::chrono::milliseconds>(error.retry_after);
  if (std::string failed = DescribeFailedOperation(call.call.operation, error); !failed.empty()) {
    fields.details.emplace_back("failed", std::move(failed));
  }
  return Status(std::move(fields));
}

Status TimeoutStatus(const PendingCall& call, std::string_view endpoints) {
  Status::Fields fields;
  fields.outcome = OutcomeOf(call);
  const Status& last = call.last_error;
  const bool reached_none = call.tries == 0 && last.ok();
  if (reached_none && call.was_overtaken) {
    fields.code = StatusCode::kDeadlineExceeded;
    fields.reason = "DEADLINE_EXCEEDED";
    fields.message = "the call was never sent, because the cluster is behind with earlier calls";
  } else if (reached_none) {
    fields.code = StatusCode::kUnavailable;
    fields.reason = reason::kUnreachable;
    fields.message = "no node answered in time";
  } else if (last.ok() || fields.outcome == Outcome::kUnknown) {
    fields.code = StatusCode::kDeadlineExceeded;
    // A conflict promises that nothing was applied, but a later try may have been.
    const bool keeps_reason = !last.ok() && last.reason() != reason::kTxnConflict;
    fields.reason = keeps_reason ? last.reason() : "DEADLINE_EXCEEDED";
    fields.message = "no answer in time";
  } else if (last.reason() == ToString(Reason::kWrongShard)) {
    // None of the nodes asked could route the call to the shard's leader.
    fields.code = StatusCode::kUnavailable;
    fields.reason = reason::kNoLeader;
    fields.message = "found no leader of the shard before the deadline";
  } else {
    fields.code = last.code();
    fields.reason = last.reason();
    fields.retry_after = last.retry_after();
    fields.message = "gave up at the deadline";
  }
  if (!last.ok()) fields.message += "; the last attempt failed: " + last.message();
  fields.details.emplace_back("tries", std::to_string(call.tries));
  fields.details.emplace_back("endpoints", std::string(endpoints));
  return Status(std::move(fields));
}

Status ClosedStatus(const PendingCall& call) {
  Status::Fields fields;
  fields.code = StatusCode::kCancelled;
  fields.reason = reason::kClientClosed;
  fields.message = "the client was closed";
  fields.outcome = OutcomeOf(call);
  return Status(std::move(fields));
}

}  // namespace flotilla::client
