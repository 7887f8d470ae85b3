#include "node/peer/envelope.h"

#include <utility>

#include "base/coding.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/peer/request_codec.h"
#include "raft/message_codec.h"

namespace flotilla::node {

namespace {

constexpr uint8_t kEnvelopeKind = 0x45;   // 'E'
constexpr size_t kEnvelopeHeadBytes = 3;  // kind, version and flags
// It stands in the place of the first item's kind, so no ItemKind may have this number.
constexpr char kRelayHeaderKind = 35;

enum class ItemKind : uint8_t {
  kRaft = 1,
  kHeartbeats = 2,
  kHeartbeatReplies = 3,
  kForwardedWrite = 4,
  kForwardedRead = 5,
  kWriteAnswer = 6,
  kReadAnswer = 7,
  kSnapshotOffer = 8,
  kSnapshotData = 9,
  kSnapshotAnswer = 10,
  kRepairRequest = 11,
  kMembershipQuestion = 12,
  kMembershipAnswer = 13,
  kMembershipAnswerOfChild = 14,
  kSplitPreparationRequest = 15,
  kSplitPreparationAnswer = 16,
  kDirectoryReport = 17,
  kDirectoryUpdate = 18,
  kShardOrder = 19,
  kDirectoryReportWithLoad = 20,
  kSplitPreparationRequestOfChild = 21,
  kDirectoryReportOfLowDisk = 22,  // with load
  kDigestReport = 23,
  kScrubVerdict = 24,
  kClockQuestion = 25,
  kClockAnswer = 26,
  kSnapshotOfferWithAncestors = 30,
  kDigestReportWithAncestors = 31,
  kScrubVerdictOfPass = 32,
  kDirectoryReportWithAlarms = 33,  // with load, and the digest of the nodes
  kDirectoryUpdateWithSettings = 34,
  kDiskReport = 38,
  kDirectoryReportOfBadDisk = 39,  // with alarms
};

ItemKind KindOf(const DirectoryReport& report) {
  if (report.disk != DiskCondition::kOk) return ItemKind::kDirectoryReportOfBadDisk;
  if (HasAlarmsOrDigest(report)) return ItemKind::kDirectoryReportWithAlarms;
  if (report.disk_low) return ItemKind::kDirectoryReportOfLowDisk;
  return HasLoadSamples(report) ? ItemKind::kDirectoryReportWithLoad : ItemKind::kDirectoryReport;
}

void PutKind(std::string& out, ItemKind kind) { PutFixed8(out, static_cast<uint8_t>(kind)); }

void PutMember(std::string& out, const raft::Member& member) {
  PutVarint(out, member.node.value());
  PutVarint(out, member.replica.value());
}

raft::Member TakeMember(Decoder& in) {
  raft::Member member;
  member.node = NodeId(in.Varint());
  member.replica = ReplicaId(in.Varint());
  return member;
}

void PutClockQuestion(std::string& out, const ClockQuestion& question) {
  PutFixed64(out, question.process);
  PutSignedVarint(out, question.asked.time_since_epoch().count());
}

ClockQuestion TakeClockQuestion(Decoder& in) {
  return {.process = in.Fixed64(), .asked = MonoTime(Duration(in.SignedVarint()))};
}

// The part that heartbeats and their replies share.
void PutEvidence(std::string& out, uint64_t& last_group, const raft::Message& message) {
  const uint64_t group = message.group.value();
  PutSignedVarint(out, static_cast<int64_t>(group - last_group));
  last_group = group;
  PutMember(out, message.from);
  PutMember(out, message.to);
  PutVarint(out, message.term.value());
}

raft::Message TakeEvidence(Decoder& in, uint64_t& last_group) {
  raft::Message message;
  last_group += static_cast<uint64_t>(in.SignedVarint());
  message.group = ShardId(last_group);
  message.from = TakeMember(in);
  message.to = TakeMember(in);
  message.term = Term(in.Varint());
  return message;
}

// Encodes the items that are written one by one (heartbeats and their replies are packed).
class ItemEncoder {
 public:
  ItemEncoder(std::string& out, MonoTime now) : out_(out), now_(now) {}

