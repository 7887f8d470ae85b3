// A *feed* reads the changes of one shard for all watches of this node, and keeps the latest in
// memory. It runs while any watch has keys in its slots, and divides when its shard splits.
//
// Applied changes are committed, so a feed reads without a read index. Its reads wait at the
// shard's leader, which is the first to apply. Only when the answers stop vouching for a recent
// state does the feed read linearizably.
#ifndef FLOTILLA_SERVER_CORE_WATCH_CHANGE_FEEDS_H_
#define FLOTILLA_SERVER_CORE_WATCH_CHANGE_FEEDS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/executor.h"
#include "base/lifetime.h"
#include "base/limit.h"
#include "kv/history.h"
#include "node/node.h"
#include "server/core/gateway/shard_ranges.h"
#include "server/core/watch/watch_index.h"
#include "server/core/watch/watched_range.h"
#include "sharding/slot.h"

namespace flotilla::server {

// Tells when the requests of a feed or a watch have failed for too long. The watches then end, so
// that their callers can try another node.
class FailureStreak {
 public:
  FLOTILLA_LIMIT(Duration, kLimit, 5s, 2s);
  // A shortage of memory usually passes, and only delays the watches meanwhile.
  FLOTILLA_LIMIT(Duration, kOverloadLimit, 1min, 5s);
  FLOTILLA_LIMIT(Duration, kRetryDelay, 50ms, 10ms);

  bool is_running() const { return since_.has_value(); }
  void Reset() { *this = {}; }
  // Returns the error for the callers, or nullopt if the request should be retried.
  std::optional<node::Error> Add(const node::Error& error, MonoTime sent, MonoTime now);

 private:
  std::optional<MonoTime> since_;
  MonoTime overloaded_at_ = MonoTime::min();  // the last time
};

// The context of a request that the node makes for its watches.
node::RequestContext ContextOfWatchRequest(MonoTime now);

class ChangeFeed {
 public:
  const sharding::SlotRange& slots() const { return slots_; }
  // Whether the shard answers. Watches send it no requests of their own otherwise.
  bool is_live() const { return end_.has_value() && !failures_.is_running(); }
  // The feed has read all changes up to this revision, if it has read anything.
  const std::optional<uint64_t>& end() const { return end_; }
  // Those include every change to the range that was acknowledged before this time.
  MonoTime FreshAsOf(const WatchedRange& range) const;

  // Returns the changes that follow the position. Returns nullopt if they are no longer in memory,
  // if one of them was undecided, or if the shard may have stopped recording the range.
  std::optional<kv::ChangePage> Read(const WatchedRange& range, const CursorPosition& position,
                                     size_t max_bytes) const;

 private:
  friend class ChangeFeeds;

  // Keys that a transaction has yet to change, although it may have been acknowledged.
  struct OpenTxn {
    uint64_t number = 0;
    kv::KeySpan keys;
    MonoTime not_before;  // it was not acknowledged before this time
  };

  // The result's state is fresh as of `time`, and the feed has all its changes.
  void NoteFreshness(kv::ReadResult& result, MonoTime time);
  void Append(kv::ChangePage page, size_t kept_bytes);
  void RestartAt(std::optional<uint64_t> revision);

  sharding::SlotRange slots_;
  // The pages hold all changes after `begin_`, up to `end_`.
  std::deque<std::shared_ptr<const kv::ChangePage>> pages_;
  size_t bytes_ = 0;
  uint64_t begin_ = 0;
  std::optional<uint64_t> end_;
  // These describe the newest state of which the feed has all changes.
  MonoTime fresh_as_of_ = MonoTime::min();
  uint64_t fresh_revision_ = 0;
  std::vector<OpenTxn> open_txns_;  // ascending by number
  FailureStreak failures_;
};

// Lives on the node's executor. All references outlive it.
class ChangeFeeds {
 public:
  ChangeFeeds(node::Node& node, Executor& executor, const Clock& clock, const WatchIndex& readers)
      : node_(node), executor_(executor), clock_(clock), readers_(readers), shards_(node) {}

  // Returns the slot's feed, which is started if necessary. Do not keep the reference.
  const ChangeFeed& Of(sharding::Slot slot);
  size_t KnownShardCount();

 private:
  void PullAt(MonoTime when, sharding::Slot first);
  void Pull(sharding::Slot first);
  void OnPage(ChangeFeed& feed, node::ReadReply reply, MonoTime sent);
  void OnLostChanges(sharding::Slot first);
  void OnFailure(ChangeFeed& feed, const node::Error& error, MonoTime sent);
  void WakeAllReaders(const ChangeFeed& feed) const;

  node::Node& node_;
  Executor& executor_;
  const Clock& clock_;
  const WatchIndex& readers_;
  ShardRanges shards_;
  // By first slot; disjoint. Each has exactly one pull under way or scheduled.
  std::map<sharding::Slot, ChangeFeed> feeds_;
  Lifetime lifetime_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_CHANGE_FEEDS_H_
