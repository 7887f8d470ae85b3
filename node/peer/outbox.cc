#include "node/peer/outbox.h"

namespace flotilla::node {

namespace {

// Well below gRPC's message limit of 16 MiB, whatever the last item adds.
constexpr size_t kMaxEnvelopeBytes = 4 << 20;

PeerChannel ChannelOf(const PeerItem& item) {
  if (const auto* message = std::get_if<raft::Message>(&item)) {
    const bool append = std::holds_alternative<raft::AppendRequest>(message->body) ||
                        std::holds_alternative<raft::AppendResponse>(message->body);
    return append ? PeerChannel::kAppend : PeerChannel::kUrgent;
  }
  // Behind appends, a reading would be less exact.
  if (std::holds_alternative<ClockQuestion>(item) || std::holds_alternative<ClockAnswer>(item)) {
    return PeerChannel::kUrgent;
  }
  const bool snapshot = std::holds_alternative<SnapshotOffer>(item) ||
                        std::holds_alternative<SnapshotData>(item) ||
                        std::holds_alternative<SnapshotAnswer>(item);
  return snapshot ? PeerChannel::kBulk : PeerChannel::kAppend;
}

}  // namespace

void Outbox::Add(NodeId to, const PeerItem& item) {
  const PeerChannel channel = ChannelOf(item);
  Leaving& leaving = leaving_[{to, channel}];
  leaving.envelope.Add(item, clock_.Now());
  if (const auto* write = std::get_if<ForwardedWrite>(&item)) leaving.requests.push_back(write->id);
  if (const auto* read = std::get_if<ForwardedRead>(&item)) leaving.requests.push_back(read->id);
  if (leaving.envelope.bytes() >= kMaxEnvelopeBytes) Send(to, channel, leaving);
}

void Outbox::Send(NodeId to, PeerChannel channel, Leaving& leaving) {
  if (!transport_.Send(to, channel, leaving.envelope.Take(cluster_version_))) {
    unsent_.insert(unsent_.end(), leaving.requests.begin(), leaving.requests.end());
  }
  leaving.requests.clear();
}

void Outbox::Flush() {
  for (auto& [key, leaving] : leaving_) {
    if (!leaving.envelope.empty()) Send(key.first, key.second, leaving);
  }
}

}  // namespace flotilla::node
