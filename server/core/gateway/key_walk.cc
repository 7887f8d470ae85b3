#include "server/core/gateway/key_walk.h"

#include <algorithm>
#include <utility>

namespace flotilla::server {

void KeyWalk::Walk(kv::ScanPage page, WalkPosition position) {
  page_ = std::move(page);
  position_ = std::move(position);
  Run();
}

std::vector<sharding::SlotRange> KeyWalk::MissingSlots() {
  if (position_.empty()) return {};
  return {position_.back().slots};
}

// KeyWalk never calls LearnShard, so `slot_ranges` has one element.
void KeyWalk::Send(std::vector<sharding::SlotRange> slot_ranges) {
  kv::ScanPage page = page_;
  page.slots = slot_ranges.front();
  page.from = std::max(page.from, position_.back().from);
  if (!page.to.empty()) page.from = std::min(page.from, page.to);
  Read(std::move(page));
}

// A page covers only the slots of the shard that has answered. The others stay where they were.
void KeyWalk::OnReply(node::ReadReply reply) {
  if (!reply.error.ok()) return Continue(reply.error);
  const kv::ReadResult& page = reply.result;
  sharding::SlotRange read = position_.back().slots;
  if (page.slot_range->last < read.last) {
    position_.back().slots.first.value = page.slot_range->last.value + 1;
    read.last = page.slot_range->last;
  } else {
    position_.pop_back();
  }
  if (page.resume_key.has_value()) position_.push_back({read, *page.resume_key});
  OnPage(std::move(reply.result));
}

}  // namespace flotilla::server
