#include "client/shell/transact/attempt_queue.h"

#include <algorithm>
#include <utility>

namespace flotilla {
inline namespace client_v1 {
namespace internal {

namespace {

// A function may be slow, or wait for another Transact, so the others go on after this time.
constexpr std::chrono::seconds kLongestTurn{1};

bool Invalidates(const TxKeys& writer, const TxKeys& reader) {
  const auto is_read = [&reader](const std::string& key) {
    return std::ranges::binary_search(reader.read, key);
  };
  const auto is_written = [&writer](const KeyRange& range) {
    const auto key = std::ranges::lower_bound(writer.written, range.from);
    return key != writer.written.end() && (range.to.empty() || *key < range.to);
  };
  return std::ranges::any_of(writer.written, is_read) ||
         std::ranges::any_of(reader.ranges, is_written);
}

bool Compete(const TxKeys& a, const TxKeys& b) { return Invalidates(a, b) || Invalidates(b, a); }

}  // namespace

AttemptQueue::Place::Place(AttemptQueue& queue, TxKeys keys)
    : queue_(queue), keys_(std::move(keys)) {
  MutexLock lock(queue_.mu_);
  for (const Place* earlier : queue_.places_) ahead_ += Compete(earlier->keys_, keys_) ? 1 : 0;
  queue_.places_.push_back(this);
}

AttemptQueue::Place::~Place() {
  if (queue_.is_inherited()) return;
  MutexLock lock(queue_.mu_);
  queue_.Remove(*this);
}

bool AttemptQueue::Place::AwaitTurn(Clock::time_point deadline) {
  MutexLock lock(queue_.mu_);
  while (ahead_ > 0) {
    const Clock::duration left = deadline - Clock::now();
    if (left <= Clock::duration::zero()) return false;
    if (!is_first_.WaitFor(queue_.mu_, std::min<Clock::duration>(left, kLongestTurn))) {
      queue_.RemoveOverdue();
    }
  }
  turn_began_ = Clock::now();
  return true;
}

bool AttemptQueue::HasRivalOf(const TxKeys& keys) {
  if (is_inherited()) return false;
  MutexLock lock(mu_);
  RemoveOverdue();
  return std::ranges::any_of(places_,
                             [&keys](const Place* place) { return Compete(place->keys_, keys); });
}

void AttemptQueue::PauseUntil(Clock::time_point end) {
  MutexLock lock(mu_);
  while (!closed_ && Clock::now() < end) has_closed_.WaitFor(mu_, end - Clock::now());
}

void AttemptQueue::Close() {
  MutexLock lock(mu_);
  closed_ = true;
  has_closed_.NotifyAll();
}

bool AttemptQueue::IsClosed() {
  MutexLock lock(mu_);
  return closed_;
}

void AttemptQueue::Remove(Place& place) {
  const auto found = std::ranges::find(places_, &place);
  if (found == places_.end()) return;
  for (auto later = places_.erase(found); later != places_.end(); ++later) {
    Place& other = **later;
    if (Compete(place.keys_, other.keys_) && --other.ahead_ == 0) other.is_first_.NotifyOne();
  }
}

void AttemptQueue::RemoveOverdue() {
  const Clock::time_point now = Clock::now();
  for (auto next = places_.begin(); next != places_.end();) {
    Place& place = **next++;
    if (now - place.turn_began_.value_or(now) >= kLongestTurn) Remove(place);
  }
}

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla
