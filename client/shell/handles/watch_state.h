// What a Watcher or Subscription shares with its watch on the executor.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_WATCH_STATE_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_WATCH_STATE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "base/mutex.h"
#include "client/coordination/resuming_watch.h"
#include "client/shell/handles/coordinator.h"
#include "client/shell/handles/waiting.h"
#include "flotilla/watch.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

// Thread-safe, except for Stop.
class WatchState final : public Activity, public std::enable_shared_from_this<WatchState> {
 public:
  // Runs on the executor, and returns whether the watch goes on.
  using Callback = std::function<bool(StatusOr<client::WatchUpdate>)>;

  // Starts a watch, or fails it with the error in `options`. Without a callback, updates wait for
  // Next.
  static std::shared_ptr<WatchState> Start(std::shared_ptr<Coordinator> coordinator,
                                           StatusOr<client::ResumingWatch::Options> options,
                                           Callback callback);
  WatchState(std::shared_ptr<Coordinator> coordinator, Callback callback);

  // nullopt: the deadline has passed.
  std::optional<StatusOr<WatchBatch>> Next(const client::RealDeadline& deadline);
  void Cancel();
  void Refresh();

  void Stop(const Status& why) override;

 private:
  void Begin(client::ResumingWatch::Options options);
  void OnUpdate(StatusOr<client::WatchUpdate> update);
  // Returns whether to read on at once.
  bool Deliver(StatusOr<client::WatchUpdate> update);
  void Release();

  const std::shared_ptr<Coordinator> coordinator_;
  const bool has_callback_;

  // On the executor.
  uint64_t id_ = 0;
  std::optional<client::ResumingWatch> watch_;

  // Held while the callback runs, which may call Cancel.
  std::recursive_mutex callback_mu_;
  std::shared_ptr<const Callback> callback_;  // null after the end

  Mutex mu_;
  CondVar changed_;
  std::deque<client::WatchUpdate> updates_ ABSL_GUARDED_BY(mu_);
  bool paused_ ABSL_GUARDED_BY(mu_) = false;  // Next must ask for the next update
  Status end_ ABSL_GUARDED_BY(mu_);           // follows updates_
};

// The batch, with its lag at `now`.
WatchBatch BatchOf(client::WatchUpdate update, MonoTime now);

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_WATCH_STATE_H_
