#include "node/txn/lock_ages.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "kv/typed_results.h"
#include "node/txn/step_times.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kStuckAfter, 1200ms, 300ms);
// A coordinator notices a deadline only at its next tick.
FLOTILLA_LIMIT(Duration, kVotingMargin, 200ms, 10ms);
FLOTILLA_LIMIT(Duration, kFirstInquiryAfter, 2s, 50ms);
FLOTILLA_LIMIT(Duration, kBetweenInquiries, 1s, 300ms);

}  // namespace

void LockAges::Tick(absl::FunctionRef<bool(const kv::TxnId&)> is_preparing) {
  const Term term = context_.applied.term;
  const bool leads = context_.IsLeader() && context_.leader_term() == term;
  const bool knows_deadlines = std::exchange(led_term_, leads ? term : Term()) == term;
  const kv::TxnState& txns = context_.applied.txns;
  if (txns.empty()) return ages_.clear();
  const MonoTime now = context_.Now();
  const std::map<uint64_t, Age> known = std::exchange(ages_, {});
  const MonoTime voting_end = knows_deadlines ? latest_deadline_ : now + kLongestVoting;
  const Age fresh{now, now + kFirstInquiryAfter, voting_end + kVotingMargin};
  const auto keep = [&](uint64_t number) -> Age& {
    const auto age = known.find(number);
    return ages_[number] = age != known.end() ? age->second : fresh;
  };
  for (const auto& record : txns.records) keep(record->id.number);
  for (const auto& part : txns.parts) {
    Age& age = keep(part->number);
    if (!is_preparing(part->id)) RecordIfStuck(*part, age);
    if (now < age.next_inquiry || !context_.IsLeader()) continue;
    age.next_inquiry = now + kBetweenInquiries;
    AskHome(part->id);
  }
}

// Its time for voting is over. So if it commits, it has all its locks by now, and it precedes every
// later write.
void LockAges::RecordIfStuck(const kv::TxnPart& part, Age& age) {
  if (context_.applied.history.ranges == 0 || !part.MayBeRecorded() || !context_.IsLeader()) return;
  if (context_.Now() < age.next_recording || !IsStuck(part.number) || !part.HasIntents()) return;
  age.next_recording = context_.Now() + kBetweenInquiries;
  // Unlike a proposal, this is refused if the cluster's version is too low.
  context_.SendStep(kv::RecordIntents{part.id, context_.applied.descriptor.slot_range.first},
                    age.next_recording, [](const WriteReply&) {});
}

void LockAges::AskHome(const kv::TxnId& id) {
  const auto on_reply = [this, id](const ReadReply& reply) {
    const bool is_aborted = reply.error.ok() && !kv::GetTxnResult::From(reply.result).has_record;
    if (!is_aborted || !context_.IsLeader()) return;
    context_.metrics.txns_orphaned.Add();
    context_.ProposeStep(
        kv::FinishTxn{.id = id, .slot = context_.applied.descriptor.slot_range.first},
        context_.Now() + kBetweenInquiries, [](const WriteReply&) {});
  };
  context_.SendRead(kv::GetTxn{id}, context_.Now() + kBetweenInquiries, lifetime_.Guard(on_reply));
}

bool LockAges::IsStuck(kv::LockHolder holder, Duration allowed) const {
  const auto age = ages_.find(holder);
  return age != ages_.end() && context_.Now() - age->second.since > std::max(kStuckAfter, allowed);
}

Duration LockAges::Oldest() const {
  return ages_.empty() ? Duration::zero() : context_.Now() - ages_.begin()->second.since;
}

}  // namespace flotilla::node
