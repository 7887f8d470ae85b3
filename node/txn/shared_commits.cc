#include "node/txn/shared_commits.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "base/coding.h"
#include "base/limit.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"
#include "node/requests/permission_check.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(size_t, kMaxCallersPerCommit, 256, 2);
FLOTILLA_LIMIT(size_t, kMaxSharedBytes, 256 << 10, 4 << 10);
// After this long, calls move on to the queue for locks, which keeps their deadlines.
FLOTILLA_LIMIT(Duration, kLongestWaitToShare, 250ms, 20ms);
// A commit may end this long before the latest deadline of its callers. Those with nearly the same
// deadline then learn why it failed, and whether it may have been applied.
FLOTILLA_LIMIT(Duration, kMaxDeadlineGap, 250ms, 20ms);

}  // namespace

void SharedCommits::Run(PendingWrite write, kv::Command command) {
  Call call{std::move(write), std::get<kv::BeginTxn>(std::move(command.operation)).body,
            command.identity, std::move(command.user), context_.Now()};
  if (std::string name = QueueNameOf(call); !name.empty()) {
    const auto [place, is_new] = queues_.try_emplace(name, Queue{.began = call.arrived});
    if (Queue& queue = place->second; !is_new) {
      queue.waiting.push_back(std::move(call));
      if (queue.waiting.size() == queue.expected) StartNext(std::move(name));
      return;
    }
    ContinueAfter(call.write, std::move(name));
  }
  RunAlone(std::move(call));
}

std::string SharedCommits::QueueNameOf(const Call& call) const {
  const kv::TxnBody& body = call.body;
  const WriteRequest& request = call.write.request;
  // A shard could not prepare the next caller's part without knowing whether a condition has held
  // in another. Scripts share their commits where they run.
  const bool is_plain = body.conditions.empty() && body.ranges.empty() &&
                        body.reserved_keys.empty() && !body.reservation && !body.shares &&
                        body.call.unix_ms == 0;
  const bool has_time = request.context.deadline > call.arrived + 2 * kLongestWaitToShare;
  if (!is_plain || !has_time || View(request.command).size() > kMaxSharedBytes / 4 ||
      context_.cluster_version < kv::kVersionWithSharedCommits)
    return {};
  // The transaction then lies within this shard, or has its home in another and will be refused.
  if (context_.applied.descriptor.slot_range.Contains(body.Slots().back().last)) return {};

  std::vector<std::string_view> keys;
  body.ListKeys([&keys](const kv::KeyUse& use) { keys.emplace_back(use.key); });
  std::ranges::sort(keys);
  keys.erase(std::ranges::unique(keys).begin(), keys.end());
  std::string name;
  FieldWriter{name}.Flags(body.operations.empty(), body.call.is_transaction,
                          body.call.requires_all_replies, body.call.resp3);
  PutString(name, request.context.principal);
  PutVarint(name, kv::KeyspaceOf(View(request.command)));
  for (const std::string_view key : keys) PutString(name, key);
  return name;
}

void SharedCommits::ContinueAfter(PendingWrite& write, std::string queue) {
  // A refused request may go back to the router with its callback, so that callback is no place
  // for this.
  PendingWrite outer = std::move(write);
  write = PendingWrite{outer.request};
  write.done = lifetime_.Guard([this, outer = std::move(outer), queue = std::move(queue),
                                failures = failures_](WriteReply reply) mutable {
    outer.milestones = reply.milestones;
    outer.Answer(std::move(reply));
    if (failures == failures_ && !queue.empty()) AwaitCallers(std::move(queue));
  });
}

// Otherwise callers that come right back would form two groups, which take turns.
void SharedCommits::AwaitCallers(std::string name) {
  FLOTILLA_LIMIT(Duration, kLongestLinger, 2ms, 100us);
  Queue& queue = queues_.at(name);
  if (queue.callers == 1) return StartNext(std::move(name));
  queue.expected = queue.waiting.size() + queue.callers;
  const MonoTime now = context_.Now();
  queue.timer =
      context_.env.executor.PostAt(now + std::min((now - queue.began) / 2, kLongestLinger),
                                   lifetime_.Guard([this, name] { StartNext(name); }));
}

void SharedCommits::StartNext(std::string name) {
  Queue& queue = queues_.at(name);
  context_.env.executor.Cancel(std::exchange(queue.timer, 0));
  std::vector<Call> calls = TakeGroup(queue.waiting);
  if (calls.empty()) {
    queues_.erase(name);
    return;
  }
  queue.callers = calls.size();
  queue.began = context_.Now();
  queue.expected = 0;
  Start(std::move(calls), std::move(name));
}

void SharedCommits::Start(std::vector<Call> calls, std::string queue) {
  if (calls.size() > 1) return RunTogether(std::move(calls), std::move(queue));
  ContinueAfter(calls.front().write, std::move(queue));
  RunAlone(std::move(calls.front()));
}

