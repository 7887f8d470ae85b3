#include "node/txn/transactions.h"

#include <utility>
#include <variant>

#include "node/api/errors.h"

namespace flotilla::node {

Transactions::Transactions(TxnContext context, Random random)
    : context_(std::move(context)), opener_(context_, random) {}

void Transactions::Take(PendingWrite write, absl::StatusOr<kv::Command> command) {
  const absl::Status valid =
      command.ok() ? kv::Validate(*command, context_.applied.limits) : command.status();
  if (!valid.ok()) return write.Answer({.error = InvalidRequest(valid), .result = {}});
  if (std::holds_alternative<kv::BeginTxn>(command->operation)) {
    shared_commits_.Run(std::move(write), *std::move(command));
  } else if (const auto* const prepare = std::get_if<kv::PrepareTxn>(&command->operation)) {
    ages_.OnPrepare(write.request.context.deadline);
    waiters_.AddPrepare(std::move(write), *prepare);
  } else {
    hold_keeper_.Take(std::move(write), std::get<kv::HoldRanges>(std::move(command->operation)));
  }
}

void Transactions::OpenSnapshot(PendingRead read) {
  const absl::Status valid = kv::Validate(read.request.read, context_.applied.limits);
  if (!valid.ok()) return read.Answer({.error = InvalidRequest(valid)});
  opener_.Add(std::move(read));
}

void Transactions::Turn(bool has_writes) {
  waiters_.Continue(finisher_.times().LockLimit(context_.Now()));
  if (has_writes) finisher_.ForgetFinished();
}

void Transactions::Tick() {
  const auto is_preparing = [this](const kv::TxnId& id) { return coordinator_.IsPreparing(id); };
  ages_.Tick(is_preparing);
  if (!context_.IsLeader()) return;
  waiters_.OnLocksChanged();
  shared_commits_.Tick();
  finisher_.Tick(is_preparing);
  hold_keeper_.Check();
  opener_.Tick();
}

void Transactions::OnApplied() {
  waiters_.OnLocksChanged();
  if (context_.applied.txns.hold != nullptr && context_.IsLeader()) hold_keeper_.Check();
}

void Transactions::Fail(const Error& error) {
  shared_commits_.Fail(error);
  coordinator_.Fail(error);
  finisher_.Clear();
  waiters_.Fail(error);
  hold_keeper_.Fail(error);
  opener_.Fail(error);
}

}  // namespace flotilla::node
