// What keeps the child of a fork away from its parent's clients.
//
// The child has the parent's sockets, epoll set and sessions, but none of its threads, and any
// mutex may be locked for ever. So it must neither use nor destroy what it has inherited. gRPC's
// state is global, which rules out new clients as well, unless gRPC was shut down before the fork.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_FORKS_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_FORKS_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "flotilla/status.h"

namespace grpc {
class ChannelArguments;
}  // namespace grpc

namespace flotilla::client {

// The number of forks that lie between this process and an ancestor that had a client open.
extern std::atomic<uint32_t> fork_depth;

// Whether this process must not use gRPC.
inline bool IsForkedChild() { return fork_depth.load(std::memory_order_relaxed) != 0; }

// The error of all calls in such a process.
const Status& ForkedStatus();

// Remembers the process that has created an object. A fake client works in any process, so the
// handles that it shares with the real one ask this instead of IsForkedChild.
class ForkMark {
 public:
  bool is_inherited() const { return depth_ != fork_depth.load(std::memory_order_relaxed); }
  // Call it when a function of the program has returned to a thread of the library.
  void AbortIfInherited() const;

 private:
  uint32_t depth_ = fork_depth.load(std::memory_order_relaxed);
};

// Like make_shared, but a child never destroys the object. The destructor of a condition variable
// would wait for threads that the child does not have.
template <typename T, typename... Args>
std::shared_ptr<T> MakeSharedInThisProcess(Args&&... args) {
  return std::shared_ptr<T>(new T(std::forward<Args>(args)...), [mark = ForkMark()](T* object) {
    if (!mark.is_inherited()) delete object;
  });
}

// Makes a fork after the last client has closed wait until gRPC has let go of this connection.
void DelayForksWhileConnected(grpc::ChannelArguments& arguments);

// While one of these exists, a client counts as open. Precondition: !IsForkedChild().
class OpenClient {
 public:
  OpenClient();
  OpenClient(const OpenClient&) = delete;
  OpenClient& operator=(const OpenClient&) = delete;
  ~OpenClient();
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_FORKS_H_
