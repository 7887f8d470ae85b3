#include "tests/simulation/scenarios/traffic.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/check.h"
#include "kv/metadata/metadata.h"
#include "node/api/peer_transport.h"
#include "tests/simulation/machine/sim_transport.h"

namespace flotilla::simulation {

namespace {

// Any moment will do: what is taken apart and put together again keeps the time that is left.
constexpr MonoTime kThen{};

struct BodyKind {
  MessageKind operator()(const raft::VoteRequest&) { return MessageKind::kVoteRequest; }
  MessageKind operator()(const raft::VoteResponse&) { return MessageKind::kVoteResponse; }
  MessageKind operator()(const raft::AppendRequest&) { return MessageKind::kAppend; }
  MessageKind operator()(const raft::AppendResponse&) { return MessageKind::kAppendResponse; }
  MessageKind operator()(const raft::Heartbeat&) { return MessageKind::kHeartbeat; }
  MessageKind operator()(const raft::HeartbeatResponse&) { return MessageKind::kHeartbeatResponse; }
  MessageKind operator()(const raft::TimeoutNow&) { return MessageKind::kTimeoutNow; }
  MessageKind operator()(const raft::ReadIndexRequest&) { return MessageKind::kReadIndexRequest; }
  MessageKind operator()(const raft::ReadIndexResponse&) { return MessageKind::kReadIndexResponse; }
};

struct ItemKind {
  MessageKind operator()(const raft::Message& m) { return std::visit(BodyKind(), m.body); }
  MessageKind operator()(const node::ForwardedWrite&) { return MessageKind::kForwardedWrite; }
  MessageKind operator()(const node::ForwardedRead&) { return MessageKind::kForwardedRead; }
  MessageKind operator()(const node::WriteAnswer&) { return MessageKind::kWriteAnswer; }
  MessageKind operator()(const node::ReadAnswer&) { return MessageKind::kReadAnswer; }
  MessageKind operator()(const node::SnapshotOffer&) { return MessageKind::kSnapshotOffer; }
  MessageKind operator()(const node::SnapshotData&) { return MessageKind::kSnapshotData; }
  MessageKind operator()(const node::SnapshotAnswer&) { return MessageKind::kSnapshotAnswer; }
  MessageKind operator()(const node::RepairRequest&) { return MessageKind::kRepairRequest; }
  MessageKind operator()(const node::CopyRequest&) { return MessageKind::kRepairRequest; }
  MessageKind operator()(const node::EntryRequest&) { return MessageKind::kRepairRequest; }
  MessageKind operator()(const node::EntryAnswer&) { return MessageKind::kRepairRequest; }
  MessageKind operator()(const node::MembershipQuestion&) {
    return MessageKind::kMembershipQuestion;
  }
  MessageKind operator()(const node::MembershipAnswer&) { return MessageKind::kMembershipAnswer; }
  MessageKind operator()(const node::SplitPreparationRequest&) {
    return MessageKind::kSplitPreparationRequest;
  }
  MessageKind operator()(const node::SplitPreparationAnswer&) {
    return MessageKind::kSplitPreparationAnswer;
  }
  MessageKind operator()(const node::MetadataReport&) { return MessageKind::kMetadataReport; }
  MessageKind operator()(const node::MetadataUpdate&) { return MessageKind::kMetadataUpdate; }
  MessageKind operator()(const node::ShardOrder&) { return MessageKind::kShardOrder; }
  MessageKind operator()(const node::DigestReport&) { return MessageKind::kDigestReport; }
  MessageKind operator()(const node::ScrubVerdict&) { return MessageKind::kScrubVerdict; }
  MessageKind operator()(const node::ProgressReport&) { return MessageKind::kProgressReport; }
  MessageKind operator()(const node::HistoryReport&) { return MessageKind::kHistoryReport; }
  MessageKind operator()(const node::WriteLimit&) { return MessageKind::kWriteLimit; }
  MessageKind operator()(const node::LinkCheck&) { return MessageKind::kLinkCheck; }
  MessageKind operator()(const node::LargeTxnNotice&) { return MessageKind::kLargeTxnNotice; }
  MessageKind operator()(const node::Broadcast&) { return MessageKind::kBroadcast; }
  MessageKind operator()(const node::BroadcastAnswer&) { return MessageKind::kBroadcastAnswer; }
  MessageKind operator()(const node::DiskReport&) { return MessageKind::kDiskReport; }
  MessageKind operator()(const node::ClockQuestion&) { return MessageKind::kClockQuestion; }
  MessageKind operator()(const node::ClockAnswer&) { return MessageKind::kClockAnswer; }
};

// The metadata shard's group has traffic of its own, which is not what scenarios are about.
bool IsOfMetadata(const node::PeerItem& item) {
  const auto* message = std::get_if<raft::Message>(&item);
  return message != nullptr && message->group == kv::kMetadataShard;
}

bool IsIn(const std::vector<MessageKind>& kinds, const node::PeerItem& item) {
  return std::find(kinds.begin(), kinds.end(), KindOf(item)) != kinds.end();
}

}  // namespace

MessageKind KindOf(const node::PeerItem& item) { return std::visit(ItemKind(), item); }

Traffic::Traffic(SimNetwork& network) : network_(network), sends_(network.size()) {
  network_.SetFilter([this](NodeIndex from, NodeIndex to, Channel channel, std::string& bytes) {
    return Pass(from, to, channel, bytes);
  });
}

Traffic::~Traffic() { network_.SetFilter(nullptr); }

void Traffic::Lose(std::initializer_list<MessageKind> kinds) {
  Lose([kinds = std::vector(kinds)](NodeIndex, NodeIndex, const node::PeerItem& item) {
    return IsIn(kinds, item);
  });
}

void Traffic::LoseFrom(NodeIndex from, std::initializer_list<MessageKind> kinds) {
  Lose([from, kinds = std::vector(kinds)](NodeIndex sender, NodeIndex, const node::PeerItem& item) {
    return sender == from && IsIn(kinds, item);
  });
}

void Traffic::LoseTo(NodeIndex to, std::initializer_list<MessageKind> kinds) {
  Lose([to, kinds = std::vector(kinds)](NodeIndex, NodeIndex receiver, const node::PeerItem& item) {
    return receiver == to && IsIn(kinds, item);
  });
}

uint64_t Traffic::count(MessageKind kind) const {
  const auto it = counts_.find(kind);
  return it == counts_.end() ? 0 : it->second;
}

uint64_t Traffic::items() const {
  uint64_t sum = 0;
  for (const auto& [kind, count] : counts_) sum += count;
  return sum;
}

void Traffic::Forget() {
  counts_.clear();
  append_bytes_ = snapshot_bytes_ = 0;
}

bool Traffic::Pass(NodeIndex from, NodeIndex to, Channel channel, std::string& bytes) {
  ++sends_[from];
  // Above the node's own channels is what a connection is made of.
  return channel >= node::kPeerChannelCount || PassItems(from, to, bytes);
}

bool Traffic::PassItems(NodeIndex from, NodeIndex to, std::string& bytes) {
  const std::string_view envelope = SimTransport::PayloadOf(bytes);
  const auto relayed = node::RelayHeaderOf(envelope);
  if (relayed.has_value()) {
    // The rules apply between the two ends, on the first hop. Node ids begin at 1.
    if (relayed->from.value() != from + 1U) return true;
    to = static_cast<NodeIndex>(relayed->to.value() - 1);
  }
  node::EnvelopeWriter rest;
  bool lost = false;
  const absl::Status read = node::ReadEnvelope(envelope, kThen, [&](const node::PeerItem& item) {
    Count(item);
    if (IsLost(from, to, item)) {
      lost = true;
    } else if (!loses_.empty()) {
      rest.Add(item, kThen);
    }
  });
  FLOTILLA_CHECK(read.ok());
  if (!lost) return true;
  if (rest.empty()) return false;
  std::string kept = rest.Take();
  if (relayed.has_value()) node::AddRelayHeader(*relayed, kept);
  bytes.resize(bytes.size() - envelope.size());
  bytes += kept;
  return true;
}

bool Traffic::IsLost(NodeIndex from, NodeIndex to, const node::PeerItem& item) const {
  return std::any_of(loses_.begin(), loses_.end(),
                     [&](const Loses& loses) { return loses(from, to, item); });
}

void Traffic::Count(const node::PeerItem& item) {
  if (!IsOfMetadata(item)) ++counts_[KindOf(item)];
  if (const auto* data = std::get_if<node::SnapshotData>(&item)) {
    snapshot_bytes_ += data->data.size();
  }
  const auto* message = std::get_if<raft::Message>(&item);
  if (message == nullptr) return;
  const auto* append = std::get_if<raft::AppendRequest>(&message->body);
  if (append == nullptr) return;
  for (const raft::Entry& entry : append->entries) append_bytes_ += View(entry.payload).size();
}

}  // namespace flotilla::simulation
