// Watches: every change to a key or a range, once and without gaps. They need cluster version 3.
//
//   for (auto& batch : client.Watch(KeyRange::Prefix("config/"), {.initial_state = true})) {
//     if (!batch.ok()) return batch.status();
//     if (batch->reset) rows.clear();
//     for (const WatchEvent& event : batch->events) Apply(event, rows);
//   }
//
// A watch resumes by itself on another node when its node fails. It has no thread of its own, and
// it may outlive its client: it then ends with reason::kClientClosed.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_WATCH_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_WATCH_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/export.h"
#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {

struct WatchOptions {
  // Without a cursor, the watch first reports the existing keys as kPut events.
  bool initial_state = false;
  // Resumes after the batch that had this cursor. The key or range must be the same.
  std::string cursor{};
  // An idle watch gets a batch without events at this interval, from 100 ms to a minute. A node
  // that misses it by some seconds counts as failed. 0: 10 seconds.
  std::chrono::milliseconds progress_interval{0};
  // If the changes after the cursor are gone, the watch reports the existing keys again, starting
  // with WatchBatch::reset. Otherwise it ends with reason::kCompacted.
  bool list_if_compacted = false;
  // The watch fails if its first batch takes longer. 0: the client's default.
  std::chrono::milliseconds timeout{0};
  // Later, it fails if no node serves it for this long. 0: it keeps trying.
  std::chrono::milliseconds resume_timeout{0};
};

struct WatchEvent {
  enum class Type : uint8_t {
    kPut = 1,
    kDelete = 2,
    // The key's TTL or its lease has run out. The event may trail the key's disappearance.
    kExpire = 3,
  };
  Type type = Type::kPut;
  // For kDelete and kExpire, only the key and the version of the deletion are set.
  Entry entry{};
};

// A watch reports the changes that follow its first batch, so wait for that one before you rely on
// seeing a write. The first batch may have no events.
struct WatchBatch {
  // Within one hash slot, events are in order, and those of one command are adjacent. A transaction
  // across slots may arrive in several batches.
  std::vector<WatchEvent> events{};
  // The position after these events. It is empty while the initial state is being sent.
  std::string cursor{};
  // The events so far add up to the initial state, or none was requested. Exactly the batches with
  // a cursor have this flag.
  bool synced = false;
  // The batch ends inside a command of more than 4 MiB, and the next one continues it.
  bool partial = false;
  // The initial state begins, or begins again, with this batch. Discard all rows from before.
  bool reset = false;
  // Every change that was acknowledged longer ago than this has been reported. It includes the time
  // that the batch has spent in the network and in buffers. nullopt: unknown.
  std::optional<std::chrono::milliseconds> lag{};
};

// Runs on the client's thread, which serves all calls, so it must not block. An error is final.
using WatchCallback = std::function<void(StatusOr<WatchBatch>)>;

namespace internal {

class WatchState;

// Iterates over what source.Next() returns. An error is the last element, except that the source's
// Cancel ends the iteration without one.
template <typename Source, typename T>
class NextIterator {
 public:
  using iterator_category = std::input_iterator_tag;
  using value_type = StatusOr<T>;
  using difference_type = std::ptrdiff_t;
  using pointer = StatusOr<T>*;
  using reference = StatusOr<T>&;

  NextIterator() = default;
  explicit NextIterator(Source* source) : source_(source) { ++*this; }

  reference operator*() const { return *current_; }
  pointer operator->() const { return &*current_; }
  NextIterator& operator++() {
    if (!failed_) current_.emplace(source_->Next());
    if (failed_ || current_->status().reason() == reason::kCancelled) source_ = nullptr;
    failed_ = !current_->ok();
    return *this;
  }
  void operator++(int) { ++*this; }
  friend bool operator==(const NextIterator& a, const NextIterator& b) {
    return a.source_ == b.source_;
  }
  friend bool operator!=(const NextIterator& a, const NextIterator& b) { return !(a == b); }

 private:
  Source* source_ = nullptr;  // null: the end
  bool failed_ = false;
  mutable std::optional<StatusOr<T>> current_;
};

}  // namespace internal

// A watch whose batches the consumer fetches, from one thread at a time. The client reads only a
// few batches ahead, so a slow consumer costs bounded memory. Destroying the watcher cancels it.
class FLOTILLA_EXPORT Watcher {
 public:
  using Iterator = internal::NextIterator<Watcher, WatchBatch>;

  explicit Watcher(std::shared_ptr<internal::WatchState> state) : state_(std::move(state)) {}
  Watcher(Watcher&&) noexcept = default;
  Watcher& operator=(Watcher&& other) noexcept;
  ~Watcher();

  // Waits for the next batch. An error is final, and every later call repeats it:
  //   OUT_OF_RANGE (reason::kCompacted)  the changes after the cursor are gone
  //   CANCELLED (reason::kCancelled)     Cancel was called
  //   UNIMPLEMENTED                      the node runs a release without watches
  StatusOr<WatchBatch> Next();
  // As above, or nullopt if nothing arrives within `limit`. The watch then goes on.
  std::optional<StatusOr<WatchBatch>> Next(std::chrono::milliseconds limit);

  // Ends the watch and wakes a waiting Next. Thread-safe.
  void Cancel();

  // An error is the last element. After Cancel the iteration ends without one.
  Iterator begin() { return Iterator(this); }
  Iterator end() { return {}; }

 private:
  std::shared_ptr<internal::WatchState> state_;
};

// A watch that passes its batches to a callback. Destroying the subscription cancels the watch.
class [[nodiscard]] FLOTILLA_EXPORT Subscription {
 public:
  Subscription() = default;
  explicit Subscription(std::shared_ptr<internal::WatchState> state) : state_(std::move(state)) {}
  Subscription(Subscription&&) noexcept = default;
  Subscription& operator=(Subscription&& other) noexcept;
  ~Subscription();

  // Ends the watch without a further callback, and waits for one that is running on another thread.
  // Thread-safe, and the callback itself may call it.
  void Cancel();

 private:
  std::shared_ptr<internal::WatchState> state_;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_WATCH_H_
