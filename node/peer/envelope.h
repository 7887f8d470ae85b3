// What one node sends another: everything that one turn of its loop produced for that peer on one
// channel, for all groups, in one message. Layout: docs/formats.md.
#ifndef FLOTILLA_NODE_PEER_ENVELOPE_H_
#define FLOTILLA_NODE_PEER_ENVELOPE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "base/bytes.h"
#include "base/ids.h"
#include "kv/applied_state.h"
#include "kv/read.h"
#include "kv/result.h"
#include "node/api/peer_transport.h"
#include "node/api/request.h"
#include "node/peer/broadcast_messages.h"
#include "node/peer/copy_history.h"
#include "node/peer/log_history.h"
#include "node/peer/metadata_messages.h"
#include "node/peer/peer_clocks.h"
#include "node/peer/repair_messages.h"
#include "node/peer/scrub_messages.h"
#include "node/peer/shard_order.h"
#include "node/peer/stalled_links.h"
#include "raft/messages.h"
#include "raft/types.h"

namespace flotilla::node {

// Matches a forwarded request with its reply; never reused in one life of the sending process.
using ForwardId = uint64_t;

struct ForwardedWrite {
  ForwardId id = 0;
  WriteRequest request;  // its deadline travels as the time that is left

  static constexpr uint8_t kTags[] = {4};
};
struct ForwardedRead {
  ForwardId id = 0;
  ReadRequest request;

  static constexpr uint8_t kTags[] = {5};
};
struct WriteAnswer {
  ForwardId id = 0;
  WriteReply reply;

  static constexpr uint8_t kTags[] = {6};
};
struct ReadAnswer {
  ForwardId id = 0;
  ReadReply reply;

  static constexpr uint8_t kTags[] = {7};
};

// A snapshot under way from a leader to one member. The id is the sender's, never reused in one
// life of its process; with the term it names the transfer (scylladb#29092).
struct SnapshotOffer {
  uint64_t transfer = 0;
  raft::Member from;
  raft::Member to;
  Term term;
  std::string manifest;  // storage::EncodeSnapshotManifest
  ShardId group;
  Ancestors ancestors{};  // of the copy, the sender included
  LogHistory history{};   // of the sender's log
  // A majority of the voters, without the receiver, has applied all that the snapshot has.
  bool may_drop_tables = false;

  static constexpr uint8_t kPlain = 8;
  static constexpr uint8_t kWithAncestors = 30;
  static constexpr uint8_t kWithHistory = 61;
  static constexpr uint8_t kMayDropTables = 65;
  static constexpr uint8_t kTags[] = {kPlain, kWithAncestors, kWithHistory, kMayDropTables};
  uint8_t tag() const {
    if (may_drop_tables) return kMayDropTables;
    if (!history.empty()) return kWithHistory;
    return ancestors.has_value() ? kWithAncestors : kPlain;
  }
  static void Fields(auto& self, auto& codec) {
    codec(self.transfer, self.group, self.from, self.to, self.term, self.manifest);
    if (codec.Has(kWithAncestors)) AncestorsFields(self.ancestors, codec);
    codec.Implied(self.may_drop_tables, codec.Has(kMayDropTables));
    if (codec.Has(kWithHistory) || self.may_drop_tables)
      HistoryFields(self.ancestors, self.history, codec);
  }
};
struct SnapshotData {
  uint64_t transfer = 0;
  ShardId group;
  uint64_t offset = 0;
  uint32_t crc32c = 0;
  std::string data;

  static constexpr uint8_t kTags[] = {9};
  static void Fields(auto& self, auto& codec) {
    codec(self.transfer, self.group, self.offset);
    codec.Fixed32(self.crc32c);
    codec(self.data);
  }
};
struct SnapshotAnswer {
  // kWait: the receiver is at its limit of concurrent snapshots and has queued this one.
  enum class Kind : uint8_t { kContinue = 1, kInstalled = 2, kRefused = 3, kWait = 4 };
  uint64_t transfer = 0;
  ShardId group;
  Kind kind = Kind::kContinue;
  uint64_t next_offset = 0;  // kContinue: everything below has arrived

  static constexpr uint8_t kTags[] = {10};
  static void Fields(auto& self, auto& codec) {
    codec(self.transfer, self.group, self.kind, self.next_offset);
    codec.Require(self.kind >= Kind::kContinue && self.kind <= Kind::kWait);
  }
};

// A node asks the leader to replace its unfit replica, which must stay stopped. The node repeats
// the request for as long as it has that replica.
struct RepairRequest {
  ShardId group;
  raft::Member failed;

  static constexpr uint8_t kTags[] = {11};
  static void Fields(auto& self, auto& codec) { codec(self.group, self.failed); }
};

// A node that was addressed as a member it does not know asks the sender what it is.
struct MembershipQuestion {
  ShardId group;
  raft::Member member;

  static constexpr uint8_t kTags[] = {12};
  static void Fields(auto& self, auto& codec) { codec(self.group, self.member); }
};
// What a group knows of one of its members. Also sent unasked to one that was removed while it was
// away (etcd#8892: it would campaign for ever).
struct MembershipAnswer {
  ShardId group;
  raft::Member member;
  // The disk that the member was created for; none if the group has permanently removed it.
  Incarnation incarnation;
  // The split that created the group, if any. A node whose replica of the parent has yet to reach
  // that split creates the member itself when it gets there.
  std::optional<kv::ShardOrigin> origin{};
  // The sender's. The receiver compares it with a replica before it deletes that.
  CommittedLog log{};
  std::vector<kv::ShardOrigin> earlier_origins{};  // those of the parent

