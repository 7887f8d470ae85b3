#include "server/core/redis/blocked_clients.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "node/api/errors.h"
#include "server/core/gateway/joint_admission.h"
#include "server/core/redis/blocking_command.h"
#include "server/core/redis/login.h"
#include "server/core/redis/script_commands.h"
#include "server/core/redis/slot_routing.h"

namespace flotilla::server::redis {

namespace {

FLOTILLA_LIMIT(Duration, kLengthTimeout, 3s, 1s);
FLOTILLA_LIMIT(Duration, kLengthRetryDelay, 250ms, 20ms);

// Runs one write, which takes effect once however often it is retried.
void RunWrite(Client& client, Words words, ReplyTo done) {
  const kv::redis::Command& command = *kv::redis::FindCommand(words[0]);
  if (NeedsJob(command, words))
    return RunOneStep(client, {.words = std::move(words)}, std::move(done));
  const sharding::Slot slot = sharding::SlotOf(command.RoutingKey(words));
  Call call{.resp3 = client.resp3};
  call.commands.push_back(std::move(words));
  client.service.shards->Write(
      client.AsCaller(), slot, std::move(call),
      [done = std::move(done)](node::WriteReply reply) mutable {
        const node::Error error = ErrorOf(reply);
        done(error.ok() ? *std::move(reply.result.nested.at(0).value) : ToReply(error));
      });
}

}  // namespace

struct BlockedClients::Waiter {
  bool ReadsStreams() const { return command.type() == kv::ValueType::kStream; }
  // In one slot, the shard chooses the key itself, which makes the priority atomic.
  bool PopsFromAllKeys() const { return is_in_one_slot && !is_blocked && !has_skipped_key; }
  uint64_t CountWrites() const {
    uint64_t writes = 0;
    for (const Queue* queue : queues) writes += queue->writes;
    return writes;
  }
  // Returns whether it was idle.
  bool LeaveQueues() const {
    size_t places = 0;
    for (Queue* const queue : queues) places += queue->idle.erase(arrival);
    return places > 0;
  }

  Client& client;
  BlockingCommand command;
  ReplyTo done;
  const uint64_t arrival;
  const bool is_in_one_slot = !command.definition().SpansSlots(command.words());
  std::vector<Queue*> queues{};  // one for each key
  TimerId timer = 0;
  bool is_blocked = false;
  bool has_timed_out = false;
  std::optional<Reply> release{};
  // It has left a key to older waiters. A timeout says that the key was empty, and so needs a
  // check.
  bool has_skipped_key = false;

