// The rows of a Mirror. Its watch changes them on the executor, and any thread reads them.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_MIRROR_STATE_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_MIRROR_STATE_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "client/shell/handles/coordinator.h"
#include "client/shell/handles/watch_state.h"
#include "flotilla/mirror.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

class MirrorState {
 public:
  // `watch` is the watch of `range`, with initial state and whole commands.
  static StatusOr<Mirror> Open(const std::shared_ptr<Coordinator>& coordinator, KeyRange range,
                               MirrorOptions options, client::ResumingWatch::Options watch);
  MirrorState(std::shared_ptr<Coordinator> coordinator, KeyRange range, MirrorOptions options);

  StatusOr<BatchGetResult> BatchGet(const std::vector<std::string_view>& keys) const;
  StatusOr<ScanPage> Scan(const KeyRange& range) const;
  size_t size() const;
  std::chrono::milliseconds lag() const;
  Status Sync(std::chrono::milliseconds limit) const;
  Status status() const;

 private:
  // Readers copy only pointers under the lock, because the client's thread waits for it too.
  using Row = std::shared_ptr<const Entry>;
  struct Rows {
    std::map<std::string, Row, std::less<>> by_key;
    size_t bytes = 0;

    void Apply(WatchEvent event);
  };

  // On the executor. Returns whether the watch goes on.
  bool OnUpdate(StatusOr<client::WatchUpdate> update);
  // Returns what has changed for readers, if the options ask for that.
  std::vector<WatchEvent> Publish(client::WatchUpdate update);
  std::vector<WatchEvent> DifferencesTo(const Rows& listed) const;
  void End(Status why);

  // Waits until the mirror is complete at `time` or later.
  Status Await(MonoTime time, const client::RealDeadline& deadline) const;
  std::chrono::milliseconds LagLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  Status CheckLag(std::chrono::milliseconds lag) const;

  const std::shared_ptr<Coordinator> coordinator_;
  const KeyRange range_;
  const MirrorOptions options_;
  std::weak_ptr<WatchState> watch_;

  // On the executor.
  std::optional<Rows> listing_;  // replaces rows_ when it is complete
  bool has_listed_ = false;

  mutable Mutex mu_;
  mutable CondVar changed_;
  // Only the executor writes the rows, under mu_. So it may read them without.
  Rows rows_;
  std::optional<MonoTime> complete_at_ ABSL_GUARDED_BY(mu_);
  Status status_ ABSL_GUARDED_BY(mu_);
};

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_MIRROR_STATE_H_
