#include "client/shell/handles/watch_state.h"

#include <chrono>
#include <cstddef>
#include <utility>

namespace flotilla {
inline namespace client_v1 {
namespace internal {

namespace {

// With room for a second update, a consumer that keeps up never has to wake the executor.
constexpr size_t kUpdatesAhead = 2;

}  // namespace

WatchBatch BatchOf(client::WatchUpdate update, MonoTime now) {
  if (update.complete_at.has_value()) {
    update.batch.lag = std::chrono::ceil<std::chrono::milliseconds>(now - *update.complete_at);
  }
  return std::move(update.batch);
}

std::shared_ptr<WatchState> WatchState::Start(std::shared_ptr<Coordinator> coordinator,
                                              StatusOr<client::ResumingWatch::Options> options,
                                              Callback callback) {
  auto state =
      client::MakeSharedInThisProcess<WatchState>(std::move(coordinator), std::move(callback));
  state->coordinator_->Post([state, options = std::move(options)](bool on_executor) mutable {
    if (on_executor && options.ok()) return state->Begin(*std::move(options));
    if (on_executor) return state->Stop(options.status());
    const auto end = [state](const Status& why) { state->Deliver(why); };
    if (!state->has_callback_) return end(state->coordinator_->closed_status());
    // As a continuation, the callback may start the next watch without limit.
    (void)MakeReadyFuture(state->coordinator_->closed_status()).then(end);
  });
  return state;
}

WatchState::WatchState(std::shared_ptr<Coordinator> coordinator, Callback callback)
    : coordinator_(std::move(coordinator)),
      has_callback_(callback != nullptr),
      callback_(std::make_shared<const Callback>(std::move(callback))) {}

void WatchState::Begin(client::ResumingWatch::Options options) {
  id_ = coordinator_->Add(shared_from_this());
  if (id_ == 0) return Stop(coordinator_->closed_status());
  watch_.emplace(coordinator_->clock(), coordinator_->executor(), coordinator_->watch_router(),
                 std::move(options),
                 [this](StatusOr<client::WatchUpdate> update) { OnUpdate(std::move(update)); });
}

void WatchState::OnUpdate(StatusOr<client::WatchUpdate> update) {
  const std::shared_ptr<WatchState> alive = shared_from_this();
  if (!update.ok()) return Stop(update.status());
  if (Deliver(std::move(update))) {
    watch_->Read();
  } else if (has_callback_) {
    Release();
  }
}

bool WatchState::Deliver(StatusOr<client::WatchUpdate> update) {
  if (has_callback_) {
    const std::lock_guard lock(callback_mu_);
    const auto callback = update.ok() ? callback_ : std::exchange(callback_, nullptr);
    const client::ForkMark before;
    const bool goes_on = callback != nullptr && (*callback)(std::move(update));
    before.AbortIfInherited();
    return goes_on;
  }
  bool reads_on = false;
  {
    MutexLock lock(mu_);
    if (!end_.ok()) return false;
    end_ = update.status();
    if (update.ok()) updates_.push_back(*std::move(update));
    paused_ = updates_.size() >= kUpdatesAhead;
    reads_on = !paused_;
  }
  changed_.NotifyAll();
  return reads_on;
}

void WatchState::Stop(const Status& why) {
  Release();
  Deliver(why);
}

void WatchState::Release() {
  watch_.reset();
  coordinator_->Remove(id_);
}

std::optional<StatusOr<WatchBatch>> WatchState::Next(const client::RealDeadline& deadline) {
  if (coordinator_->is_inherited()) return StatusOr<WatchBatch>(client::ForkedStatus());
  client::WatchUpdate update;
  bool was_paused = false;
  {
    MutexLock lock(mu_);
    while (updates_.empty()) {
      if (!end_.ok()) return StatusOr<WatchBatch>(end_);
      if (!deadline.Wait(changed_, mu_)) return std::nullopt;
    }
    update = std::move(updates_.front());
    updates_.pop_front();
    was_paused = std::exchange(paused_, false);
  }
  if (was_paused) {
    coordinator_->Post([self = shared_from_this()](bool on_executor) {
      if (on_executor && self->watch_.has_value()) self->watch_->Read();
    });
  }
  return StatusOr<WatchBatch>(BatchOf(std::move(update), coordinator_->Now()));
}

void WatchState::Cancel() {
  if (coordinator_->is_inherited()) return;
  // The callback may own the last handle of this watch.
  const std::shared_ptr<WatchState> self = shared_from_this();
  std::shared_ptr<const Callback> dropped;
  {
    const std::lock_guard lock(callback_mu_);
    dropped.swap(callback_);
  }
  {
    MutexLock lock(mu_);
    updates_.clear();
    end_ = Status(StatusCode::kCancelled, "the watch was cancelled", reason::kCancelled);
  }
  changed_.NotifyAll();
  coordinator_->Post([self](bool on_executor) {
    if (on_executor) self->Release();
  });
}

void WatchState::Refresh() {
  coordinator_->Post([self = shared_from_this()](bool on_executor) {
    if (on_executor && self->watch_.has_value()) self->watch_->Refresh();
  });
}

}  // namespace internal

Watcher& Watcher::operator=(Watcher&& other) noexcept {
  const Watcher replaced(std::exchange(state_, std::move(other.state_)));
  return *this;
}

Watcher::~Watcher() { Cancel(); }

StatusOr<WatchBatch> Watcher::Next() {
  while (true) {
    if (auto batch = state_->Next(client::RealDeadline())) return *std::move(batch);
  }
}

std::optional<StatusOr<WatchBatch>> Watcher::Next(std::chrono::milliseconds limit) {
  return state_->Next(client::RealDeadline(limit));
}

void Watcher::Cancel() {
  if (state_ != nullptr) state_->Cancel();
}

Subscription& Subscription::operator=(Subscription&& other) noexcept {
  const Subscription replaced(std::exchange(state_, std::move(other.state_)));
  return *this;
}

Subscription::~Subscription() { Cancel(); }

void Subscription::Cancel() {
  if (state_ != nullptr) state_->Cancel();
}

}  // namespace client_v1
}  // namespace flotilla
