#include "node/replica/serving/low_disk_admission.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <variant>

#include "base/limit.h"
#include "kv/redis/rewritten_bytes.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// A rewrite of this size always passes, because the key of a delete can be as long.
constexpr uint64_t kAsSmallAsADelete = 4 << 10;

// Returns Redis commands that read the same values as the gets of both branches.
std::vector<kv::redis::Call> GetsAmong(std::span<const kv::SimpleOperation> then,
                                       std::span<const kv::SimpleOperation> otherwise = {}) {
  kv::redis::Call gets{.is_transaction = true};
  for (const auto& branch : {then, otherwise}) {
    for (const kv::SimpleOperation& operation : branch) {
      if (const auto* read = std::get_if<kv::ReadKey>(&operation))
        gets.commands.push_back({"get", read->key});
    }
  }
  return kv::redis::RewritesBySlot(gets);
}

// The coordinator measures the answer of a transaction across shards. One within the shard commits
// at once, and so must be measured beforehand.
std::vector<kv::redis::Call> CallsToMeasure(const kv::Command& command,
                                            const sharding::SlotRange& owned) {
  const kv::Operation& operation = command.operation;
  if (const auto* call = std::get_if<kv::redis::Call>(&operation))
    return kv::redis::RewritesBySlot(*call);
  if (const auto* batch = std::get_if<kv::Batch>(&operation)) return GetsAmong(batch->operations);
  if (const auto* txn = std::get_if<kv::Txn>(&operation))
    return GetsAmong(txn->then, txn->otherwise);
  const auto* const begin = std::get_if<kv::BeginTxn>(&operation);
  const auto is_owned = [&owned](sharding::SlotRange slots) { return owned.Contains(slots.last); };
  if (begin == nullptr || !std::ranges::all_of(begin->body.Slots(), is_owned)) return {};
  if (!begin->body.operations.empty() && command.identity.session.has_value())
    return GetsAmong(begin->body.operations);
  return kv::redis::RewritesBySlot(begin->body.call);
}

bool HasRedisCommands(const kv::Operation& operation) {
  const auto* const begin = std::get_if<kv::BeginTxn>(&operation);
  return begin != nullptr ? !begin->body.call.commands.empty()
                          : std::holds_alternative<kv::redis::Call>(operation);
}

bool StoresGetsInSession(const kv::Command& command, std::span<const kv::redis::Call> to_measure) {
  if (!command.identity.session.has_value()) return false;
  if (const auto* begin = std::get_if<kv::BeginTxn>(&command.operation))
    return !GetsAmong(begin->body.operations).empty();
  return !HasRedisCommands(command.operation) && !to_measure.empty();
}

// Adds up the values that a delete only compares or looks for, if they are longer than any key.
// They could fill the log faster than it is trimmed, and leave no room for the flush that frees it.
uint64_t BytesOfLongOperands(const kv::Command& command, const kv::Limits& limits) {
  if (command.keyspace == kv::kSystemKeyspace) return 0;
  uint64_t bytes = 0;
  const auto add = [&](const std::string& operand) {
    if (operand.size() > limits.max_key_bytes) bytes += operand.size();
  };
  const auto add_all = [&](std::span<const kv::Condition> conditions, const kv::redis::Call& call) {
    for (const kv::Condition& condition : conditions) add(condition.value);
    for (const kv::redis::Words& words : call.commands) {
      // BytesRewrittenBy counts the member of a move.
      if (!words.empty() && words[0] != "smove") std::ranges::for_each(words, add);
    }
  };
  if (const auto* call = std::get_if<kv::redis::Call>(&command.operation)) add_all({}, *call);
  if (const auto* txn = std::get_if<kv::Txn>(&command.operation)) add_all(txn->conditions, {});
  if (const auto* begin = std::get_if<kv::BeginTxn>(&command.operation))
    add_all(begin->body.conditions, begin->body.call);
  if (const auto* prepare = std::get_if<kv::PrepareTxn>(&command.operation))
    add_all(prepare->body.conditions, prepare->body.call);
  return bytes;
}

Error DiskFullBecause(std::string message) {
  Error error = DiskFull();
  error.message = std::move(message);
  return error;
}

}  // namespace

