#include "client/shell/handles/coordinator.h"

#include <variant>

#include "base/posix/posix_clock.h"
#include "client/calls/timeouts.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

namespace {

Coordinator::Host NoHost() {
  Coordinator::Host host;
  host.clock = std::make_shared<PosixClock>();
  return host;
}

}  // namespace

Coordinator::Coordinator(Host host)
    : host_(std::move(host)),
      closed_status_(StatusCode::kCancelled, "the client was closed", reason::kClientClosed),
      watch_router_(std::make_unique<client::WatchRouter>(host_.watch_router, *host_.clock,
                                                          *host_.watch_channel)) {}

Coordinator::Coordinator(Status why)
    : host_(NoHost()), closed_status_(std::move(why)), closed_(true) {}

Coordinator::~Coordinator() = default;

const Status& Coordinator::closed_status() const {
  return is_inherited() ? client::ForkedStatus() : closed_status_;
}

void Coordinator::Close(Duration limit) {
  if (is_inherited()) return;
  CountPending(1);
  Post([this](bool) {
    StopActivities();
    // The callbacks of those activities may have destroyed handles, whose revocations come first.
    Post([this](bool) { CountPending(-1); });
  });
  MutexLock lock(mu_);
  // Not a RealDeadline, because the callback of another client may destroy this one.
  const auto deadline = std::chrono::steady_clock::now() + limit;
  while (pending_ > 0 && none_pending_.WaitFor(mu_, deadline - std::chrono::steady_clock::now())) {
  }
  closed_ = true;
}

void Coordinator::StopActivities() {
  stopping_ = true;
  while (!activities_.empty()) {
    const std::shared_ptr<Activity> activity = activities_.begin()->second;
    activity->Stop(closed_status_);
  }
}

Duration Coordinator::TimeoutOr(std::chrono::milliseconds timeout) const {
  return client::AtMostAYear(timeout.count() > 0 ? timeout : host_.default_timeout);
}

void Coordinator::Post(absl::AnyInvocable<void(bool)> task) {
  if (is_inherited()) return task(false);
  bool is_closed = false;
  {
    MutexLock lock(mu_);
    is_closed = closed_;
    if (!is_closed) {
      host_.executor->Post([task = std::exchange(task, nullptr)]() mutable { task(true); });
    }
  }
  if (is_closed) return task(false);
  if (host_.drive != nullptr) host_.drive();
}

void Coordinator::Submit(client::Call call) {
  if (is_inherited()) return call.done(closed_status());
  {
    MutexLock lock(mu_);
    if (closed_) return call.done(closed_status_);
    host_.submit(std::move(call));
  }
  if (host_.drive != nullptr) host_.drive();
}

void Coordinator::Execute(client::Call call) {
  if (std::holds_alternative<client::RevokeLease>(call.operation)) {
    CountPending(1);
    call.done = [this, done = std::move(call.done)](StatusOr<client::Result> result) mutable {
      done(std::move(result));
      CountPending(-1);
    };
  }
  host_.execute(std::move(call));
}

void Coordinator::CountPending(int change) {
  MutexLock lock(mu_);
  pending_ += change;
  if (pending_ == 0) none_pending_.NotifyAll();
}

uint64_t Coordinator::Add(std::shared_ptr<Activity> activity) {
  if (stopping_) return 0;
  activities_.emplace(next_id_, std::move(activity));
  return next_id_++;
}

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla
