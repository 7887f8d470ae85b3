#include "client/shell/handles/forks.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <thread>

#include "base/check.h"
#include "base/mutex.h"
#include "client/shell/handles/grpc_poll_set.h"
#include "flotilla/future.h"
#include <grpc/grpc.h>
#include <grpcpp/support/channel_arguments.h>

namespace flotilla::client {

std::atomic<uint32_t> fork_depth{0};

namespace {

using ForkClock = std::chrono::steady_clock;

// gRPC shuts down on its own threads once its last connection is gone. It keeps a failed connection
// until its backoff has passed, and one that a frozen node has accepted for 20 seconds.
constexpr std::chrono::seconds kLongestLingering{25};
// If gRPC runs for longer than this without our connections, the program uses it too.
constexpr std::chrono::milliseconds kGrpcShutdownTime{500};

std::atomic<int> connection_marks{0};

// The lock is held across a fork, so that no client opens in between.
class OpenClients {
 public:
  void Add() {
    MutexLock lock(mu_);
    ++count_;
  }
  void Remove() {
    MutexLock lock(mu_);
    --count_;
    closed_at_ = ForkClock::now();
  }

  void BeforeFork() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    mu_.Lock();
    is_in_use_ = IsForkedChild() || count_ > 0 ||
                 (closed_at_.has_value() && !(AwaitGrpcShutdown() && poll_set_.Find()));
  }
  void InParent() ABSL_NO_THREAD_SAFETY_ANALYSIS { mu_.Unlock(); }
  void InChild() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (is_in_use_ || !poll_set_.Replace()) fork_depth.fetch_add(1, std::memory_order_relaxed);
    mu_.Unlock();
  }

 private:
  bool AwaitGrpcShutdown() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    ForkClock::time_point needed_at = *closed_at_;
    // The question blocks while a shutdown is under way.
    while (grpc_is_initialized() != 0) {
      const ForkClock::time_point now = ForkClock::now();
      if (connection_marks > 0) needed_at = std::min(now, *closed_at_ + kLongestLingering);
      if (now >= needed_at + kGrpcShutdownTime) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return true;
  }

  Mutex mu_;
  size_t count_ ABSL_GUARDED_BY(mu_) = 0;
  std::optional<ForkClock::time_point> closed_at_ ABSL_GUARDED_BY(mu_);
  GrpcPollSet poll_set_ ABSL_GUARDED_BY(mu_);
  bool is_in_use_ ABSL_GUARDED_BY(mu_) = false;  // during a fork
};

constinit OpenClients open_clients;

// At load time, because one thread may fork while another opens the first client.
const int kForkHandlersError =
    pthread_atfork([] { open_clients.BeforeFork(); }, [] { open_clients.InParent(); },
                   [] { open_clients.InChild(); });

}  // namespace

const Status& ForkedStatus() {
  static const auto* const kStatus = new Status(
      StatusCode::kFailedPrecondition,
      "this process was forked while a client was open, so it cannot use any client; connect only "
      "after the fork, destroy all clients before it, or call exec in the child",
      reason::kForked);
  return *kStatus;
}

void ForkMark::AbortIfInherited() const {
  if (!is_inherited()) return;
  internal::AbortOnMisuse(
      "the child of a fork has returned from a callback, and would go on with its parent's "
      "connections; end it with exec or _exit");
}

void DelayForksWhileConnected(grpc::ChannelArguments& arguments) {
  // gRPC keeps a copy of the arguments for as long as it has the connection.
  static constexpr grpc_arg_pointer_vtable kCounted = {.copy =
                                                           [](void* mark) {
                                                             ++connection_marks;
                                                             return mark;
                                                           },
                                                       .destroy = [](void*) { --connection_marks; },
                                                       .cmp = [](void*, void*) { return 0; }};
  arguments.SetPointerWithVtable("flotilla.connection_mark", &connection_marks, &kCounted);
}

OpenClient::OpenClient() {
  FLOTILLA_CHECK_EQ(kForkHandlersError, 0);
  open_clients.Add();
  // The first call into gRPC may register fork handlers, which BeforeFork must not do.
  (void)grpc_is_initialized();
}

OpenClient::~OpenClient() { open_clients.Remove(); }

}  // namespace flotilla::client
