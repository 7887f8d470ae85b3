// gRPC 1.51 keeps its epoll set, and the eventfd that wakes it, even after it has shut down. If the
// parent and the child of a fork both start gRPC again, they take each other's events and follow
// each other's pointers. So the child replaces both descriptors.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_GRPC_POLL_SET_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_GRPC_POLL_SET_H_

#include <sys/epoll.h>

namespace flotilla::client {

class GrpcPollSet {
 public:
  // Looks for the set while gRPC is shut down. Returns false if /proc cannot be read. A gRPC that
  // closes its set leaves nothing to find.
  bool Find();
  // Call it in the child of a fork. Returns whether the process now has a set of its own.
  bool Replace() const;

 private:
  // Remembers the descriptor if it is that set. Returns false if it cannot tell.
  bool Inspect(int descriptor);

  int epoll_ = -1;
  int wakeup_ = -1;
  epoll_event registration_{};
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_GRPC_POLL_SET_H_
