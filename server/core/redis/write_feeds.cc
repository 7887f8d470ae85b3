#include "server/core/redis/write_feeds.h"

#include <iterator>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/field_codec.h"
#include "base/limit.h"

namespace flotilla::server::redis {

namespace {

// A lost message or an unresponsive leader is noticed only after this wait.
FLOTILLA_LIMIT(uint32_t, kFeedWaitMs, 500, 100);
FLOTILLA_LIMIT(Duration, kFeedTimeout, 3s, 1s);
FLOTILLA_LIMIT(Duration, kFeedRetryDelay, 100ms, 20ms);
// Without this pause, a shard that is busy with other keys would answer after each of its batches.
FLOTILLA_LIMIT(Duration, kPauseAfterOtherKeys, 2ms, 1ms);

}  // namespace

void WriteFeeds::Follow(sharding::Slot slot) {
  shards_.ranges().Refresh(gateway_.clock().Now());
  const sharding::SlotRange shard = shards_.ranges().Find(slot).slot_range;
  CutBefore(shard.first.value);
  CutBefore(shard.last.value + 1);
  const auto& [first, feed] = *std::prev(feeds_.upper_bound(slot));
  if (!feed.is_running) PullAfter(Duration(0), first);
}

// The new feed begins with a gap, because its shard has a log of its own.
void WriteFeeds::CutBefore(uint32_t slot) {
  const sharding::Slot first{static_cast<uint16_t>(slot)};
  if (slot < sharding::kSlotCount && feeds_.try_emplace(first).second)
    PullAfter(Duration(0), first);
}

sharding::SlotRange WriteFeeds::SlotsOf(sharding::Slot first) const {
  sharding::SlotRange slots{.first = first};
  if (const auto next = feeds_.upper_bound(first); next != feeds_.end())
    slots.last.value = next->first.value - 1;
  return slots;
}

void WriteFeeds::PullAfter(Duration pause, sharding::Slot first) {
  feeds_.at(first).is_running = true;
  Task pull = lifetime_.Guard([this, first] { Pull(first); });
  if (pause == Duration(0)) return gateway_.executor().Post(std::move(pull));
  gateway_.executor().PostAt(gateway_.clock().Now() + pause, std::move(pull));
}

void WriteFeeds::Pull(sharding::Slot first) {
  Feed& feed = feeds_.at(first);
  feed.is_running = listener_.WaitsIn(SlotsOf(first));
  if (!feed.is_running) return;
  gateway_.node().Read(
      {.context = node::NodeRequestUntil(gateway_.clock().Now() + kFeedTimeout),
       .level = node::ReadLevel::kStale,
       .read = {.operation = kv::AwaitWrites{SlotsOf(first), feed.after, kFeedWaitMs}}},
      lifetime_.Guard([this, first](const node::ReadReply& reply) {
        if (!reply.error.ok()) return PullAfter(kFeedRetryDelay, first);
        OnResult(first, reply.result);
      }));
}

void WriteFeeds::OnResult(sharding::Slot first, const kv::ReadResult& result) {
  CutBefore(result.slot_range.value().last.value + 1);
  feeds_.at(first).after = result.applied;
  bool is_awaited = false;
  if (result.rows.empty()) {
    is_awaited = listener_.OnWritten({first, 0}, {SlotsOf(first).last, UINT32_MAX});
  } else {
    Decoder in(result.rows.front().value().value);
    std::vector<kv::KeyDigest> keys;
    FieldReader{in}(keys);
    for (const kv::KeyDigest& key : keys) is_awaited |= listener_.OnWritten(key, key);
  }
  PullAfter(is_awaited ? Duration(0) : kPauseAfterOtherKeys, first);
}

}  // namespace flotilla::server::redis
