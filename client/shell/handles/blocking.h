// Which threads are about to wait for a call, and which must not, because they would wait for
// themselves.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_BLOCKING_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_BLOCKING_H_

#include "flotilla/export.h"

namespace flotilla {

inline namespace client_v1 {

class KvClient;

namespace internal {

// While it exists, this thread aborts with a message if it blocks on a Future or a handle. A thread
// has one while it completes Futures and runs callbacks. Exported for the fake client.
class FLOTILLA_EXPORT ScopedNoWaiting {
 public:
  ScopedNoWaiting();
  ScopedNoWaiting(const ScopedNoWaiting&) = delete;
  ScopedNoWaiting& operator=(const ScopedNoWaiting&) = delete;
  ~ScopedNoWaiting();

 private:
  const bool was_forbidden_;
};

}  // namespace internal
}  // namespace client_v1

namespace client {

void AbortIfWaitingIsForbidden();
// Returns true once for each internal::BlockingCall of this thread on that client.
bool TakeBlockingCall(const KvClient* client);

}  // namespace client
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_BLOCKING_H_
