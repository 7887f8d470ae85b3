#include "client/routing/node_link.h"

#include <algorithm>

#include "base/check.h"
#include "base/limit.h"

namespace flotilla::client {

namespace {

// Large calls work on networks as slow as 1 MB/s.
constexpr Duration kTimePerByte = std::chrono::microseconds(1);
// The allowance is capped: of thousands of unanswered calls, most are not waiting for bandwidth.
FLOTILLA_LIMIT(Duration, kTransferTimeMax, 4s, 100ms);

FLOTILLA_LIMIT(int, kTimeoutFactorMax, 4, 2);
FLOTILLA_LIMIT(Duration, kTimeoutFactorLasts, 1min, 1s);

// KvChannel reports the result of a connection attempt within this time.
constexpr Duration kConnectTime = std::chrono::seconds(1);

// A node's peer port accepts the connection, but lacks the services for clients. A proxy that
// has lost its route says the same, so this counts only for an endpoint that has never answered.
bool IsMismatch(const Status& why, bool has_answered) {
  return why.reason() == reason::kHandshakeFailed || why.code() == StatusCode::kUnauthenticated ||
         (why.code() == StatusCode::kUnimplemented && !has_answered);
}

void Prefetch(const PendingCall& call) {
  constexpr size_t kCacheLineBytes = 64;
  for (size_t offset = 0; offset < sizeof(call); offset += kCacheLineBytes) {
    __builtin_prefetch(reinterpret_cast<const char*>(&call) + offset);
  }
}

// Each try starts over, so short ones would all fail while a disk is slow. The test reads still
// detect a node that is cut off.
FLOTILLA_LIMIT(Duration, kTimeForSnapshot, 30s, 2s);

bool TakesSnapshot(const Operation& operation) {
  if (const auto* get = std::get_if<BatchGet>(&operation)) return get->snapshot;
  const auto* const scan = std::get_if<Scan>(&operation);
  return scan != nullptr && scan->snapshot && scan->page_token.empty();
}

// Returns a key that the operation uses, or the start of its range. Never empty.
std::string KeyNear(const Operation& operation) {
  const std::string* key = RoutingKey(operation);
  if (const auto* scan = std::get_if<Scan>(&operation)) key = &scan->range.from;
  if (const auto* range = std::get_if<DeleteRange>(&operation)) key = &range->range.from;
  if (const auto* txn = std::get_if<Txn>(&operation); txn != nullptr && key == nullptr) {
    key = &txn->transaction.conditions.at(0).key;
  }
  return key == nullptr || key->empty() ? std::string(1, '\0') : *key;
}

}  // namespace

NodeLink::NodeLink(std::string endpoint, const LinkLimits& limits, const Clock& clock,
                   Random random, KvChannel& channel, Owner& owner)
    : endpoint_(std::move(endpoint)),
      limits_(limits),
      clock_(clock),
      random_(random),
      channel_(channel),
      owner_(owner),
      breaker_(limits.backoff) {}

void NodeLink::Enqueue(PendingCall& call) {
  FLOTILLA_CHECK_EQ(call.needs_session, call.session != nullptr);
  call.stage = PendingCall::Stage::kQueued;
  call.link = this;
  call.last_endpoint = endpoint_;
  outbox_.PushBack(call);
}

void NodeLink::Remove(PendingCall& call, MonoTime now) {
  FLOTILLA_CHECK(call.link == this);
  if (call.stage == PendingCall::Stage::kSent) {
    const size_t erased = by_try_.erase(call.try_id);
    FLOTILLA_CHECK(erased == 1 && call.sent_bytes <= unanswered_bytes_);
    unanswered_bytes_ -= call.sent_bytes;
    if (std::exchange(call.parked_until, std::nullopt).has_value()) {
      --parked_;
    } else {
      slowest_try_.Add(now - call.sent_at, now);
    }
  }
  call.Linked<QueueTag>::Unlink();
  call.stage = PendingCall::Stage::kWaiting;
  call.link = nullptr;
}

void NodeLink::Unpark(PendingCall& call) {
  FLOTILLA_CHECK(call.link == this && call.parked_until.has_value() && parked_ > 0);
  ExpectReply(clock_.Now());
  call.parked_until.reset();
  --parked_;
}

void NodeLink::ExpectReply(MonoTime now) {
  if (owed() == 0) busy_since_ = now;
  if (asked_at_ <= heard_at_) asked_at_ = now;
}

Duration NodeLink::TransferTime() const {
  return std::min<size_t>(unanswered_bytes_, kTransferTimeMax / kTimePerByte) * kTimePerByte;
}

// While calls wait, each probe renews the finding. An older one may have been fixed since.
Status NodeLink::Mismatch() const {
  const bool is_recent = clock_.Now() <= broken_at_ + limits_.backoff.max + kConnectTime;
  return is_recent && !usable() ? mismatch_ : Status();
}

MonoTime NodeLink::TestIfQuiet(const PendingCall& call) {
  const MonoTime now = clock_.Now();
  const MonoTime quiet_at = std::max(heard_at_, busy_since_) + limits_.quiet_after;
  if (now < quiet_at) return quiet_at;
  if (call.slot.has_value() && !std::exchange(is_tested_, true)) {
    // The caller has permissions to its own keys, and perhaps to no others.
    std::string key = KeyNear(call.call.operation);
    Scan test{.range = {key, key}, .slots = sharding::SlotRange{*call.slot, *call.slot}};
    unsent_test_.emplace(call.shard, std::move(test));
  }
  return now + limits_.quiet_after;
}

void NodeLink::RequestShardMap() { map_wanted_ = true; }

void NodeLink::Flush(const RouteTable& routes) {
  const bool has_message = !outbox_.empty() || unsent_test_.has_value();
  if (!has_message && !map_wanted_) return;
  if (connection_ == nullptr) Connect();
  if (!open_) return;
  if (map_wanted_ && !map_requested_) {
    map_wanted_ = false;
    map_requested_ = true;
    connection_->RequestShardMap(limits_.try_timeout);
  }
  if (owed() >= limits_.max_unanswered) return outbox_.MarkCongested();
  if (!sending_ && has_message) SendBatch(routes);
}

void NodeLink::Connect() {
  open_ = sending_ = false;
  connection_ = channel_.Connect(endpoint_, *this);
}

void NodeLink::ProbeIfDue() {
  if (connection_ != nullptr || !breaker_.AllowsProbe(clock_.Now())) return;
  breaker_.Probe();
  Connect();
}

void NodeLink::SendBatch(const RouteTable& routes) {
  FLOTILLA_CHECK_LE(parked_, by_try_.size());
  const MonoTime now = clock_.Now();
  std::vector<OutgoingOperation> batch;
  size_t bytes = 0;
  const MonoTime late_before = LateBefore(now);
  while (PendingCall* call = outbox_.Next(late_before)) {
    FLOTILLA_CHECK(call->link == this && call->stage == PendingCall::Stage::kQueued);
    if (call->call.deadline <= now) {
      Remove(*call, now);  // its timer ends it
      continue;
    }
    const size_t payload = PayloadBytes(call->call.operation);
    const bool full =
        batch.size() >= limits_.max_batch_operations || bytes + payload > limits_.max_batch_bytes;
    if (full && !batch.empty()) {
      outbox_.MarkCongested();
      break;
    }
    bytes += payload;
    batch.push_back(Outgoing(*call, payload, routes, now));
    sent_.PushBack(*call);
  }
  // No call waits for its reply, which counts only as a sign of life.
  const auto test = std::exchange(unsent_test_, std::nullopt);
  if (test.has_value()) {
    OutgoingOperation& out = batch.emplace_back();
    out.id = next_try_++;
    out.operation = &test->second;
    out.shard = test->first;
    out.timeout = limits_.try_timeout;
  }
  if (batch.empty()) return;
  sending_ = true;
  connection_->Send(batch);
}

OutgoingOperation NodeLink::Outgoing(PendingCall& call, size_t payload, const RouteTable& routes,
                                     MonoTime now) {
  if (TakesSnapshot(call.call.operation)) call.extra_time = kTimeForSnapshot;
  call.stage = PendingCall::Stage::kSent;
  call.try_id = next_try_++;
  call.sent_at = now;
  call.sent_bytes = payload;
  unanswered_bytes_ += payload;
  ++call.tries;

  OutgoingOperation out;
  if (const auto* lock = std::get_if<AcquireLock>(&call.call.operation);
      lock != nullptr && lock->wait_until > now) {
    out.wait = std::min(lock->wait_until - now, limits_.longest_wait);
    call.parked_until = now + out.wait;
    // The calls that queue up behind this message count their silence from here.
    if (owed() == 0) busy_since_ = now;
    ++parked_;
  } else {
    ExpectReply(now);
  }
  by_try_.emplace(call.try_id, &call);
  out.id = call.try_id;
  out.operation = &call.call.operation;
  out.level = call.call.level;
  if (!IsSnapshotRead(call.call.operation)) out.shard = call.shard;
  const ShardRoute* route = routes.Find(out.shard);
  // A scan needs no version check, because each page states which slots it covers.
  if (route != nullptr && !std::holds_alternative<Scan>(call.call.operation)) {
    out.shard_version = route->descriptor.version;
  }
  if (call.session != nullptr) {
    out.session_token = call.session->token;
    out.sequence = call.sequence;
    out.acknowledged_below = call.session->acknowledged_below();
    // Otherwise the shard may forget the answer that a retry needs.
    FLOTILLA_CHECK_LE(out.acknowledged_below, out.sequence);
    out.first_try = !call.ambiguous;
  }
  // A try that ended behind the client's own backlog would only start over at the back.
  const Duration backlog = std::chrono::floor<std::chrono::seconds>(TransferTime());
  out.timeout = std::min(call.call.deadline - now,
                         limits_.try_timeout + backlog + call.extra_time + out.wait);
  out.traceparent = call.call.traceparent;
  return out;
}

void NodeLink::Break(const Status& why) {
  connection_.reset();
  open_ = sending_ = false;
  map_wanted_ = map_requested_ = is_tested_ = false;
  unsent_test_.reset();
  mismatch_ = IsMismatch(why, has_answered_) ? why : Status();
  broken_at_ = clock_.Now();
  breaker_.Fail(broken_at_, random_);
  by_try_.clear();
  unanswered_bytes_ = parked_ = 0;
  CallQueue sent;
  CallQueue unsent;
  sent.TakeAll(sent_);
  outbox_.MoveAllTo(unsent);
  owner_.OnLinkDown(*this, why, sent, unsent);
}

void NodeLink::GiveUp() {
  if (open_) {
    timeout_factor_ = std::min(2 * timeout_factor_, kTimeoutFactorMax);
    gave_up_at_ = clock_.Now();
  }
  Break(Status(StatusCode::kUnavailable, endpoint_ + " does not answer", reason::kUnreachable));
}

void NodeLink::OnOpen() {
  owner_.BeginEvents();
  open_ = true;
  heard_at_ = clock_.Now();
  breaker_.Connected();
  owner_.OnLinkOpen(*this);
  owner_.EndEvents();
}

void NodeLink::OnSent() {
  owner_.BeginEvents();
  sending_ = false;
  owner_.EndEvents();
}

void NodeLink::OnReplies(std::vector<Reply> replies) {
  owner_.BeginEvents();
  heard_at_ = clock_.Now();
  has_answered_ = true;
  is_tested_ = false;
  if (timeout_factor_ > 1 && heard_at_ - gave_up_at_ > kTimeoutFactorLasts) timeout_factor_ = 1;
  breaker_.Answered();
  // Of thousands of pending calls, few are still in the processor's cache.
  for (const Reply& reply : replies) {
    if (const auto found = by_try_.find(reply.id); found != by_try_.end()) Prefetch(*found->second);
  }
  for (Reply& reply : replies) {
    auto found = by_try_.find(reply.id);
    if (found == by_try_.end()) {
      // This reply belongs to an abandoned try. A retry of that write gets the same reply.
      const auto* error = std::get_if<ServerError>(&reply.outcome);
      if (error != nullptr) owner_.OnLinkLateRefusal(*this, *error);
      continue;
    }
    PendingCall& call = *found->second;
    Remove(call, heard_at_);
    owner_.OnLinkReply(*this, call, std::move(reply));
  }
  owner_.EndEvents();
}

void NodeLink::OnShardMap(StatusOr<ShardMap> map) {
  owner_.BeginEvents();
  map_requested_ = false;
  if (map.ok()) {
    heard_at_ = clock_.Now();
    has_answered_ = true;
    breaker_.Answered();
  }
  owner_.OnLinkShardMap(*this, std::move(map));
  owner_.EndEvents();
}

void NodeLink::OnClosed(const Status& why) {
  owner_.BeginEvents();
  Break(why);
  owner_.EndEvents();
}

}  // namespace flotilla::client
