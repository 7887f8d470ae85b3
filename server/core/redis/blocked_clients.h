// The clients of a node that wait in BLPOP, BLMOVE, BZPOPMIN, XREAD BLOCK and their relatives
// (decision 51). Waiting stays out of the log. Only an ordinary pop, in a session, takes an
// element.
//
//   Begin --> check the keys --all empty--> wait in their queues --a write--> read the length once
//     |            |                             ^                                  |
//     |            '--one has elements--> pop --nil                                 |
//     '--the first key has a backlog------^ ^-----------the oldest waiters----------'
//
// No wake-up is lost, because a queue with waiters reads its length again after every write that
// WriteFeeds reports, and after every pop.
#ifndef FLOTILLA_SERVER_CORE_REDIS_BLOCKED_CLIENTS_H_
#define FLOTILLA_SERVER_CORE_REDIS_BLOCKED_CLIENTS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "base/lifetime.h"
#include "server/core/redis/vocabulary.h"
#include "server/core/redis/write_feeds.h"

namespace flotilla::server::redis {

struct Client;

// Lives on the node's executor.
class BlockedClients final : private WriteFeeds::Listener {
 public:
  explicit BlockedClients(ShardCaller& shards);
  ~BlockedClients() override;

  // Precondition: BlockingCommand::MayBlock. `done` keeps the client alive.
  void Begin(Client& client, const Words& words, absl::AnyInvocable<void(Reply)> done);
  // Ends the client's wait with `reply`, unless a call that is under way brings another.
  void Release(const Client& client, const Reply& reply);
  // Call it after setting Client::hung_up_at.
  void OnHangUp(const Client& client) { Release(client, ""); }
  // Releases all clients, and lets no more wait.
  void Stop();

  // A client counts as blocked once it has found its keys empty.
  bool IsBlocked(const Client& client) const;
  size_t count() const { return blocked_; }

 private:
  struct Waiter;
  struct QueueId {
    kv::KeyDigest digest;
    uint32_t database = 0;
    kv::ValueType type{};
    std::string key{};

    friend auto operator<=>(const QueueId&, const QueueId&) = default;
  };
  // The waiters for one key.
  struct Queue {
    bool IsUnused() const { return users == 0 && !is_reading; }

    const QueueId* id = nullptr;
    std::map<uint64_t, Waiter*> idle;  // by arrival; they have no call under way
    size_t users = 0;                  // including the other waiters
    size_t pops = 0;                   // under way
    uint64_t writes = 0;               // reported so far
    bool needs_read = false;           // it may have elements for which nobody was woken
    bool is_reading = false;
    bool has_backlog = false;  // the last pop has succeeded without waiting
  };

  // The steps of a waiter. Each ends in another, and Finish destroys the waiter.
  void Check(Waiter& waiter);
  void OnChecked(Waiter& waiter);
  void TryNextKey(Waiter& waiter);
  void Pop(Waiter& waiter, size_t key);
  void OnPopped(Waiter& waiter, size_t key, Reply reply);
  void Wait(Waiter& waiter);
  void Finish(Waiter& waiter, Reply reply);

  void ServeSoon(Queue& queue, Duration delay = {});
  void ReadLength(Queue& queue);
  void OnLength(Queue& queue, const node::ReadReply& reply);
  void WakeOldest(Queue& queue, size_t length);
  bool WaitsIn(sharding::SlotRange slots) const override;
  bool OnWritten(kv::KeyDigest first, kv::KeyDigest last) override;
  void TickLater();
  void Tick();

  ShardCaller& shards_;
  Gateway& gateway_ = shards_.gateway();
  WriteFeeds feeds_{shards_, *this};
  std::map<QueueId, Queue> queues_;
  std::map<uint64_t, std::unique_ptr<Waiter>> waiters_;  // by client
  uint64_t arrivals_ = 0;
  size_t blocked_ = 0;
  bool awaits_tick_ = false;
  bool is_stopping_ = false;
  Lifetime lifetime_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_BLOCKED_CLIENTS_H_
