#include "client/shell/handles/grpc_poll_set.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <system_error>
#include <utility>

#include <grpc/grpc.h>

namespace flotilla::client {

namespace {

constexpr char kDescriptorInfo[] = "/proc/self/fdinfo/";

// Returns null unless the address belongs to a program or a library.
const void* ObjectOf(const void* address) {
  Dl_info info{};
  return dladdr(address, &info) != 0 ? info.dli_fbase : nullptr;
}

// gRPC registers the eventfd with a pointer to the global variable that holds this descriptor.
bool IsGrpcWakeup(int descriptor, const epoll_event& registration) {
  const void* const object = ObjectOf(registration.data.ptr);
  return object != nullptr && object == ObjectOf(grpc_version_string()) &&
         *static_cast<const int*>(registration.data.ptr) == descriptor;
}

bool MoveDescriptor(int from, int to) {
  if (from < 0) return false;
  const bool is_moved = dup3(from, to, O_CLOEXEC) == to;
  close(from);
  return is_moved;
}

}  // namespace

bool GrpcPollSet::Find() {
  // The program may have closed the descriptors since the last fork, and reused their numbers.
  if (epoll_ >= 0 && Inspect(std::exchange(epoll_, -1)) && epoll_ >= 0) return true;
  std::error_code error;
  for (std::filesystem::directory_iterator file(kDescriptorInfo, error), end;
       !error && file != end && epoll_ < 0; file.increment(error)) {
    if (!Inspect(std::stoi(file->path().filename()))) return false;
  }
  return !error;
}

bool GrpcPollSet::Inspect(int descriptor) {
  std::ifstream lines(kDescriptorInfo + std::to_string(descriptor));
  // Another thread may have closed the descriptor.
  if (!lines.is_open()) return errno == ENOENT;
  // An epoll set has a line "tfd: 4 events: 80000019 data: 7f52c3a1e0c8 ..." for each member.
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with("tfd:")) continue;
    std::istringstream words(line);
    std::string label;
    uint32_t events = 0;
    uint64_t data = 0;
    words >> label >> wakeup_ >> std::hex >> label >> events >> label >> data;
    registration_ = {.events = events, .data = {.u64 = data}};
    if (words && IsGrpcWakeup(wakeup_, registration_)) {
      epoll_ = descriptor;
      break;
    }
  }
  return true;
}

bool GrpcPollSet::Replace() const {
  epoll_event registration = registration_;
  return epoll_ < 0 || (MoveDescriptor(epoll_create1(EPOLL_CLOEXEC), epoll_) &&
                        MoveDescriptor(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC), wakeup_) &&
                        epoll_ctl(epoll_, EPOLL_CTL_ADD, wakeup_, &registration) == 0);
}

}  // namespace flotilla::client
