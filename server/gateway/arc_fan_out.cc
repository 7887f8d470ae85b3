#include "server/gateway/arc_fan_out.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "sharding/arc_cover.h"

namespace flotilla::server {

void ArcFanOut::Run() {
  FLOTILLA_CHECK(!is_running_ && unanswered_ == 0);
  is_running_ = true;
  NextRound();
}

void ArcFanOut::NextRound() {
  std::vector<sharding::Arc> arcs = MissingSlots();
  if (!shards_.empty()) arcs = sharding::CutAlong(arcs, shards_);
  if (arcs.empty()) return Finish({});
  unanswered_ = arcs.size();
  Send(std::move(arcs));
}

void ArcFanOut::OnAnswered(const node::Error& error) {
  FLOTILLA_CHECK(unanswered_ > 0);
  --unanswered_;
  if (!is_running_) return;
  if (!error.ok()) return Finish(error);
  if (unanswered_ == 0) NextRound();
}

void ArcFanOut::Finish(const node::Error& error) {
  is_running_ = false;
  OnDone(error);
}

// After a split the new arcs replace what they overlap.
void ArcFanOut::LearnShard(const sharding::Arc& arc) {
  std::erase_if(shards_, [&](const sharding::Arc& known) {
    return sharding::Overlap(known, arc).has_value();
  });
  shards_.insert(std::ranges::upper_bound(shards_, arc.first, {}, &sharding::Arc::first), arc);
}

size_t ArcFanOut::EstimatedShardCount() const {
  size_t slots = 0;
  for (const sharding::Arc& arc : shards_) slots += arc.last.value - arc.first.value + 1U;
  return slots == 0 ? 1 : sharding::kSlotCount * shards_.size() / slots;
}

}  // namespace flotilla::server
