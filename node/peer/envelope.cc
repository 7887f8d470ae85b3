#include "node/peer/envelope.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/coding.h"
#include "base/field_codec.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "node/peer/request_codec.h"
#include "raft/message_codec.h"

namespace flotilla::node {

namespace {

constexpr uint8_t kEnvelopeKind = 0x45;   // 'E'
constexpr size_t kEnvelopeHeadBytes = 3;  // kind, version and flags
// These stand in the place of an item's tag.
constexpr uint8_t kRaftTag = 1;
constexpr uint8_t kHeartbeatsTag = 2;
constexpr uint8_t kHeartbeatRepliesTag = 3;
constexpr char kRelayHeaderKind = 35;

using Visit = std::function<void(PeerItem)>;

// Requests and replies have a codec of their own, and the other items list their fields.
template <typename T>
concept HasFields = requires(T& item, FieldReader& codec) { T::Fields(item, codec); };

struct ItemEncoder {
  std::string& out;
  MonoTime now;

  void Put(const ForwardedWrite& item) const { EncodeWriteRequest(item.request, now, out); }
  void Put(const ForwardedRead& item) const { EncodeReadRequest(item.request, now, out); }
  void Put(const WriteAnswer& item) const { EncodeWriteReply(item.reply, out); }
  void Put(const ReadAnswer& item) const { EncodeReadReply(item.reply, out); }

  void operator()(const raft::Message& message) const {
    PutFixed8(out, kRaftTag);
    raft::EncodeMessage(message, out);
  }
  template <typename T>
  void operator()(const T& item) const {
    const uint8_t tag = TagOf(item);
    FieldWriter codec(out, tag);
    if constexpr (HasFields<T>) {
      codec(tag, item);
    } else {
      codec(tag, item.id);
      Put(item);
    }
  }
};

struct ItemDecoder {
  Decoder& in;
  MonoTime now;
  const Visit& visit;

  void Take(ForwardedWrite& item) const { item.request = DecodeWriteRequest(in, now); }
  void Take(ForwardedRead& item) const { item.request = DecodeReadRequest(in, now); }
  void Take(WriteAnswer& item) const { item.reply = DecodeWriteReply(in); }
  void Take(ReadAnswer& item) const { item.reply = DecodeReadReply(in); }

  template <typename T>
  absl::Status TakeItem(uint8_t tag) const {
    T item;
    FieldReader codec(in, tag);
    if constexpr (HasFields<T>) {
      codec(item);
    } else {
      codec(item.id);
      Take(item);
    }
    if (in.ok()) visit(std::move(item));
    return codec.nested_status();
  }

  absl::Status TakeRaftMessage(uint8_t /*tag*/) const {
    FLOTILLA_ASSIGN_OR_RETURN(raft::Message message, raft::DecodeMessage(in));
    visit(std::move(message));
    return absl::OkStatus();
  }

  template <typename Body>
  absl::Status TakePacked(uint8_t /*tag*/) const {
    uint64_t group = 0;
    for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
      group += static_cast<uint64_t>(in.SignedVarint());
      raft::Message message;
      message.group = ShardId(group);
      FieldReader{in}(message.from, message.to, message.term, message.body.emplace<Body>());
      if (in.ok()) visit(std::move(message));
    }
    return absl::OkStatus();
  }
};

void PutPacked(std::string& out, uint64_t& last_group, const raft::Message& message,
               const auto& body) {
  const uint64_t group = message.group.value();
  PutSignedVarint(out, static_cast<int64_t>(group - std::exchange(last_group, group)));
  FieldWriter{out}(message.from, message.to, message.term, body);
}

// The decoding function of each tag, or null.
template <typename Variant>
struct ItemTable;

template <typename... Ts>
struct ItemTable<std::variant<raft::Message, Ts...>> {
  std::array<absl::Status (ItemDecoder::*)(uint8_t) const, 256> take{};
  std::array<int, 256> uses{};

  constexpr ItemTable() {
    Add(kRaftTag, &ItemDecoder::TakeRaftMessage);
    Add(kHeartbeatsTag, &ItemDecoder::TakePacked<raft::Heartbeat>);
    Add(kHeartbeatRepliesTag, &ItemDecoder::TakePacked<raft::HeartbeatResponse>);
    Add(kRelayHeaderKind, nullptr);
    (AddItem<Ts>(), ...);
  }
  template <typename T>
  constexpr void AddItem() {
    for (const uint8_t tag : T::kTags) Add(tag, &ItemDecoder::TakeItem<T>);
  }
  constexpr void Add(uint8_t tag, absl::Status (ItemDecoder::*function)(uint8_t) const) {
    take[tag] = function;
    ++uses[tag];
  }
};
constexpr ItemTable<PeerItem> kItemTable;
static_assert(std::ranges::max(kItemTable.uses) == 1, "two items have the same tag");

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
  FieldWriter{bytes}(header.from, header.to, header.is_probe, header.hello);
  envelope.insert(kEnvelopeHeadBytes, bytes);
}

std::optional<RelayHeader> RelayHeaderOf(std::string_view envelope) {
  if (envelope.size() < kEnvelopeHeadBytes || ClusterVersionOf(envelope) == 0) return std::nullopt;
  Decoder in(envelope.substr(kEnvelopeHeadBytes));
  return TakeRelayHeader(in);
}

void EnvelopeWriter::Add(const PeerItem& item, MonoTime now) {
  // Packed messages come first, but a probe must stay behind its HistoryReport.
  if (const auto* message = std::get_if<raft::Message>(&item); message && !message->is_probe) {
    if (const auto* heartbeat = std::get_if<raft::Heartbeat>(&message->body)) {
      PutPacked(heartbeat_bytes_, last_heartbeat_group_, *message, *heartbeat);
      ++heartbeats_;
      return;
    }
    if (const auto* reply = std::get_if<raft::HeartbeatResponse>(&message->body)) {
      PutPacked(reply_bytes_, last_reply_group_, *message, *reply);
      ++heartbeat_replies_;
      return;
    }
  }
  std::visit(ItemEncoder{body_, now}, item);
}

std::string EnvelopeWriter::Take(uint32_t cluster_version) {
  std::string out;
  out.reserve(bytes() + 32);
  PutFormatHeader(out, kEnvelopeKind, static_cast<uint8_t>(cluster_version));
  if (heartbeats_ > 0) {
    FieldWriter{out}(kHeartbeatsTag, heartbeats_);
    out += heartbeat_bytes_;
  }
  if (heartbeat_replies_ > 0) {
    FieldWriter{out}(kHeartbeatRepliesTag, heartbeat_replies_);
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
  const ItemDecoder items{in, now, visit};
  while (in.ok() && !in.done()) {
    const uint8_t tag = in.Fixed8();
    const auto take = kItemTable.take[tag];
    if (take == nullptr) {
      return absl::UnimplementedError("peer envelope holds an item of an unknown kind");
    }
    FLOTILLA_RETURN_IF_ERROR((items.*take)(tag));
  }
  return in.Finish("peer envelope");
}

}  // namespace flotilla::node
