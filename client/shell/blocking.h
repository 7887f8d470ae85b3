// Guards against a thread that waits for itself.
#ifndef FLOTILLA_CLIENT_SHELL_BLOCKING_H_
#define FLOTILLA_CLIENT_SHELL_BLOCKING_H_

namespace flotilla::client {

// Makes this thread abort with a message if it ever blocks on a Future. The thread that completes
// Futures calls it.
void ForbidWaitingOnThisThread();

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_BLOCKING_H_
