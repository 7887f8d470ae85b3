// Callers write milliseconds::max() for "no timeout", which overflows a clock's nanoseconds.
#ifndef FLOTILLA_CLIENT_CALLS_TIMEOUTS_H_
#define FLOTILLA_CLIENT_CALLS_TIMEOUTS_H_

#include <algorithm>
#include <chrono>

namespace flotilla::client {

inline std::chrono::milliseconds AtMostAYear(std::chrono::milliseconds timeout) {
  return std::min<std::chrono::milliseconds>(timeout, std::chrono::years(1));
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_TIMEOUTS_H_
