#include "server/network/rpc/grpc_loop.h"

#include <chrono>
#include <memory>

#include "grpc/support/time.h"

namespace flotilla::server {

namespace {

// Tasks and timers get their turn after this long, however much the network brings.
constexpr Duration kLongestPoll = std::chrono::milliseconds(1);
constexpr int kCallsBetweenReads = 64;
// Streams alone may keep the queue full, and calls must get in all the same.
constexpr int kPollsHeldMax = 4;
constexpr uint64_t kLoneEventsBetweenPolls = 7;

gpr_timespec After(Duration wait) {
  // gRPC would round a deadline of now up to the next millisecond.
  if (wait <= Duration::zero()) return gpr_time_0(GPR_CLOCK_MONOTONIC);
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                      gpr_time_from_nanos(wait.count(), GPR_TIMESPAN));
}

}  // namespace

GrpcLoop::GrpcLoop(const Clock& clock, const std::string& name)
    : clock_(clock), executor_(clock, name, this) {}

GrpcLoop::~GrpcLoop() {
  executor_.Stop();
  MutexLock lock(alarm_mu_);
  interrupted_ = true;
  queue_.Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue_.Next(&tag, &ok)) delete static_cast<Completion*>(tag);
}

void GrpcLoop::Poll(Duration limit) {
  const gpr_timespec at_once = After(Duration::zero());
  if (!held_.empty()) limit = Duration::zero();
  RunNext(After(limit));
  // Polling again costs a system call, and finds nothing while messages arrive one at a time.
  if (limit > Duration::zero() && admitted_ == 0 && ++lone_events_ > kLoneEventsBetweenPolls &&
      lone_events_ % kLoneEventsBetweenPolls != 0) {
    return;
  }
  // gRPC skips the sockets once after a write has completed, so a busy loop must look twice.
  int misses_left = limit > Duration::zero() ? 1 : 2;
  const MonoTime end = clock_.Now() + kLongestPoll;
  while (misses_left > 0 && clock_.Now() < end) {
    if (RunNext(at_once)) {
      lone_events_ = 0;
    } else {
      --misses_left;
    }
  }
  const bool has_read = misses_left == 0 && (held_.empty() || limit == Duration::zero());
  if (has_read || (!held_.empty() && ++polls_held_ > kPollsHeldMax)) ReleaseHeld();
}

void GrpcLoop::Admit(Task accept) {
  if (++admitted_ <= kCallsBetweenReads) return accept();
  held_.push_back(std::move(accept));
}

void GrpcLoop::ReleaseHeld() {
  admitted_ = polls_held_ = 0;
  for (Task& accept : std::exchange(held_, {})) accept();
}

bool GrpcLoop::RunNext(gpr_timespec deadline) {
  void* tag = nullptr;
  bool ok = false;
  if (queue_.AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT) return false;
  const std::unique_ptr<Completion> done(static_cast<Completion*>(tag));
  (*done)(ok);
  return true;
}

void GrpcLoop::Interrupt() {
  MutexLock lock(alarm_mu_);
  if (interrupted_.exchange(true)) return;
  alarm_.Set(&queue_, After(Duration::zero()), Then([this](bool) { interrupted_ = false; }));
}

}  // namespace flotilla::server