void LowDiskAdmission::Tick() {
  FLOTILLA_LIMIT(Duration, kBetweenCommitSamples, 1s, 500ms);
  if (!shared_.IsLeader()) {
    older_commit_ = newer_commit_ = LogIndex();
  } else if (shared_.Now() >= next_sample_at_) {
    older_commit_ = std::exchange(newer_commit_, shared_.core.commit());
    next_sample_at_ = shared_.Now() + kBetweenCommitSamples;
  }
}

bool LowDiskAdmission::IsInForce() const {
  return context_.LacksSpace() || shared_.applier.waits_for_space() ||
         context_.node.disk_health.has_peer_without_space();
}

std::optional<Error> LowDiskAdmission::Refuse(kv::LazyCommand& command) const {
  if (context_.log.Status().disk_full || shared_.applier.waits_for_space()) return DiskFull();
  if (IsFull() && command.NeedsSpace()) return Refusal();
  if (shared_.space.HoldsManyTombstones() && !command.handling().passes_overload) {
    return DiskFullBecause(
        "the disk of the shard's leader is full, and a backup or snapshot read holds the space of "
        "deleted keys; deletes resume when it ends");
  }
  return std::nullopt;
}

bool LowDiskAdmission::HasJustFilled() {
  const bool is_full = shared_.IsLeader() && IsInForce() && IsFull();
  return !std::exchange(was_full_, is_full) && is_full;
}

bool LowDiskAdmission::IsFull() const {
  return context_.space.is_low() || LacksMajorityWithSpace();
}

Error LowDiskAdmission::Refusal() const {
  if (context_.space.lacks_inodes()) {
    return DiskFullBecause(
        "the disk of the shard's leader has run out of inodes; remove files there, writes resume "
        "by themselves");
  }
  if (context_.space.is_low()) return DiskFull();
  return DiskFullBecause(
      "the disks of too many of the shard's replicas are full; free space there, writes resume by "
      "themselves");
}

// A write would then commit only out of a follower's reserve, which deletes need.
bool LowDiskAdmission::LacksMajorityWithSpace() const {
  const std::vector<raft::Member>& voters = shared_.core.configuration().voters;
  const auto is_full = [this](const raft::Member& member) {
    return context_.node.disk_health.LacksSpaceOn(member.node);
  };
  if (!shared_.IsLeader() || std::ranges::none_of(voters, is_full)) return false;
  const std::vector<raft::PeerProgress> peers = shared_.core.Status().peers;
  const auto takes_writes = [&](const raft::Member& voter) {
    const auto peer = std::ranges::find(peers, voter, &raft::PeerProgress::member);
    return voter == shared_.self || (!is_full(voter) && peer != peers.end() && KeepsUp(*peer));
  };
  return std::cmp_less_equal(std::ranges::count_if(voters, takes_writes), voters.size() / 2);
}

// The last condition covers the causes that nobody reports, such as a link that drops appends.
bool LowDiskAdmission::KeepsUp(const raft::PeerProgress& peer) const {
  const NodeId node = peer.member.node;
  return context_.host.CanAsk(node) && !context_.node.disk_health.IsStalledOn(node) &&
         !peer.snapshot_pending && peer.match >= older_commit_;
}

bool LowDiskAdmission::TakeRoomToAppend(raft::Message& message) {
  auto* const append = std::get_if<raft::AppendRequest>(&message.body);
  const LogIndex last = shared_.core.last_index();
  if (append == nullptr || append->entries.empty() || append->entries.back().index <= last)
    return true;
  // Records that wait for a segment hold up the ones that would release space.
  const storage::LogStatus log = context_.log.Status();
  const bool has_room =
      shared_.space.RoomForEntries() > 0 && !(log.disk_full && log.queued_bytes > 0);
  if (!has_room && shared_.core.TermAt(last) == message.term) return false;
  // Uncommitted entries of earlier terms can be committed, and so released, only together with one
  // of this term. A follower that has such entries therefore appends even without room.
  // Any other follower drops the new entries, and answers only to tell the new leader where its log
  // ends. It does that once per term, because the leader reacts by sending the entries again.
  if (!has_room && append->commit >= last) {
    if (reported_term_ == message.term) return false;
    if (shared_.core.TermAt(append->prev_index) == append->prev_term) reported_term_ = message.term;
    std::erase_if(append->entries, [last](const raft::Entry& entry) { return entry.index > last; });
  }
  for (const raft::Entry& entry : append->entries) shared_.space.OnAccepted(entry.ByteSize());
  return true;
}

