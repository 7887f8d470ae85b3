#include "node/peer/outbox.h"

#include <algorithm>

#include "base/limit.h"

namespace flotilla::node {

namespace {

// Well below gRPC's message limit of 16 MiB, whatever the last item adds.
FLOTILLA_LIMIT(size_t, kMaxEnvelopeBytes, 4 << 20, 64);
// A sync of this much costs more than the fixed part that holding would save.
FLOTILLA_LIMIT(size_t, kMaxHeldBytes, 256 << 10, 1);

PeerChannel ChannelOf(const PeerItem& item) {
  if (const auto* message = std::get_if<raft::Message>(&item)) {
    const bool append = std::holds_alternative<raft::AppendRequest>(message->body) ||
                        std::holds_alternative<raft::AppendResponse>(message->body);
    return append ? PeerChannel::kAppend : PeerChannel::kUrgent;
  }
  if (const auto* report = std::get_if<HistoryReport>(&item)) {
    return report->precedes_append ? PeerChannel::kAppend : PeerChannel::kUrgent;
  }
  // Behind appends, a reading would be less exact.
  if (std::holds_alternative<ClockQuestion>(item) || std::holds_alternative<ClockAnswer>(item)) {
    return PeerChannel::kUrgent;
  }
  if (std::holds_alternative<DiskReport>(item) || std::holds_alternative<ProgressReport>(item) ||
      std::holds_alternative<LargeTxnNotice>(item)) {
    return PeerChannel::kUrgent;
  }
  const bool snapshot = std::holds_alternative<SnapshotOffer>(item) ||
                        std::holds_alternative<SnapshotData>(item) ||
                        std::holds_alternative<SnapshotAnswer>(item);
  return snapshot ? PeerChannel::kBulk : PeerChannel::kAppend;
}

}  // namespace

void Outbox::Add(const raft::Message& message) {
  const NodeId to = message.to.node;
  const auto* append = std::get_if<raft::AppendRequest>(&message.body);
  if (!message.may_wait || longest_hold_ == Duration::zero() || held_[to].is_released) {
    // An append must not overtake earlier ones, and a follower's read waits for their entries.
    if (append != nullptr || std::holds_alternative<raft::ReadIndexResponse>(message.body)) {
      Release(to);
    }
    return Add(to, message);
  }
  Held& held = held_[to];
  held.messages.push_back(message);
  if (append != nullptr) {
    for (const raft::Entry& entry : append->entries) held.bytes += entry.ByteSize();
  }
  if (held.bytes >= kMaxHeldBytes) return Release(to);
  if (timer_ == 0) timer_ = executor_.PostAt(clock_.Now() + longest_hold_, [this] { OnTimeout(); });
}

void Outbox::Release(NodeId to) {
  Held& held = held_[to];
  held.is_released = true;
  if (held.messages.empty()) return;
  for (const raft::Message& message : held.messages) Add(to, message);
  held.messages.clear();
  held.bytes = 0;
  if (std::ranges::all_of(held_, [](const auto& each) { return each.second.messages.empty(); })) {
    executor_.Cancel(std::exchange(timer_, 0));
  }
}

void Outbox::DropHeldReadRounds() {
  bool holds_any = false;
  for (auto& [to, held] : held_) {
    std::erase_if(held.messages, [](const raft::Message& message) {
      return std::holds_alternative<raft::Heartbeat>(message.body);
    });
    holds_any |= !held.messages.empty();
  }
  if (!holds_any) executor_.Cancel(std::exchange(timer_, 0));
}

void Outbox::OnTimeout() {
  timer_ = 0;
  for (const auto& [to, held] : held_) Release(to);
  Flush();
}

void Outbox::Add(NodeId to, const PeerItem& item) {
  const PeerChannel channel = ChannelOf(item);
  Leaving& leaving = leaving_[{to, channel}];
  if (leaving.envelope.empty()) begun_.emplace_back(to, channel);
  leaving.envelope.Add(item, clock_.Now());
  if (const auto* write = std::get_if<ForwardedWrite>(&item)) leaving.requests.push_back(write->id);
  if (const auto* read = std::get_if<ForwardedRead>(&item)) leaving.requests.push_back(read->id);
  // A full envelope must not overtake the urgent ones.
  if (leaving.envelope.bytes() >= kMaxEnvelopeBytes) SendBegun();
}

void Outbox::Send(NodeId to, PeerChannel channel, Leaving& leaving) {
  if (!transport_.Send(to, channel, leaving.envelope.Take(cluster_version_))) {
    unsent_.insert(unsent_.end(), leaving.requests.begin(), leaving.requests.end());
  }
  leaving.requests.clear();
}

void Outbox::Flush() {
  std::erase_if(held_, [](const auto& each) { return each.second.messages.empty(); });
  SendBegun();
}

void Outbox::SendBegun() {
  // A peer's urgent envelope leaves before its others.
  std::ranges::sort(begun_);
  for (const auto& [to, channel] : begun_) {
    Leaving& leaving = leaving_[{to, channel}];
    if (!leaving.envelope.empty()) Send(to, channel, leaving);
  }
  begun_.clear();
}

}  // namespace flotilla::node
