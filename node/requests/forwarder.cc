#include "node/requests/forwarder.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>

#include "base/bytes.h"
#include "base/limit.h"
#include "kv/command.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// The peer's deadline is up to this much earlier than ours, so that its reply beats our timeout:
// the peer knows the outcome of a write.
FLOTILLA_LIMIT(Duration, kWayBack, 20ms, 1ms);
// Reads are safe to repeat, so an unanswered read is retried on another node after this timeout,
// which grows with each retry.
FLOTILLA_LIMIT(Duration, kReadPatience, 500ms, 100ms);
FLOTILLA_LIMIT(uint32_t, kPatienceDoublings, 6, 4);

// Removes what `matches` accepts and returns it, so that answers are given on a settled map.
template <typename Map, typename Matches>
auto Extract(Map& sent, Matches matches) {
  std::vector<typename Map::mapped_type> extracted;
  for (auto it = sent.begin(); it != sent.end();) {
    if (!matches(it->second)) {
      ++it;
      continue;
    }
    extracted.push_back(std::move(it->second));
    it = sent.erase(it);
  }
  return extracted;
}

template <typename Map, typename Reply>
void Complete(Map& sent, ForwardId id, Reply reply) {
  auto found = sent.extract(id);
  // Expired meanwhile.
  if (found.empty()) return;
  found.mapped().request.Answer(std::move(reply));
}

// Sends the request and keeps it, because a retry may go to another node.
template <typename Item, typename Request>
void Send(Outbox& outbox, NodeId to, ForwardId id, MonoTime now, Request& request) {
  const MonoTime deadline = request.context.deadline;
  request.context.deadline = AnswerBy(deadline, now, kWayBack);
  Item item{.id = id, .request = std::move(request)};
  outbox.Add(to, item);
  request = std::move(item.request);
  request.context.deadline = deadline;
}

}  // namespace

void Forwarder::Write(NodeId to, PendingWrite write) {
  const ForwardId id = next_id_++;
  const MonoTime deadline = write.request.context.deadline;
  const MonoTime now = clock_.Now();
  write.milestones = {.begun = now, .forwarded_to = to};
  Send<ForwardedWrite>(outbox_, to, id, now, write.request);
  writes_.emplace(id, Sent<PendingWrite>{to, deadline, std::move(write)});
  Arm(deadline);
}

void Forwarder::Read(NodeId to, PendingRead read) {
  const ForwardId id = next_id_++;
  const MonoTime now = clock_.Now();
  MonoTime patience = read.request.context.deadline;
  if (read.retry.queue != nullptr) {
    const uint32_t doublings = std::min(read.retry.tries, kPatienceDoublings);
    patience =
        std::min(patience, now + kv::WaitOf(read.request.read) + kReadPatience * (1U << doublings));
  }
  read.milestones = {.begun = now, .forwarded_to = to};
  Send<ForwardedRead>(outbox_, to, id, now, read.request);
  reads_.emplace(id, Sent<PendingRead>{to, patience, std::move(read)});
  Arm(patience);
}

void Forwarder::OnAnswer(WriteAnswer answer) {
  Complete(writes_, answer.id, std::move(answer.reply));
}

void Forwarder::OnAnswer(ReadAnswer answer) {
  Complete(reads_, answer.id, std::move(answer.reply));
}

void Forwarder::OnPeerLost(NodeId node) {
  const auto sent_there = [&](const auto& sent) { return sent.to == node; };
  for (auto& sent : Extract(writes_, sent_there)) {
    sent.request.Answer({.error = ForwardLost(node, Outcome::kUnknown), .result = {}});
  }
  for (auto& sent : Extract(reads_, sent_there)) {
    sent.request.Answer({.error = ForwardLost(node, Outcome::kNotApplied), .result = {}});
  }
}

void Forwarder::OnUnsent(const std::vector<ForwardId>& requests) {
  for (const ForwardId id : requests) {
    if (const auto sent = writes_.find(id); sent != writes_.end()) {
      const Error lost = ForwardLost(sent->second.to, Outcome::kNotApplied);
      Complete(writes_, id, WriteReply{.error = lost, .result = {}});
    } else if (const auto read = reads_.find(id); read != reads_.end()) {
      const Error lost = ForwardLost(read->second.to, Outcome::kNotApplied);
      Complete(reads_, id, ReadReply{.error = lost, .result = {}, .lag = {}});
    }
  }
}

void Forwarder::Arm(MonoTime when) {
  if (when >= armed_for_) return;
  executor_.Cancel(timer_);
  armed_for_ = when;
  timer_ = executor_.PostAt(when, [this] { OnTimer(); });
}

void Forwarder::OnTimer() {
  const MonoTime now = clock_.Now();
  armed_for_ = MonoTime::max();
  const auto is_late = [&](const auto& sent) { return sent.patience <= now; };
  for (auto& sent : Extract(writes_, is_late)) {
    sent.request.Answer({.error = DeadlineExceeded(Outcome::kUnknown), .result = {}});
  }
  for (auto& sent : Extract(reads_, is_late)) {
    const bool over = sent.request.request.context.deadline <= now;
    sent.request.Answer(
        {.error =
             over ? DeadlineExceeded(Outcome::kNotApplied,
                                     "the node that the request was forwarded to is unresponsive")
                  : ForwardLost(sent.to, Outcome::kNotApplied),
         .result = {}});
  }
  MonoTime next = MonoTime::max();
  for (const auto& [id, sent] : writes_) next = std::min(next, sent.patience);
  for (const auto& [id, sent] : reads_) next = std::min(next, sent.patience);
  if (next != MonoTime::max()) Arm(next);
}

void Forwarder::FailLockWaiters(Error error) {
  const auto waits = [](const Sent<PendingWrite>& sent) {
    const std::string_view bytes = View(sent.request.request.command);
    if (kv::HandlingOf(bytes).queue != kv::LeaderQueue::kLeaseLocks) return false;
    const absl::StatusOr<kv::Command> command = kv::DecodeCommand(bytes);
    return command.ok() && std::get<kv::Lock>(command->operation).wait_ms > 0;
  };
  error.outcome = Outcome::kUnknown;
  for (auto& sent : Extract(writes_, waits)) sent.request.Answer({.error = error, .result = {}});
}

void Forwarder::FailAll(const Error& error) {
  const auto all = [](const auto&) { return true; };
  Error unknown = error;
  unknown.outcome = Outcome::kUnknown;
  for (auto& sent : Extract(writes_, all)) sent.request.Answer({.error = unknown, .result = {}});
  for (auto& sent : Extract(reads_, all)) sent.request.Answer({.error = error, .result = {}});
}

}  // namespace flotilla::node
