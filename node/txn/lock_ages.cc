#include "node/txn/lock_ages.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "node/txn/step_times.h"

namespace flotilla::node {

namespace {

constexpr Duration kStuckAfter = std::chrono::milliseconds(1200);
// A coordinator notices a deadline only at its next tick.
constexpr Duration kVotingMargin = std::chrono::milliseconds(200);
constexpr Duration kFirstInquiryAfter = std::chrono::seconds(2);
constexpr Duration kBetweenInquiries = std::chrono::seconds(1);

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
  if (context_.applied.history.ranges == 0 || part.is_recorded() || !context_.IsLeader()) return;
  if (context_.Now() < age.next_recording || !IsStuck(part.number) || !part.HasIntents()) return;
  age.next_recording = context_.Now() + kBetweenInquiries;
  // Unlike a proposal, this is refused if the cluster's version is too low.
  context_.SendStep(kv::RecordIntents{part.id, context_.applied.descriptor.arc.first},
                    age.next_recording, [](const WriteReply&) {});
}

void LockAges::AskHome(const kv::TxnId& id) {
  const auto on_reply = [this, id](const ReadReply& reply) {
    if (!reply.error.ok() || reply.result.count != 0 || !context_.IsLeader()) return;
    context_.metrics.txns_orphaned.Add();
    context_.ProposeStep(kv::FinishTxn{.id = id, .slot = context_.applied.descriptor.arc.first},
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
