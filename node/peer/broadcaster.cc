#include "node/peer/broadcaster.h"

#include <algorithm>

#include "base/limit.h"

namespace flotilla::node {

namespace {

// Broadcasts share a connection with Raft's appends, and must not fill its queue.
FLOTILLA_LIMIT(size_t, kBroadcastWindowBytes, 4 << 20, 1);
FLOTILLA_LIMIT(Duration, kBetweenIdleHeartbeats, 500ms, 200ms);
FLOTILLA_LIMIT(Duration, kBetweenWaitingHeartbeats, 100ms, 20ms);
// Both ends of a broken link notice it and find a relay within this time.
FLOTILLA_LIMIT(Duration, kBroadcastAnswerTimeout, 4s, 1s);
// An unreachable peer that no relay has found after this time is taken for dead.
FLOTILLA_LIMIT(Duration, kRelaySearchTimeout, 500ms, 50ms);
FLOTILLA_LIMIT(Duration, kSenderSilenceMax, 5s, 2s);

}  // namespace

void Broadcaster::Send(std::string payload, Done done) {
  pending_.emplace(++last_, Pending{std::move(payload), std::move(done), now_});
  for (auto& [node, receiver] : receivers_) {
    receiver.is_skipped ? Skip(receiver) : SendPending(node, receiver);
  }
  // A second goodbye tells the peers that they have missed this message.
  has_stopped_ ? Stop() : FinishSettled();
}

void Broadcaster::SendPending(NodeId node, Receiver& receiver) {
  while (receiver.sent < last_ && receiver.bytes_in_flight < kBroadcastWindowBytes) {
    const std::string& payload = pending_.at(++receiver.sent).payload;
    receiver.bytes_in_flight += payload.size();
    transmit_(node, Broadcast{Broadcast::Kind::kMessage, process_, receiver.sent, receiver.settled,
                              payload});
  }
}

void Broadcaster::SendHeartbeat(NodeId node, Receiver& receiver, Broadcast::Kind kind) {
  receiver.heartbeat_at = now_;
  if (last_ > 0) transmit_(node, Broadcast{kind, process_, receiver.sent, receiver.settled});
}

void Broadcaster::Skip(Receiver& receiver) const {
  receiver.is_skipped = true;
  receiver.settled = receiver.sent = last_;
  receiver.bytes_in_flight = 0;
}

void Broadcaster::FinishSettled() {
  uint64_t settled = last_;
  for (const auto& [node, receiver] : receivers_) settled = std::min(settled, receiver.settled);
  while (!pending_.empty() && pending_.begin()->first <= settled) {
    Pending finished = std::move(pending_.extract(pending_.begin()).mapped());
    finished.done(std::move(finished.answers));
  }
}

void Broadcaster::Expect(NodeId node) {
  if (has_stopped_) return;
  receivers_.try_emplace(node,
                         Receiver{.settled = last_, .sent = last_, .unreachable_since = now_});
}

void Broadcaster::OnReachable(NodeId node) {
  if (has_stopped_) return;
  Receiver& receiver = receivers_.try_emplace(node, Receiver{last_, last_}).first->second;
  receiver.unreachable_since.reset();
  SendHeartbeat(node, receiver);
  for (const auto& [about, processes] : senders_) {
    for (const Sender& sender : processes) SendLastHeard(node, about, sender);
  }
}

void Broadcaster::OnUnreachable(NodeId node) {
  const auto found = receivers_.find(node);
  if (found != receivers_.end() && !found->second.unreachable_since.has_value())
    found->second.unreachable_since = now_;
}

void Broadcaster::OnAnswer(NodeId from, BroadcastAnswer answer) {
  const auto found = receivers_.find(from);
  if (found == receivers_.end() || answer.process != process_ || has_stopped_) return;
  Receiver& receiver = found->second;
  if (std::exchange(receiver.is_skipped, false)) return SendHeartbeat(from, receiver);
  if (answer.number <= receiver.settled || answer.number > receiver.sent) return;
  if (answer.is_to_heartbeat) {
    // The heartbeat has overtaken a message or its answer, which is therefore lost.
    receiver.sent = receiver.settled;
    receiver.bytes_in_flight = 0;
  } else if (answer.number == receiver.settled + 1) {
    Pending& pending = pending_.at(++receiver.settled);
    receiver.bytes_in_flight -= pending.payload.size();
    pending.answers.push_back(std::move(answer.payload));
  }
  SendPending(from, receiver);
  FinishSettled();
}

void Broadcaster::OnBroadcast(NodeId from, const Broadcast& broadcast) {
  if (broadcast.kind == Broadcast::Kind::kLastHeard) return OnLastHeard(broadcast);
  Sender& sender = SenderOf(from, broadcast.process);
  sender.announced = std::max(sender.announced, broadcast.number);
  if (broadcast.settled > sender.received) {
    sender.received = broadcast.settled;
    ReportMissed(from);
  }
  sender.answers.erase(sender.answers.begin(), sender.answers.upper_bound(broadcast.settled));
  if (broadcast.kind == Broadcast::Kind::kGoodbye) return EndSender(from, sender);
  sender.heard_at = now_;
  BroadcastAnswer answer{broadcast.kind == Broadcast::Kind::kHeartbeat, broadcast.process,
                         broadcast.number};
  if (!answer.is_to_heartbeat) {
    if (broadcast.number == sender.received + 1) {
      sender.received = broadcast.number;
      sender.answers[broadcast.number] =
          listener_ == nullptr ? "" : listener_->OnBroadcast(broadcast.payload);
    }
    const auto given = sender.answers.find(broadcast.number);
    if (given == sender.answers.end()) return;
    answer.payload = given->second;
  }
  transmit_(from, std::move(answer));
}

Broadcaster::Sender& Broadcaster::SenderOf(NodeId node, uint64_t process) {
  auto& [newest, earlier] = senders_[node];
  if (newest.process == process) return newest;
  if (earlier.process == process) return earlier;
  if (newest.heard_at.has_value()) OnSenderLost(node, newest);
  earlier = std::exchange(newest, {.process = process});
  return newest;
}

void Broadcaster::OnSenderLost(NodeId node, Sender& sender) {
  EndSender(node, sender);
  if (!reports_only_known_losses_ || sender.announced > sender.received) ReportMissed(node);
}

void Broadcaster::EndSender(NodeId node, Sender& sender) {
  sender.heard_at.reset();
  sender.answers.clear();
  for (const auto& [to, receiver] : receivers_) SendLastHeard(to, node, sender);
}

void Broadcaster::SendLastHeard(NodeId to, NodeId about, const Sender& sender) {
  if (!reports_only_known_losses_ || to == about || sender.heard_at.has_value() ||
      sender.announced == 0)
    return;
  transmit_(to, Broadcast{.kind = Broadcast::Kind::kLastHeard,
                          .process = sender.process,
                          .number = sender.announced,
                          .payload = ToString(about)});
}

// A process that this node has never heard may have ended before this node began.
void Broadcaster::OnLastHeard(const Broadcast& notice) {
  for (auto& [node, processes] : senders_) {
    for (Sender& sender : processes) {
      if (sender.process != notice.process || sender.announced >= notice.number ||
          ToString(node) != notice.payload)
        continue;
      sender.announced = notice.number;
      // While this node hears the sender, the messages may still come.
      if (!sender.heard_at.has_value()) ReportMissed(node);
    }
  }
}

void Broadcaster::ReportMissed(NodeId from) {
  if (listener_ != nullptr) listener_->OnBroadcastsMissed(from);
}

void Broadcaster::Tick(Duration interval) {
  now_ += interval;
  for (auto& [node, processes] : senders_) {
    for (Sender& sender : processes) {
      if (now_ - sender.heard_at.value_or(now_) > kSenderSilenceMax) OnSenderLost(node, sender);
    }
  }
  std::erase_if(receivers_, [this](const auto& each) {
    return now_ - each.second.unreachable_since.value_or(now_) > kRelaySearchTimeout;
  });
  for (auto& [node, receiver] : receivers_) {
    const bool waits = receiver.settled < last_;
    if (waits && now_ - pending_.at(receiver.settled + 1).since > kBroadcastAnswerTimeout)
      Skip(receiver);
    if (now_ - receiver.heartbeat_at >=
        (waits ? kBetweenWaitingHeartbeats : kBetweenIdleHeartbeats))
      SendHeartbeat(node, receiver);
  }
  FinishSettled();
}

void Broadcaster::Stop() {
  has_stopped_ = true;
  // The unused number tells the peers that they have missed something.
  if (HasUnsentMessages()) ++last_;
  for (auto& [node, receiver] : receivers_) {
    Skip(receiver);
    SendHeartbeat(node, receiver, Broadcast::Kind::kGoodbye);
  }
  FinishSettled();
}

}  // namespace flotilla::node