std::vector<SharedCommits::Call> SharedCommits::TakeGroup(std::list<Call>& waiting) const {
  const kv::Limits& limits = context_.applied.limits;
  std::vector<Call> calls;
  size_t bytes = 0;
  size_t operations = 0;
  for (; !waiting.empty() && calls.size() < kMaxCallersPerCommit; waiting.pop_front()) {
    bytes += View(waiting.front().write.request.command).size();
    operations += waiting.front().body.size();
    const bool fits = bytes <= std::min(kMaxSharedBytes, limits.max_command_bytes) &&
                      operations <= kv::TxnLimits(limits, /*may_be_large=*/false).keys;
    if (!fits && !calls.empty()) break;
    calls.push_back(std::move(waiting.front()));
  }
  return calls;
}

void SharedCommits::RunAlone(Call call) {
  coordinator_.Run(std::move(call.write), std::move(call.body), call.identity.session.has_value());
}

void SharedCommits::RunTogether(std::vector<Call> calls, std::string queue) {
  PendingWrite write{calls.front().write.request};
  kv::TxnBody body = calls.front().body.Slice(0, 0);
  body.shares.emplace();
  std::vector<kv::WriteIdentity> callers;
  MonoTime& deadline = write.request.context.deadline;
  for (const Call& call : calls) {
    std::ranges::copy(call.body.operations, std::back_inserter(body.operations));
    std::ranges::copy(call.body.call.commands, std::back_inserter(body.call.commands));
    body.shares->push_back(static_cast<uint32_t>(call.body.size()));
    callers.push_back(call.identity);
    deadline = std::max(deadline, call.write.request.context.deadline);
  }
  write.request.command =
      MakeBytes(kv::EncodeCommand({.keyspace = kv::KeyspaceOf(View(write.request.command)),
                                   .operation = kv::BeginTxn{body},
                                   .user = calls.front().user}));
  // A caller with a much earlier deadline times out alone, and the commit goes on for the others.
  const auto group = std::make_shared<std::vector<Call>>(std::move(calls));
  const MonoTime earliest_end = deadline - kMaxDeadlineGap;
  std::vector<TimerId> timers;
  for (size_t i = 0; i < group->size(); ++i) {
    const MonoTime own = (*group)[i].write.request.context.deadline;
    if (own >= earliest_end) {
      deadline = std::min(deadline, own);
      continue;
    }
    timers.push_back(context_.env.executor.PostAt(own, [weak = std::weak_ptr(group), i] {
      if (const auto waiting = weak.lock())
        waiting->at(i).write.Answer({.error = DeadlineExceeded(Outcome::kUnknown)});
    }));
  }
  write.done = [this, group, timers = std::move(timers), failures = failures_](WriteReply reply) {
    for (const TimerId timer : timers) context_.env.executor.Cancel(timer);
    OnSharedReply(std::move(*group), std::move(reply), /*may_retry=*/failures == failures_);
  };
  ContinueAfter(write, std::move(queue));
  coordinator_.Run(std::move(write), std::move(body), /*has_session=*/false, std::move(callers));
}

void SharedCommits::OnSharedReply(std::vector<Call> calls, WriteReply reply, bool may_retry) {
  std::vector<uint32_t> shares;
  for (const Call& call : calls) shares.push_back(static_cast<uint32_t>(call.body.size()));
  std::vector<kv::CommandResult> answers;
  if (reply.error.ok()) answers = DivideAnswer(std::move(reply.result), shares);
  const bool had_no_effect =
      reply.error.ok() ? answers.empty() : reply.error.outcome == Outcome::kNotApplied;
  for (size_t i = 0; i < calls.size(); ++i) {
    PendingWrite& write = calls[i].write;
    if (write.answered()) continue;
    write.milestones = reply.milestones;
    if (!answers.empty()) {
      write.Answer({.result = std::move(answers[i])});
    } else if (!had_no_effect) {
      write.Answer({.error = reply.error});
    } else if (!may_retry) {
      write.Answer({.error = LeadershipLost(Outcome::kNotApplied)});
    } else if (const auto denial = RefuseUnauthorized(context_.env.authorizer, write.request)) {
      write.Answer({.error = *denial});
    } else {
      RunAlone(std::move(calls[i]));
    }
  }
}

void SharedCommits::Tick() {
  std::vector<std::vector<Call>> late;
  for (auto& [name, queue] : queues_) {
    std::list<Call>& waiting = queue.waiting;
    while (!waiting.empty() && waiting.front().arrived + kLongestWaitToShare < context_.Now())
      late.push_back(TakeGroup(waiting));
  }
  for (std::vector<Call>& calls : late) Start(std::move(calls), /*queue=*/{});
}

void SharedCommits::Fail(const Error& error) {
  ++failures_;
  for (auto& [name, queue] : std::exchange(queues_, {})) {
    context_.env.executor.Cancel(queue.timer);
    for (Call& call : queue.waiting) call.write.Answer({.error = error});
  }
}

}  // namespace flotilla::node
