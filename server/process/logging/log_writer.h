// Writes lines to a descriptor on its own thread, so that a hung reader, a full disk or a closed
// pipe never blocks the thread that logs.
#ifndef FLOTILLA_SERVER_PROCESS_LOGGING_LOG_WRITER_H_
#define FLOTILLA_SERVER_PROCESS_LOGGING_LOG_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"

namespace flotilla::server {

// Thread-safe. The writer retries failed writes and drops the oldest lines beyond its budget
// (log_queue.h). It batches whole lines into writes small enough to be atomic on a pipe.
class LogWriter {
 public:
  struct Options {
    // Optional. Returns the line that reports how many lines were dropped. It runs on the writer's
    // thread and must not call the writer.
    std::function<std::string(uint64_t lines)> describe_loss;
    size_t max_bytes = size_t{1} << 20;
    // The timeout for flushing at exit, when the reader may be gone.
    Duration last_words = std::chrono::seconds(2);
  };

  // `descriptor` stays open as long as the writer.
  explicit LogWriter(int descriptor) : LogWriter(descriptor, Options()) {}
  LogWriter(int descriptor, Options options);
  // Flushes, and abandons a write that still hangs afterwards.
  ~LogWriter();
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  // Takes whole lines, each ending in a newline. Never waits for the reader.
  void Write(std::string lines);

  // Waits until all earlier lines are written, writing fails, or the `last_words` timeout expires.
  void Flush();
  // Like Flush, for a signal handler on any thread: it takes no lock.
  void FlushInHandler() const;

  // The number of dropped lines.
  uint64_t lost() const;

 private:
  struct Shared;

  const std::shared_ptr<Shared> shared_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_LOGGING_LOG_WRITER_H_
