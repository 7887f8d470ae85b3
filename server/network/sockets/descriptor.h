// A file descriptor that is closed with its owner.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_DESCRIPTOR_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_DESCRIPTOR_H_

#include <unistd.h>

#include <utility>

namespace flotilla::server {

class Descriptor {
 public:
  Descriptor() = default;
  explicit Descriptor(int fd) : fd_(fd) {}
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  Descriptor(Descriptor&& other) noexcept : fd_(other.Release()) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }

  int get() const { return fd_; }
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_DESCRIPTOR_H_
