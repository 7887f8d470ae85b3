// Takes lines to a descriptor on a thread of its own, so that a reader who hangs, a full disk or a
// closed pipe never stops the thread that has something to say.
#ifndef FLOTILLA_SERVER_LOGGING_LOG_WRITER_H_
#define FLOTILLA_SERVER_LOGGING_LOG_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"

namespace flotilla::server {

// Thread-safe. What cannot be written is tried again; beyond the budget the oldest lines are lost
// (log_queue.h). Several whole lines are one write, in pieces that a pipe takes undivided.
class LogWriter {
 public:
  struct Options {
    // The line in place of so many that were lost. Called by the writer's thread, and must not come
    // back to the writer. Null: none.
    std::function<std::string(uint64_t lines)> describe_loss;
    size_t max_bytes = size_t{1} << 20;
    // For what is left when the process ends: nobody may read any more.
    Duration last_words = std::chrono::seconds(2);
  };

  // `descriptor` stays open as long as the writer.
  explicit LogWriter(int descriptor) : LogWriter(descriptor, Options()) {}
  LogWriter(int descriptor, Options options);
  // As Flush. A write that hangs all the same is left to itself.
  ~LogWriter();
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  // Whole lines, each with its end. Never waits for the reader.
  void Write(std::string lines);

  // Waits until all that was written before is out, or cannot be written, or the time for last
  // words has passed.
  void Flush();
  // The same for the handler of a signal: takes no lock, whatever thread it runs on.
  void FlushInHandler() const;

  // Lines that nobody will read.
  uint64_t lost() const;

 private:
  struct Shared;

  const std::shared_ptr<Shared> shared_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_LOGGING_LOG_WRITER_H_