// On a low disk, a write that sets expiries or reads waits for a look at its keys. A MULTI or a
// transaction across slots that only reads leaves its session, which would store the answer.
void LowDiskAdmission::Admit(PendingWrite write, kv::LazyCommand& command) {
  if (!IsFull()) return queue_(std::move(write), command);
  absl::StatusOr<kv::Command>& decoded = command.Decoded();
  if (!decoded.ok()) return queue_(std::move(write), command);
  uint64_t bytes = BytesOfLongOperands(*decoded, shared_.applied.limits);
  if (kv::OnlyReads(decoded->operation)) {
    // Only this node's own disk limits such a request, because full followers pace their appends.
    if (context_.space.is_low()) bytes = View(write.request.command).size();
    std::optional<Error> refusal = TakeRoomToRewrite(bytes);
    if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
    decoded->identity = {};
    write.request.command = MakeBytes(kv::EncodeCommand(*decoded));
    return queue_(std::move(write), command);
  }
  std::vector<kv::redis::Call> calls =
      CallsToMeasure(*decoded, shared_.applied.descriptor.slot_range);
  // Short answers pass the measurement below, but they add up in sessions and free nothing.
  if (StoresGetsInSession(*decoded, calls)) {
    std::optional<Error> refusal = TakeRoomToRewrite(kAsSmallAsADelete + 1);
    if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
  }
  if (calls.empty()) {
    std::optional<Error> refusal = TakeRoomToRewrite(bytes);
    if (refusal.has_value()) return write.Answer({.error = *std::move(refusal), .result = {}});
    return queue_(std::move(write), command);
  }
  // The answer to a native get repeats its key.
  if (!HasRedisCommands(decoded->operation)) bytes = View(write.request.command).size();
  MeasureRewrites(std::move(write), std::move(calls), bytes);
}

// The calls take turns, so that only one reply is in memory and a hopeless write stops early.
void LowDiskAdmission::MeasureRewrites(PendingWrite write, std::vector<kv::redis::Call> calls,
                                       uint64_t bytes) {
  const uint64_t now_ms = kv::UnixMillis(context_.env.clock.WallNow());
  PendingRead read;
  read.request.context.principal = kNodePrincipal;
  read.request.context.deadline = write.request.context.deadline;
  read.request.level = ReadLevel::kStale;
  read.request.read.keyspace = kv::KeyspaceOf(View(write.request.command));
  read.request.read.operation = kv::redis::TrialReadFor(calls.back(), now_ms);
  // Every read is answered, and one that outlasts the replica gets an error.
  read.done = [this, now_ms, bytes, left = std::move(calls),
               held = std::move(write)](ReadReply reply) mutable {
    if (!reply.error.ok()) return held.Answer({.error = std::move(reply.error), .result = {}});
    std::vector<kv::redis::Reply> replies;
    for (std::optional<kv::Row>& row : reply.result.rows) replies.push_back(std::move(row->value));
    const std::optional<uint64_t> more = kv::redis::BytesRewrittenBy(left.back(), replies, now_ms);
    if (!more.has_value()) return held.Answer({.error = Refusal(), .result = {}});
    bytes += *more;
    left.pop_back();
    if (!left.empty() && bytes <= std::max(kAsSmallAsADelete, context_.space.room_to_rewrite())) {
      return MeasureRewrites(std::move(held), std::move(left), bytes);
    }
    std::optional<Error> refusal = TakeRoomToRewrite(bytes);
    if (refusal.has_value()) return held.Answer({.error = *std::move(refusal), .result = {}});
    kv::LazyCommand admitted(View(held.request.command));
    queue_(std::move(held), admitted);
  };
  read_(std::move(read));
}

// A few bytes of command can write a whole value again, and so take the room that deletes need.
std::optional<Error> LowDiskAdmission::TakeRoomToRewrite(uint64_t bytes) {
  if (bytes <= kAsSmallAsADelete || !IsFull()) return std::nullopt;
  // A leader with space does not know how much room its full followers have left.
  if (!context_.space.is_low() || bytes > context_.space.room_to_rewrite()) return Refusal();
  if (context_.space.TakeRoomToRewrite(bytes)) return std::nullopt;
  return Overloaded("the disk is nearly full, so large requests are admitted slowly");
}

}  // namespace flotilla::node