  static constexpr uint8_t kPlain = 13;
  static constexpr uint8_t kOfChild = 14;
  static constexpr uint8_t kWithHistory = 62;
  static constexpr uint8_t kTags[] = {kPlain, kOfChild, kWithHistory};
  uint8_t tag() const {
    if (!log.history.empty()) return kWithHistory;
    return origin.has_value() ? kOfChild : kPlain;
  }
  static void Fields(auto& self, auto& codec) {
    codec(self.group, self.member, self.incarnation);
    if (codec.Has(kWithHistory)) return codec(self.origin, self.log, self.earlier_origins);
    codec.Implied(self.origin, codec.Has(kOfChild));
    if (self.origin.has_value()) codec(*self.origin);
  }
};

// Before a shard is split its leader has the members flush what they have applied and make a draft
// of the child, so that little is left to do at the split, when everything waits.
struct SplitPreparationRequest {
  ShardId group;
  raft::Member from;
  LogIndex flush_upto;
  ShardId child{};             // none: no draft is asked for
  uint64_t shard_version = 0;  // the version of the group that is to be split

  static constexpr uint8_t kPlain = 15;
  static constexpr uint8_t kOfChild = 21;
  static constexpr uint8_t kTags[] = {kPlain, kOfChild};
  uint8_t tag() const { return !child.is_none() ? kOfChild : kPlain; }
  static void Fields(auto& self, auto& codec) {
    codec(self.group, self.from, self.flush_upto);
    if (codec.Has(kOfChild)) codec(self.child, self.shard_version);
  }
};
// Reports the engine's durable index, or none while the draft is being made. A member answers every
// request.
struct SplitPreparationAnswer {
  ShardId group;
  raft::Member from;
  LogIndex durable;

  static constexpr uint8_t kTags[] = {16};
  static void Fields(auto& self, auto& codec) { codec(self.group, self.from, self.durable); }
};

// A follower repeats this to its leader while its engine is behind with compactions.
struct WriteLimit {
  ShardId group;
  raft::Member from;
  uint64_t bytes_per_second = 0;

  static constexpr uint8_t kTags[] = {40};
  static void Fields(auto& self, auto& codec) {
    codec(self.group, self.from, self.bytes_per_second);
  }
};

// A large transaction begins. Its steps can keep a node's thread busy for longer than followers
// usually wait, and an election would abort it.
struct LargeTxnNotice {
  uint32_t seconds = 0;  // that it may take

  static constexpr uint8_t kTags[] = {71};
  static void Fields(auto& self, auto& codec) { codec(self.seconds); }
};

// An item's tag (base/field_codec.h) is its kind in docs/formats.md, and is never reused.
using PeerItem =
    std::variant<raft::Message, ForwardedWrite, ForwardedRead, WriteAnswer, ReadAnswer,
                 SnapshotOffer, SnapshotData, SnapshotAnswer, RepairRequest, MembershipQuestion,
                 MembershipAnswer, SplitPreparationRequest, SplitPreparationAnswer, MetadataReport,
                 MetadataUpdate, ShardOrder, DigestReport, ScrubVerdict, ClockQuestion, ClockAnswer,
                 DiskReport, WriteLimit, Broadcast, BroadcastAnswer, ProgressReport, HistoryReport,
                 CopyRequest, EntryRequest, EntryAnswer, LinkCheck, LargeTxnNotice>;

// Collects items, and packs heartbeats and their replies, of which there is one per group,
// together.
class EnvelopeWriter {
 public:
  // `now` turns deadlines into the time that is left.
  void Add(const PeerItem& item, MonoTime now);
  bool empty() const { return body_.empty() && heartbeats_ == 0 && heartbeat_replies_ == 0; }
  size_t bytes() const { return body_.size() + heartbeat_bytes_.size() + reply_bytes_.size(); }
  // The finished message, whose format version is the sender's cluster version. The writer is empty
  // afterwards.
  std::string Take(uint32_t cluster_version = 1);

 private:
  std::string body_;
  // Delta-coded: groups and terms differ little from one to the next.
  std::string heartbeat_bytes_;
  std::string reply_bytes_;
  uint64_t heartbeats_ = 0;
  uint64_t heartbeat_replies_ = 0;
  uint64_t last_heartbeat_group_ = 0;
  uint64_t last_reply_group_ = 0;
};

// Precedes the items of an envelope that goes through a third node (relaying_transport.h).
struct RelayHeader {
  NodeId from;
  NodeId to;
  bool is_probe = false;  // it asks for the receiver's hello
  std::string hello{};    // the sender's, or empty
};
void AddRelayHeader(const RelayHeader& header, std::string& envelope);
// Returns nullopt if the header is absent or malformed. ReadEnvelope skips it.
std::optional<RelayHeader> RelayHeaderOf(std::string_view envelope);

// Returns the sender's cluster version, or 0 if the bytes are no envelope.
uint32_t ClusterVersionOf(std::string_view envelope);

// Takes an envelope apart, in order. kDataLoss when malformed, kUnimplemented when newer; the items
// before the damage have been given out then.
absl::Status ReadEnvelope(std::string_view bytes, MonoTime now,
                          const std::function<void(PeerItem)>& visit);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_ENVELOPE_H_
