// The latest log lines of this process, for bug reports. They leave the machine, so they hold
// nothing that a client has sent.
#ifndef FLOTILLA_SERVER_PROCESS_LOGGING_RECENT_EVENTS_H_
#define FLOTILLA_SERVER_PROCESS_LOGGING_RECENT_EVENTS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/logger.h"
#include "base/mutex.h"

namespace flotilla::server {

// True for numbers, and for the text fields that are known to hold only the node's own words. A new
// text field is withheld until it is listed.
bool MayBeShared(const LogField& field);

// Thread-safe. Each level has a budget of its own, so that a flood of warnings leaves the error
// that caused it in place.
class RecentEvents {
 public:
  static constexpr size_t kBytesPerLevel = 256 << 10;

  // Takes one line with its newline, and forgets the level's oldest ones beyond the budget.
  void Add(LogLevel level, std::string line);
  // All lines, in the order in which they were added.
  std::string Text() const;

 private:
  struct Level {
    std::deque<std::pair<uint64_t, std::string>> numbered_lines;
    size_t bytes = 0;
  };

  mutable Mutex mu_;
  Level levels_[static_cast<size_t>(LogLevel::kError) + 1] ABSL_GUARDED_BY(mu_);
  uint64_t added_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_LOGGING_RECENT_EVENTS_H_
