#include "tests/backup/scripted_commit.h"

#include <utility>

#include "base/check.h"

namespace flotilla::backup {

ScriptedCommit::ScriptedCommit(FakeCluster& cluster, kv::TxnBody body, kv::WriteIdentity identity)
    : cluster_(cluster), body_(std::move(body)), identity_(identity) {}

void ScriptedCommit::Step() {
  if (phase_ == Phase::kBegin) return Begin();
  if (phase_ == Phase::kPrepare) return awaited_.empty() ? Decide() : Prepare();
  if (!awaited_.empty()) return Finish();
  if (!is_done()) cluster_.Do(cluster_.OwnerOf(body_.Home()), forget_);
  phase_ = Phase::kDone;
}

void ScriptedCommit::StepUntilDecided() {
  while (!is_decided()) Step();
}

void ScriptedCommit::StepUntilDone() {
  while (!is_done()) Step();
}

void ScriptedCommit::Begin() {
  kv::CommandResult result = cluster_.Do(cluster_.OwnerOf(body_.Home()), kv::BeginTxn{body_},
                                         body_.shares ? kv::WriteIdentity() : identity_);
  FLOTILLA_CHECK(result.code == kv::ResultCode::kPrepared);
  record_.id = result.votes.front().id;
  forget_.ids = {record_.id};
  AwaitAllBut(*result.slot_range);
  tally_.Add(std::move(result));
  phase_ = Phase::kPrepare;
}

void ScriptedCommit::Prepare() {
  const sharding::SlotRange rest{.first = *awaited_.begin()};
  kv::CommandResult result =
      cluster_.Do(cluster_.OwnerOf(rest.first), kv::PrepareTxn{record_.id, rest, body_});
  FLOTILLA_CHECK(result.code == kv::ResultCode::kPrepared);
  Cover(*result.slot_range);
  tally_.Add(std::move(result));
}

void ScriptedCommit::Decide() {
  const auto [answer, prepares] = std::move(tally_).Decide();
  kv::DecideTxn decide{record_.id, kv::EncodeResult(answer), prepares};
  if (body_.shares) {
    decide.shared_answers = {
        {kv::EncodeSessionToken(identity_.session.value()), identity_.sequence, 0, decide.answer}};
  }
  const kv::CommandResult result = cluster_.Do(cluster_.OwnerOf(body_.Home()), decide);
  FLOTILLA_CHECK_EQ(result.votes.size(), 1U);
  record_.decision = result.votes.front().position;
  record_.prepares = prepares;
  AwaitAllBut(*result.slot_range);
  phase_ = Phase::kFinish;
}

void ScriptedCommit::Finish() {
  const sharding::Slot slot = *awaited_.begin();
  const kv::CommandResult result =
      cluster_.Do(cluster_.OwnerOf(slot),
                  kv::FinishTxn{record_.id, slot, record_.PrepareOf(slot), record_.decision});
  FLOTILLA_CHECK_EQ(result.votes.size(), 1U);
  forget_.finishes.push_back(result.votes.front().position);
  Cover(*result.slot_range);
}

void ScriptedCommit::AwaitAllBut(const sharding::SlotRange& slot_range) {
  body_.ListKeys([this](const kv::KeyUse& use) { awaited_.insert(sharding::SlotOf(use.key)); });
  Cover(slot_range);
}

void ScriptedCommit::Cover(const sharding::SlotRange& slot_range) {
  std::erase_if(awaited_, [&slot_range](sharding::Slot slot) { return slot_range.Contains(slot); });
}

}  // namespace flotilla::backup
