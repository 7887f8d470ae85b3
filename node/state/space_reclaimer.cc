#include "node/state/space_reclaimer.h"

#include <chrono>
#include <optional>
#include <utility>

namespace flotilla::node {

namespace {

// The pause after a part, as a multiple of the time that the part took.
constexpr int kPause = 3;
// The delay before a failed part is retried.
constexpr Duration kLater = std::chrono::seconds(10);

}  // namespace

SpaceReclaimer::SpaceReclaimer(Clock& clock, SequenceSource& sequences, Executor& home)
    : clock_(clock), home_(home), bulk_(sequences.NewSequence(SequenceSource::Use::kBulk, home)) {}

SpaceReclaimer::~SpaceReclaimer() { home_.Cancel(pause_); }

void SpaceReclaimer::Add(State state) {
  queue_.push_back({.state = std::move(state), .from = {}});
  BeginPart();
}

void SpaceReclaimer::BeginPart() {
  while (!busy_ && !queue_.empty()) {
    Work work = std::move(queue_.front());
    queue_.pop_front();
    std::shared_ptr<storage::Engine> state = work.state();
    if (state == nullptr) continue;
    busy_ = true;
    auto next = std::make_shared<std::optional<std::string>>();
    const std::string from = work.from;
    bulk_->Run(
        [state = std::move(state), from, next]() mutable {
          *next = state->ReclaimSpace(from);
          state.reset();
        },
        [this, next, from, state = std::move(work.state), began = clock_.Now()]() mutable {
          const bool later = *next == from;
          // A state that waits for room lets the others go first, which may free some.
          const auto place = later ? queue_.end() : queue_.begin();
          if (next->has_value()) queue_.insert(place, {.state = std::move(state), .from = **next});
          Pause(later ? kLater : kPause * (clock_.Now() - began));
        });
  }
}

void SpaceReclaimer::Pause(Duration time) {
  pause_ = home_.PostAt(clock_.Now() + time, [this] {
    pause_ = 0;
    busy_ = false;
    BeginPart();
  });
}

}  // namespace flotilla::node
