// The views that a replica keeps for snapshot reads (decision 39). Every replica of a shard pins
// the same view, so a reader survives the loss of some.
#ifndef FLOTILLA_NODE_STATE_PINNED_VIEWS_H_
#define FLOTILLA_NODE_STATE_PINNED_VIEWS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/limit.h"
#include "kv/state_machine.h"
#include "storage/engine.h"

namespace flotilla::node {

struct PinnedView {
  std::shared_ptr<const kv::ViewToPin> pinned_as;
  // Declared before the rows, which must go first.
  std::shared_ptr<storage::Engine> engine;
  std::unique_ptr<storage::StateReader> rows;

  // Such a view has files of its own (saved_views.h).
  bool is_saved() const { return engine == nullptr; }
};

class PinnedViews {
 public:
  // A view keeps compactions from freeing space.
  FLOTILLA_LIMIT(size_t, kMaxViews, 64, 16);
  static constexpr Duration kLongestUnused = std::chrono::minutes(1);

  // Pins the view under each of its numbers. If there are too many, the user with the most loses
  // some: first those that were never read, and then the least recently used.
  void Pin(const std::shared_ptr<const PinnedView>& view, MonoTime now);
  void Drop(uint64_t number) { views_.erase(number); }
  void DropUnused(MonoTime now);
  // Drops the views that read from the replica's engine.
  void DropUnsaved();
  std::vector<std::shared_ptr<const PinnedView>> All() const;
  // Returns true at intervals at which the other replicas must hear that the view is in use.
  // Requires that the replica has the view.
  bool TakeRenewal(uint64_t number, MonoTime now);

  // Counts as a use. Returns whether the replica has the view.
  bool Touch(uint64_t number, MonoTime now);
  std::shared_ptr<const PinnedView> Find(uint64_t number) const;
  // Identifies the oldest view of the replica's engine, by the index of its entry.
  std::optional<uint64_t> Oldest() const;
  size_t size() const { return views_.size(); }

 private:
  struct Entry {
    std::shared_ptr<const PinnedView> view;
    bool was_read = false;
    MonoTime used_at;
    MonoTime renewed_at;
  };

  std::map<uint64_t, Entry> views_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_PINNED_VIEWS_H_