  void operator()(const raft::Message& message) {
    PutKind(out_, ItemKind::kRaft);
    raft::EncodeMessage(message, out_);
  }
  void operator()(const ForwardedWrite& item) {
    PutKind(out_, ItemKind::kForwardedWrite);
    PutVarint(out_, item.id);
    EncodeWriteRequest(item.request, now_, out_);
  }
  void operator()(const ForwardedRead& item) {
    PutKind(out_, ItemKind::kForwardedRead);
    PutVarint(out_, item.id);
    EncodeReadRequest(item.request, now_, out_);
  }
  void operator()(const WriteAnswer& item) {
    PutKind(out_, ItemKind::kWriteAnswer);
    PutVarint(out_, item.id);
    EncodeWriteReply(item.reply, out_);
  }
  void operator()(const ReadAnswer& item) {
    PutKind(out_, ItemKind::kReadAnswer);
    PutVarint(out_, item.id);
    EncodeReadReply(item.reply, out_);
  }
  void operator()(const SnapshotOffer& item) {
    PutKind(out_, item.ancestors.has_value() ? ItemKind::kSnapshotOfferWithAncestors
                                             : ItemKind::kSnapshotOffer);
    PutVarint(out_, item.transfer);
    PutVarint(out_, item.group.value());
    PutMember(out_, item.from);
    PutMember(out_, item.to);
    PutVarint(out_, item.term.value());
    PutString(out_, item.manifest);
    if (item.ancestors.has_value()) PutAncestors(out_, *item.ancestors);
  }
  void operator()(const SnapshotData& item) {
    PutKind(out_, ItemKind::kSnapshotData);
    PutVarint(out_, item.transfer);
    PutVarint(out_, item.group.value());
    PutVarint(out_, item.offset);
    PutFixed32(out_, item.crc32c);
    PutString(out_, item.data);
  }
  void operator()(const SnapshotAnswer& item) {
    PutKind(out_, ItemKind::kSnapshotAnswer);
    PutVarint(out_, item.transfer);
    PutVarint(out_, item.group.value());
    PutFixed8(out_, static_cast<uint8_t>(item.kind));
    PutVarint(out_, item.next_offset);
  }
  void operator()(const RepairRequest& item) {
    PutKind(out_, ItemKind::kRepairRequest);
    PutVarint(out_, item.group.value());
    PutMember(out_, item.failed);
  }
  void operator()(const MembershipQuestion& item) {
    PutKind(out_, ItemKind::kMembershipQuestion);
    PutVarint(out_, item.group.value());
    PutMember(out_, item.member);
  }
  void operator()(const MembershipAnswer& item) {
    PutKind(out_, item.origin.has_value() ? ItemKind::kMembershipAnswerOfChild
                                          : ItemKind::kMembershipAnswer);
    PutVarint(out_, item.group.value());
    PutMember(out_, item.member);
    PutFixed64(out_, item.incarnation.value());
    if (!item.origin.has_value()) return;
    PutVarint(out_, item.origin->parent.value());
    PutVarint(out_, item.origin->split.value());
  }
  void operator()(const SplitPreparationRequest& item) {
    const bool of_child = !item.child.is_none();
    PutKind(out_, of_child ? ItemKind::kSplitPreparationRequestOfChild
                           : ItemKind::kSplitPreparationRequest);
    PutVarint(out_, item.group.value());
    PutMember(out_, item.from);
    PutVarint(out_, item.flush_upto.value());
    if (!of_child) return;
    PutVarint(out_, item.child.value());
    PutVarint(out_, item.shard_version);
  }
  void operator()(const SplitPreparationAnswer& item) {
    PutKind(out_, ItemKind::kSplitPreparationAnswer);
    PutVarint(out_, item.group.value());
    PutMember(out_, item.from);
    PutVarint(out_, item.durable.value());
  }
  void operator()(const DigestReport& item) {
    PutKind(out_, item.ancestors.has_value() ? ItemKind::kDigestReportWithAncestors
                                             : ItemKind::kDigestReport);
    PutDigestReport(out_, item);
    if (item.ancestors.has_value()) PutAncestors(out_, *item.ancestors);
  }
  void operator()(const ScrubVerdict& item) {
    const bool of_pass = !item.pass_began.is_none();
    PutKind(out_, of_pass ? ItemKind::kScrubVerdictOfPass : ItemKind::kScrubVerdict);
    PutScrubVerdict(out_, item);
    if (of_pass) PutVarint(out_, item.pass_began.value());
  }
  void operator()(const ClockQuestion& item) {
    PutKind(out_, ItemKind::kClockQuestion);
    PutClockQuestion(out_, item);
  }
  void operator()(const ClockAnswer& item) {
    PutKind(out_, ItemKind::kClockAnswer);
    PutClockQuestion(out_, item.question);
    PutVarint(out_, item.unix_ms);
  }
  void operator()(const DiskReport& item) {
    PutKind(out_, ItemKind::kDiskReport);
    PutSignedVarint(out_, item.sync_time.count());
    PutFixed8(out_, item.stalled ? 1 : 0);
  }
  void operator()(const DirectoryReport& item) {
    const ItemKind kind = KindOf(item);
    PutKind(out_, kind);
    PutDirectoryReport(out_, item);
    if (kind != ItemKind::kDirectoryReport) PutLoadSamples(out_, item);
    if (kind >= ItemKind::kDirectoryReportWithAlarms) PutAlarmsAndDigest(out_, item);
    if (item.disk != DiskCondition::kOk) PutFixed8(out_, static_cast<uint8_t>(item.disk));
  }
  void operator()(const DirectoryUpdate& item) {
    const bool has_settings = item.news && item.news->settings != sharding::ClusterSettings();
    PutKind(out_,
            has_settings ? ItemKind::kDirectoryUpdateWithSettings : ItemKind::kDirectoryUpdate);
    PutDirectoryUpdate(out_, item);
    if (has_settings) PutString(out_, sharding::EncodeClusterSettings(item.news->settings));
  }
  void operator()(const ShardOrder& item) {
    PutKind(out_, ItemKind::kShardOrder);
    PutShardOrder(out_, item);
  }

