// A range of keys in local memory, kept up to date by a watch: reads without a round trip, for
// configuration and flags. It needs cluster version 3.
//
//   auto flags = client.OpenMirror(KeyRange::Prefix("flags/"), {.max_lag = 5s});
//   if (!flags.ok()) return flags.status();
//   auto dark_mode = flags->Get("flags/dark-mode");
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_MIRROR_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_MIRROR_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "flotilla/export.h"
#include "flotilla/status.h"
#include "flotilla/types.h"
#include "flotilla/watch.h"

namespace flotilla {
inline namespace client_v1 {

namespace internal {
class MirrorState;
}  // namespace internal

struct MirrorOptions {
  // Reads fail with UNAVAILABLE (reason::kStale) while the lag is above this. 0: no limit.
  std::chrono::milliseconds max_lag{0};
  // How often an idle mirror learns that it is up to date, as in WatchOptions. A healthy mirror's
  // lag stays below three intervals plus about 300 ms. With max_lag, the default shrinks to an
  // eighth of that limit, but not below 100 ms.
  std::chrono::milliseconds progress_interval{500};
  // Of the first listing; 0: the client's default.
  std::chrono::milliseconds timeout{0};
  // The mirror ends with RESOURCE_EXHAUSTED (reason::kClientOverloaded) if the range's keys and
  // values exceed this size. While it lists again, it holds two copies.
  size_t max_bytes = 256 << 20;
  // Called after reads have begun to show these changes, which follow the first listing. A new
  // listing is reported as its differences, whose deletions have no version. It runs on the
  // client's thread, so it must not block.
  std::function<void(const std::vector<WatchEvent>& changes)> on_change{};
};

// Each hash slot of a mirror is in a state that the store once had, and never goes back to an older
// one, unless the cluster is restored. Different slots advance independently, so a read can see
// half of a transaction unless its keys share a hash tag. If the mirror falls behind the history,
// it lists the range again and serves the old rows until that is complete. An expired key stays
// until its event arrives.
//
// Thread-safe. A mirror may outlive its client. It then keeps its rows, and its lag grows.
class FLOTILLA_EXPORT Mirror {
 public:
  Mirror(std::shared_ptr<internal::MirrorState> state, Subscription subscription)
      : state_(std::move(state)), subscription_(std::move(subscription)) {}

  // Each read sees one state of the mirror, and its result has the lag of that state.
  // INVALID_ARGUMENT: a key is outside the mirror's range.
  //
  // NOT_FOUND (reason::kKeyNotFound) when there is no such key.
  StatusOr<GetResult> Get(std::string_view key) const;
  StatusOr<BatchGetResult> BatchGet(const std::vector<std::string>& keys) const;
  // The mirror's entries within `range`, in key order and in one page.
  StatusOr<ScanPage> Scan(const KeyRange& range = {}) const;
  size_t size() const;

  // The mirror has every change that was acknowledged longer ago than this. The bound may be too
  // high, but never too low: it keeps growing while the network, the node or this process stalls.
  std::chrono::milliseconds lag() const;
  // Waits until the mirror has every change that was acknowledged before this call, which
  // takes about one read of each shard. It fails with DEADLINE_EXCEEDED after `limit`, or with
  // status().
  Status Sync(std::chrono::milliseconds limit) const;
  // OK while the mirror follows the store or tries to. Otherwise the error that has ended its
  // watch, such as PERMISSION_DENIED.
  Status status() const;

 private:
  std::shared_ptr<internal::MirrorState> state_;
  Subscription subscription_;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_MIRROR_H_
