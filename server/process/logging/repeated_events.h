// Limits the log events that a peer or a client can cause again and again. Each event has a limit
// for each peer, so that a noisy one hides nothing about the others.
#ifndef FLOTILLA_SERVER_PROCESS_LOGGING_REPEATED_EVENTS_H_
#define FLOTILLA_SERVER_PROCESS_LOGGING_REPEATED_EVENTS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "base/clock.h"
#include "base/log_limit.h"
#include "base/logger.h"
#include "base/mutex.h"

namespace flotilla::server {

// Thread-safe.
class RepeatedEvents {
 public:
  static constexpr uint64_t kLinesPerPeriod = 10;
  static constexpr Duration kPeriod = std::chrono::minutes(1);
  // Further peers share one limit for each event.
  static constexpr size_t kLimitsMax = 256;

  static bool IsLimited(LogLevel level, std::string_view event);
  // As LogLimit::Admit, for an event that is limited.
  std::optional<uint64_t> Admit(std::string_view event, std::initializer_list<LogField> fields,
                                MonoTime now);

 private:
  Mutex mu_;
  std::map<std::string, LogLimit> limits_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_LOGGING_REPEATED_EVENTS_H_