  // These describe the current check.
  size_t next_key = 0;
  std::vector<Reply> replies{};  // by key; empty unless the reads were sent
  size_t reads_left = 0;
  size_t reply_bytes = 0;
  uint64_t writes_before = 0;
};

BlockedClients::BlockedClients(ShardCaller& shards) : shards_(shards) {}
BlockedClients::~BlockedClients() = default;

void BlockedClients::Begin(Client& client, const Words& words, ReplyTo done) {
  BlockingCommand command(words);
  Parts parts;
  std::optional<Reply> refusal = RefuseUnconfirmed(client);
  if (!refusal.has_value()) refusal = Route(client, command.definition(), words, parts);
  if (is_stopping_) refusal = ToReply(node::ShuttingDown());
  if (refusal.has_value()) return done(*std::move(refusal));
  Waiter& waiter = *(waiters_[client.id] = std::make_unique<Waiter>(
                         Waiter{client, std::move(command), std::move(done), ++arrivals_}));
  if (client.hung_up_at.has_value()) return Finish(waiter, "");
  for (const std::string& key : waiter.command.keys()) {
    const kv::KeyDigest digest = kv::KeyDigest::Of(client.database, key);
    auto& [id, queue] =
        *queues_.try_emplace({digest, client.database, waiter.command.type(), key}).first;
    queue.id = &id;
    ++queue.users;
    waiter.queues.push_back(&queue);
  }
  TickLater();
  if (const std::optional<Duration> timeout = waiter.command.timeout()) {
    waiter.timer = gateway_.executor().PostAt(gateway_.clock().Now() + *timeout,
                                              lifetime_.Guard([this, &waiter] {
                                                waiter.has_timed_out = true;
                                                if (waiter.LeaveQueues()) Wait(waiter);
                                              }));
  }
  // The consumers of a busy key need no reads of their own.
  Queue& first = *waiter.queues.front();
  if (first.idle.empty()) return first.has_backlog ? Pop(waiter, 0) : Check(waiter);
  const bool is_busy = first.pops > 0 || first.is_reading;
  if (!is_busy || waiter.queues.size() > 1 || waiter.ReadsStreams()) return Check(waiter);
  waiter.has_skipped_key = first.needs_read = true;
  Wait(waiter);
}

// Reads the keys of each slot atomically, in the client's name.
void BlockedClients::Check(Waiter& waiter) {
  std::map<sharding::Slot, std::vector<size_t>> keys_by_slot;
  for (size_t key = 0; key < waiter.queues.size(); ++key)
    keys_by_slot[waiter.queues[key]->id->digest.slot].push_back(key);
  waiter.has_skipped_key = false;
  waiter.next_key = waiter.reply_bytes = 0;
  waiter.replies.assign(waiter.queues.size(), {});
  waiter.reads_left = keys_by_slot.size();
  waiter.writes_before = waiter.CountWrites();
  const auto joint = keys_by_slot.size() > 1 ? std::make_shared<JointAdmission>() : nullptr;
  for (auto& [slot, in_slot] : keys_by_slot) {
    Call call{.is_transaction = true, .resp3 = waiter.client.resp3};
    for (const size_t key : in_slot) call.commands.push_back(waiter.command.ReadOf(key));
    auto on_reply = [this, &waiter, keys = std::move(in_slot)](node::ReadReply reply) {
      auto& rows = reply.result.rows;
      waiter.reply_bytes += reply.result.ByteSize();
      if (waiter.reply_bytes > kv::redis::kReplyBytesMax) rows.clear();
      for (size_t i = 0; i < keys.size(); ++i) {
        Reply& stored = waiter.replies[keys[i]];
        stored = i < rows.size() ? std::move(rows[i]->value) : kv::redis::kReplyTooLarge;
        if (!reply.error.ok()) stored = ToReply(reply.error);
      }
      if (--waiter.reads_left == 0) OnChecked(waiter);
    };
    shards_.Read(waiter.client.AsCaller(joint), {.operation = kv::redis::ReadCall{std::move(call)}},
                 node::ReadLevel::kLinearizable, lifetime_.Guard(std::move(on_reply)));
  }
}

void BlockedClients::OnChecked(Waiter& waiter) {
  if (!waiter.ReadsStreams()) return TryNextKey(waiter);
  const Client& client = waiter.client;
  // As in Redis, a key that gets another type does not end the wait.
  if (waiter.is_blocked)
    std::ranges::replace(waiter.replies, Reply(kv::redis::kWrongType), Null(client.resp3));
  std::optional<Reply> entries = waiter.command.TakeEntries(waiter.replies, client.resp3);
  if (!entries.has_value()) return Wait(waiter);
  Finish(waiter, WithinBudget(client, *std::move(entries), /*writes=*/false));
}

void BlockedClients::TryNextKey(Waiter& waiter) {
  while (waiter.next_key < waiter.replies.size() && !waiter.release.has_value()) {
    const size_t key = waiter.next_key++;
    if (IsError(waiter.replies[key])) return Finish(waiter, waiter.replies[key]);
    const size_t length = LengthIn(waiter.replies[key]);
    if (length == 0) continue;
    Queue& queue = *waiter.queues[key];
    WakeOldest(queue, length);
    if (queue.idle.empty() || waiter.has_timed_out) return Pop(waiter, key);
    waiter.has_skipped_key = true;
  }
  Wait(waiter);
}

void BlockedClients::Pop(Waiter& waiter, size_t key) {
  ++waiter.queues[key]->pops;
  // A popped element is always delivered, so the budget must be checked first.
  if (gateway_.budget().free() == 0) {
    return gateway_.executor().Post(lifetime_.Guard(
        [this, &waiter, key] { OnPopped(waiter, key, OverBudget(/*has_written=*/false)); }));
  }
  RunWrite(waiter.client,
           waiter.PopsFromAllKeys() ? waiter.command.words() : waiter.command.PopFrom(key),
           lifetime_.Guard(
               [this, &waiter, key](Reply reply) { OnPopped(waiter, key, std::move(reply)); }));
}

void BlockedClients::OnPopped(Waiter& waiter, size_t key, Reply reply) {
  Queue& queue = *waiter.queues[key];
  --queue.pops;
  queue.has_backlog = !IsNil(reply) && !IsError(reply) && !waiter.is_blocked;
  // The last read may have counted this pop twice, or the pop has failed and left its element.
  queue.needs_read = true;
  ServeSoon(queue);
  if (IsNil(reply)) {
    if (waiter.PopsFromAllKeys()) return Wait(waiter);
    return waiter.is_blocked || !waiter.replies.empty() ? TryNextKey(waiter) : Check(waiter);
  }
  std::optional<Words> push;
  if (waiter.client.hung_up_at.has_value()) push = waiter.command.PushBack(reply);
  if (!push.has_value()) return Finish(waiter, std::move(reply));
  RunWrite(waiter.client, *std::move(push),
           lifetime_.Guard([this, &waiter](const Reply&) { Finish(waiter, ""); }));
}

void BlockedClients::Wait(Waiter& waiter) {
  waiter.replies.clear();
  if (waiter.release.has_value()) return Finish(waiter, *waiter.release);
  if (waiter.has_timed_out) {
    if (waiter.has_skipped_key) return Check(waiter);
    return Finish(waiter, kv::redis::NullArray(waiter.client.resp3));
  }
  if (!std::exchange(waiter.is_blocked, true)) ++blocked_;
  if (waiter.ReadsStreams() && waiter.CountWrites() != waiter.writes_before) return Check(waiter);
  for (Queue* const queue : waiter.queues) {
    queue->idle.emplace(waiter.arrival, &waiter);
    feeds_.Follow(queue->id->digest.slot);
    ServeSoon(*queue);
  }
}

// An empty reply ends the connection, whose later commands must not run.
void BlockedClients::Finish(Waiter& waiter, Reply reply) {
  gateway_.executor().Cancel(waiter.timer);
  if (waiter.is_blocked) --blocked_;
  for (Queue* const queue : waiter.queues) {
    --queue->users;
    if (queue->IsUnused() && !queue->has_backlog) queues_.erase(queues_.find(*queue->id));
  }
  waiter.client.quits |= reply.empty();
  // The connection's next command may block too, and must not find the queues half changed.
  gateway_.executor().Post([done = std::move(waiter.done), reply = std::move(reply)]() mutable {
    done(std::move(reply));
  });
  waiters_.erase(waiter.client.id);
}

void BlockedClients::Release(const Client& client, const Reply& reply) {
  const auto found = waiters_.find(client.id);
  if (found == waiters_.end()) return;
  Waiter& waiter = *found->second;
  waiter.release = reply;
  if (waiter.LeaveQueues()) Finish(waiter, reply);
}

void BlockedClients::Stop() {
  is_stopping_ = true;
  for (auto next = waiters_.begin(); next != waiters_.end();)
    Release((next++)->second->client, ToReply(node::ShuttingDown()));
}

bool BlockedClients::IsBlocked(const Client& client) const {
  const auto found = waiters_.find(client.id);
  return found != waiters_.end() && found->second->is_blocked;
}

// The pops and the writes of one turn share a read.
void BlockedClients::ServeSoon(Queue& queue, Duration delay) {
  if (!queue.needs_read || queue.idle.empty() || std::exchange(queue.is_reading, true)) return;
  Task read = lifetime_.Guard([this, &queue] { ReadLength(queue); });
  if (delay == Duration(0)) return gateway_.executor().Post(std::move(read));
  gateway_.executor().PostAt(gateway_.clock().Now() + delay, std::move(read));
}

// The waiters may belong to several users, so the node reads in its own name.
void BlockedClients::ReadLength(Queue& queue) {
  queue.needs_read = false;
  Call call{.commands = {LengthCommand(queue.id->type, queue.id->key)}};
  gateway_.node().Read(
      {.context = node::NodeRequestUntil(gateway_.clock().Now() + kLengthTimeout),
       .read = {.keyspace = queue.id->database, .operation = kv::redis::ReadCall{std::move(call)}}},
      lifetime_.Guard([this, &queue](const node::ReadReply& reply) { OnLength(queue, reply); }));
}

void BlockedClients::OnLength(Queue& queue, const node::ReadReply& reply) {
  if (!reply.error.ok()) {
    queue.needs_read = true;
  } else if (const Reply& length = reply.result.rows.at(0)->value; !IsError(length)) {
    WakeOldest(queue, LengthIn(length));
  } else {
    // The key has another type, which is an error for those who have never seen it empty.
    for (auto next = queue.idle.begin(); next != queue.idle.end();) {
      Waiter& waiter = *(next++)->second;
      if (waiter.has_skipped_key && waiter.LeaveQueues()) Check(waiter);
    }
  }
  queue.is_reading = false;
  ServeSoon(queue, reply.error.ok() ? Duration(0) : kLengthRetryDelay);
}

void BlockedClients::WakeOldest(Queue& queue, size_t length) {
  while (queue.pops < length && !queue.idle.empty()) {
    Waiter& waiter = *queue.idle.begin()->second;
    waiter.LeaveQueues();
    Pop(waiter, std::ranges::find(waiter.queues, &queue) - waiter.queues.begin());
  }
  // A waiter that is busy with another key, or with an older read, may come back.
  queue.needs_read |= queue.pops < length;
}

bool BlockedClients::WaitsIn(sharding::SlotRange slots) const {
  auto next = queues_.lower_bound({{slots.first}});
  for (; next != queues_.end() && next->first.digest.slot <= slots.last; ++next) {
    if (!next->second.idle.empty()) return true;
  }
  return false;
}

bool BlockedClients::OnWritten(kv::KeyDigest first, kv::KeyDigest last) {
  bool is_awaited = false;
  auto next = queues_.lower_bound({first});
  for (; next != queues_.end() && next->first.digest <= last; ++next) {
    auto& [id, queue] = *next;
    is_awaited = true;
    ++queue.writes;
    // Reading a stream takes nothing from it, so all its waiters wake.
    while (id.type == kv::ValueType::kStream && !queue.idle.empty()) {
      Waiter& waiter = *queue.idle.begin()->second;
      waiter.LeaveQueues();
      Check(waiter);
    }
    queue.needs_read = id.type != kv::ValueType::kStream;
    ServeSoon(queue);
  }
  return is_awaited;
}

void BlockedClients::TickLater() {
  if (queues_.empty() || std::exchange(awaits_tick_, true)) return;
  gateway_.executor().PostAt(gateway_.clock().Now() + 1s, lifetime_.Guard([this] { Tick(); }));
}

// Every pop is authorized by itself. This tells a client of a revocation while its keys stay empty.
void BlockedClients::Tick() {
  awaits_tick_ = false;
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    const Waiter& waiter = *(next++)->second;
    std::optional<Reply> refusal = RefuseUnauthenticated(waiter.client);
    if (!refusal.has_value())
      refusal = RefuseForbidden(waiter.client, waiter.command.definition(), waiter.command.words());
    if (refusal.has_value()) Release(waiter.client, *refusal);
  }
  std::erase_if(queues_, [](const auto& entry) { return entry.second.IsUnused(); });
  TickLater();
}

}  // namespace flotilla::server::redis