 private:
  std::string& out_;
  const MonoTime now_;
};

using Visit = std::function<void(PeerItem)>;

void TakeHeartbeats(Decoder& in, const Visit& visit) {
  uint64_t last_group = 0;
  const uint64_t count = in.Varint();
  for (uint64_t i = 0; i < count && in.ok(); ++i) {
    raft::Message message = TakeEvidence(in, last_group);
    raft::Heartbeat heartbeat;
    heartbeat.commit = LogIndex(in.Varint());
    heartbeat.read_counter = in.Varint();
    message.body = heartbeat;
    if (in.ok()) visit(std::move(message));
  }
}

void TakeHeartbeatReplies(Decoder& in, const Visit& visit) {
  uint64_t last_group = 0;
  const uint64_t count = in.Varint();
  for (uint64_t i = 0; i < count && in.ok(); ++i) {
    raft::Message message = TakeEvidence(in, last_group);
    raft::HeartbeatResponse reply;
    reply.read_counter = in.Varint();
    reply.applied = LogIndex(in.Varint());
    message.body = reply;
    if (in.ok()) visit(std::move(message));
  }
}

SnapshotOffer TakeSnapshotOffer(ItemKind kind, Decoder& in) {
  SnapshotOffer offer;
  offer.transfer = in.Varint();
  offer.group = ShardId(in.Varint());
  offer.from = TakeMember(in);
  offer.to = TakeMember(in);
  offer.term = Term(in.Varint());
  offer.manifest = in.String();
  if (kind == ItemKind::kSnapshotOfferWithAncestors) offer.ancestors = TakeAncestors(in);
  return offer;
}

SnapshotData TakeSnapshotData(Decoder& in) {
  SnapshotData data;
  data.transfer = in.Varint();
  data.group = ShardId(in.Varint());
  data.offset = in.Varint();
  data.crc32c = in.Fixed32();
  data.data = in.String();
  return data;
}

SnapshotAnswer TakeSnapshotAnswer(Decoder& in) {
  SnapshotAnswer answer;
  answer.transfer = in.Varint();
  answer.group = ShardId(in.Varint());
  const uint8_t kind = in.Fixed8();
  if (kind < 1 || kind > 4) in.Fail();
  answer.kind = static_cast<SnapshotAnswer::Kind>(kind);
  answer.next_offset = in.Varint();
  return answer;
}

SplitPreparationRequest TakeSplitPreparationRequest(ItemKind kind, Decoder& in) {
  SplitPreparationRequest request{
      .group = ShardId(in.Varint()), .from = TakeMember(in), .flush_upto = LogIndex(in.Varint())};
  if (kind == ItemKind::kSplitPreparationRequestOfChild) {
    request.child = ShardId(in.Varint());
    request.shard_version = in.Varint();
  }
  return request;
}

SplitPreparationAnswer TakeSplitPreparationAnswer(Decoder& in) {
  return {.group = ShardId(in.Varint()), .from = TakeMember(in), .durable = LogIndex(in.Varint())};
}

PeerItem TakeMachineItem(ItemKind kind, Decoder& in) {
  if (kind == ItemKind::kDiskReport) {
    return DiskReport{.sync_time = Duration(in.SignedVarint()), .stalled = in.Bool()};
  }
  const ClockQuestion question = TakeClockQuestion(in);
  if (kind == ItemKind::kClockQuestion) return question;
  return ClockAnswer{.question = question, .unix_ms = in.Varint()};
}

MembershipAnswer TakeMembershipAnswer(ItemKind kind, Decoder& in) {
  MembershipAnswer answer;
  answer.group = ShardId(in.Varint());
  answer.member = TakeMember(in);
  answer.incarnation = Incarnation(in.Fixed64());
  if (kind == ItemKind::kMembershipAnswerOfChild) {
    answer.origin = {.parent = ShardId(in.Varint()), .split = LogIndex(in.Varint())};
  }
  return answer;
}

PeerItem TakeSnapshotItem(ItemKind kind, Decoder& in) {
  if (kind == ItemKind::kSnapshotData) return TakeSnapshotData(in);
  if (kind == ItemKind::kSnapshotAnswer) return TakeSnapshotAnswer(in);
  return TakeSnapshotOffer(kind, in);
}

PeerItem TakeScrubItem(ItemKind kind, Decoder& in) {
  if (kind == ItemKind::kDigestReport || kind == ItemKind::kDigestReportWithAncestors) {
    DigestReport report = TakeDigestReport(in);
    if (kind == ItemKind::kDigestReportWithAncestors) report.ancestors = TakeAncestors(in);
    return report;
  }
  ScrubVerdict verdict = TakeScrubVerdict(in);
  if (kind == ItemKind::kScrubVerdictOfPass) verdict.pass_began = LogIndex(in.Varint());
  return verdict;
}

absl::Status TakeDirectoryItem(ItemKind kind, Decoder& in, const Visit& give) {
  if (kind == ItemKind::kShardOrder) {
    give(TakeShardOrder(in));
  } else if (kind == ItemKind::kDirectoryUpdate || kind == ItemKind::kDirectoryUpdateWithSettings) {
    FLOTILLA_ASSIGN_OR_RETURN(DirectoryUpdate update, TakeDirectoryUpdate(in));
    if (kind == ItemKind::kDirectoryUpdateWithSettings && update.news.has_value()) {
      FLOTILLA_ASSIGN_OR_RETURN(update.news->settings,
                                sharding::DecodeClusterSettings(in.String()));
    }
    give(std::move(update));
  } else {
    FLOTILLA_ASSIGN_OR_RETURN(DirectoryReport report, TakeDirectoryReport(in));
    if (kind != ItemKind::kDirectoryReport) TakeLoadSamples(in, report);
    report.disk_low = kind == ItemKind::kDirectoryReportOfLowDisk;
    if (kind >= ItemKind::kDirectoryReportWithAlarms) TakeAlarmsAndDigest(in, report);
    if (kind == ItemKind::kDirectoryReportOfBadDisk) {
      report.disk = static_cast<DiskCondition>(in.Fixed8());
      if (report.disk != DiskCondition::kSlow && report.disk != DiskCondition::kHung) in.Fail();
    }
    give(std::move(report));
  }
  return absl::OkStatus();
}

PeerItem TakeMembershipItem(ItemKind kind, Decoder& in) {
  if (kind == ItemKind::kRepairRequest) {
    return RepairRequest{.group = ShardId(in.Varint()), .failed = TakeMember(in)};
  }
  if (kind == ItemKind::kMembershipQuestion) {
    return MembershipQuestion{.group = ShardId(in.Varint()), .member = TakeMember(in)};
  }
  return TakeMembershipAnswer(kind, in);
}

// Designated initialisers evaluate in order, so the id is read first.
absl::Status TakeItem(ItemKind kind, Decoder& in, MonoTime now, const Visit& visit) {
  const auto give = [&](PeerItem item) {
    if (in.ok()) visit(std::move(item));
  };
  switch (kind) {
    case ItemKind::kRaft: {
      FLOTILLA_ASSIGN_OR_RETURN(raft::Message message, raft::DecodeMessage(in));
      give(std::move(message));
      return absl::OkStatus();
    }
    case ItemKind::kHeartbeats:
      TakeHeartbeats(in, visit);
      return absl::OkStatus();
    case ItemKind::kHeartbeatReplies:
      TakeHeartbeatReplies(in, visit);
      return absl::OkStatus();
    case ItemKind::kForwardedWrite:
      give(ForwardedWrite{.id = in.Varint(), .request = DecodeWriteRequest(in, now)});
      return absl::OkStatus();
    case ItemKind::kForwardedRead:
      give(ForwardedRead{.id = in.Varint(), .request = DecodeReadRequest(in, now)});
      return absl::OkStatus();
    case ItemKind::kWriteAnswer:
      give(WriteAnswer{.id = in.Varint(), .reply = DecodeWriteReply(in)});
      return absl::OkStatus();
    case ItemKind::kReadAnswer:
      give(ReadAnswer{.id = in.Varint(), .reply = DecodeReadReply(in)});
      return absl::OkStatus();
    case ItemKind::kSnapshotOffer:
    case ItemKind::kSnapshotOfferWithAncestors:
    case ItemKind::kSnapshotData:
    case ItemKind::kSnapshotAnswer:
      give(TakeSnapshotItem(kind, in));
      return absl::OkStatus();
    case ItemKind::kDigestReport:
    case ItemKind::kDigestReportWithAncestors:
    case ItemKind::kScrubVerdict:
    case ItemKind::kScrubVerdictOfPass:
      give(TakeScrubItem(kind, in));
      return absl::OkStatus();
    case ItemKind::kRepairRequest:
    case ItemKind::kMembershipQuestion:
    case ItemKind::kMembershipAnswer:
    case ItemKind::kMembershipAnswerOfChild:
      give(TakeMembershipItem(kind, in));
      return absl::OkStatus();
    case ItemKind::kSplitPreparationRequest:
    case ItemKind::kSplitPreparationRequestOfChild:
      give(TakeSplitPreparationRequest(kind, in));
      return absl::OkStatus();
    case ItemKind::kSplitPreparationAnswer:
      give(TakeSplitPreparationAnswer(in));
      return absl::OkStatus();
    case ItemKind::kClockQuestion:
    case ItemKind::kClockAnswer:
    case ItemKind::kDiskReport:
      give(TakeMachineItem(kind, in));
      return absl::OkStatus();
    case ItemKind::kDirectoryReport:
    case ItemKind::kDirectoryUpdate:
    case ItemKind::kDirectoryUpdateWithSettings:
    case ItemKind::kShardOrder:
    case ItemKind::kDirectoryReportWithLoad:
    case ItemKind::kDirectoryReportOfLowDisk:
    case ItemKind::kDirectoryReportOfBadDisk:
    case ItemKind::kDirectoryReportWithAlarms:
      return TakeDirectoryItem(kind, in, give);
  }
  return absl::UnimplementedError("peer envelope holds an item of an unknown kind");
}

std::optional<RelayHeader> TakeRelayHeader(Decoder& in) {
  if (!in.rest().starts_with(kRelayHeaderKind)) return std::nullopt;
  in.Fixed8();
  RelayHeader header{.from = NodeId(in.Varint()),
                     .to = NodeId(in.Varint()),
                     .is_probe = in.Fixed8() != 0,
                     .hello = std::string(in.String())};
  return in.ok() ? std::optional(std::move(header)) : std::nullopt;
}

}  // namespace

void AddRelayHeader(const RelayHeader& header, std::string& envelope) {
  std::string bytes(1, kRelayHeaderKind);
  PutVarint(bytes, header.from.value());
  PutVarint(bytes, header.to.value());
  PutFixed8(bytes, header.is_probe ? 1 : 0);
  PutString(bytes, header.hello);
  envelope.insert(kEnvelopeHeadBytes, bytes);
}

std::optional<RelayHeader> RelayHeaderOf(std::string_view envelope) {
  if (envelope.size() < kEnvelopeHeadBytes || ClusterVersionOf(envelope) == 0) return std::nullopt;
  Decoder in(envelope.substr(kEnvelopeHeadBytes));
  return TakeRelayHeader(in);
}

void EnvelopeWriter::Add(const PeerItem& item, MonoTime now) {
  if (const auto* message = std::get_if<raft::Message>(&item)) {
    if (const auto* heartbeat = std::get_if<raft::Heartbeat>(&message->body)) {
      PutEvidence(heartbeat_bytes_, last_heartbeat_group_, *message);
      PutVarint(heartbeat_bytes_, heartbeat->commit.value());
      PutVarint(heartbeat_bytes_, heartbeat->read_counter);
      ++heartbeats_;
      return;
    }
    if (const auto* reply = std::get_if<raft::HeartbeatResponse>(&message->body)) {
      PutEvidence(reply_bytes_, last_reply_group_, *message);
      PutVarint(reply_bytes_, reply->read_counter);
      PutVarint(reply_bytes_, reply->applied.value());
      ++heartbeat_replies_;
      return;
    }
  }
  std::visit(ItemEncoder(body_, now), item);
}

std::string EnvelopeWriter::Take(uint32_t cluster_version) {
  std::string out;
  out.reserve(bytes() + 32);
  PutFormatHeader(out, kEnvelopeKind, static_cast<uint8_t>(cluster_version));
  if (heartbeats_ > 0) {
    PutKind(out, ItemKind::kHeartbeats);
    PutVarint(out, heartbeats_);
    out += heartbeat_bytes_;
  }
  if (heartbeat_replies_ > 0) {
    PutKind(out, ItemKind::kHeartbeatReplies);
    PutVarint(out, heartbeat_replies_);
    out += reply_bytes_;
  }
  out += body_;
  *this = EnvelopeWriter();
  return out;
}

uint32_t ClusterVersionOf(std::string_view envelope) {
  Decoder in(envelope);
  return in.Fixed8() == kEnvelopeKind ? in.Fixed8() : 0;
}

absl::Status ReadEnvelope(std::string_view bytes, MonoTime now, const Visit& visit) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(
      ReadFormatHeader(in, kEnvelopeKind, kv::kNewestClusterVersion, "peer envelope"));
  TakeRelayHeader(in);
  while (in.ok() && !in.done()) {
    const auto kind = static_cast<ItemKind>(in.Fixed8());
    FLOTILLA_RETURN_IF_ERROR(TakeItem(kind, in, now, visit));
  }
  return in.Finish("peer envelope");
}

}  // namespace flotilla::node
