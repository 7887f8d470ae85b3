// Turns the batches of a watch on an election's key into changes of leader.
#include <utility>

#include "client/shell/handles/waiting.h"
#include "flotilla/lock.h"

namespace flotilla {
inline namespace client_v1 {

StatusOr<Leader> Observer::Next() {
  while (true) {
    if (auto leader = Next(std::chrono::hours(1))) return *std::move(leader);
  }
}

std::optional<StatusOr<Leader>> Observer::Next(std::chrono::milliseconds limit) {
  const client::RealDeadline deadline(limit);
  while (changes_.empty()) {
    std::optional<StatusOr<WatchBatch>> batch = watcher_.Next(deadline.left().value_or(limit));
    if (!batch.has_value()) return std::nullopt;
    if (!batch->ok()) return StatusOr<Leader>(batch->status());
    Apply(**batch);
  }
  Leader leader = std::move(changes_.front());
  changes_.pop_front();
  return StatusOr<Leader>(std::move(leader));
}

void Observer::Apply(const WatchBatch& batch) {
  if (batch.reset) {
    current_ = {};
    listing_ = true;
  }
  for (const WatchEvent& event : batch.events) {
    current_ = event.type == WatchEvent::Type::kPut
                   ? Leader{true, event.entry.value, event.entry.created_version}
                   : Leader{};
    if (!listing_) Report();
  }
  if (batch.synced && std::exchange(listing_, false)) Report();
}

void Observer::Report() {
  const bool is_known = reported_.has_value() && reported_->elected == current_.elected &&
                        reported_->token == current_.token && reported_->value == current_.value;
  if (is_known) return;
  reported_ = current_;
  changes_.push_back(current_);
}

}  // namespace client_v1
}  // namespace flotilla
