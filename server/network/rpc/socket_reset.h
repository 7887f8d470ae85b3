// Ends a connection whose socket belongs to other code, which may close it at any time.
#ifndef FLOTILLA_SERVER_NETWORK_RPC_SOCKET_RESET_H_
#define FLOTILLA_SERVER_NETWORK_RPC_SOCKET_RESET_H_

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>

namespace flotilla::server {

// Tells a socket from a later one with the same descriptor. Returns 0 if it is no socket.
inline uint64_t CookieOf(int fd) {
  uint64_t cookie = 0;
  socklen_t size = sizeof(cookie);
  return ::getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &size) == 0 ? cookie : 0;
}

// Resets the connection and drops its unread bytes. Its owner sees an error, and closes the socket.
inline void ResetSocket(int socket, uint64_t cookie) {
  // The copy cannot turn into another socket between the check and the reset.
  const int copy = ::fcntl(socket, F_DUPFD_CLOEXEC, 0);
  const int fd = copy >= 0 ? copy : socket;
  const sockaddr nowhere{.sa_family = AF_UNSPEC, .sa_data = {}};
  if (CookieOf(fd) == cookie && ::connect(fd, &nowhere, sizeof(nowhere)) != 0) {
    ::shutdown(fd, SHUT_RDWR);
  }
  if (copy >= 0) ::close(copy);
}

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_RPC_SOCKET_RESET_H_
