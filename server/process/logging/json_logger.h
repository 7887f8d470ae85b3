// Log lines as JSON, one object a line: ts, level, node, event, then the event's own fields.
#ifndef FLOTILLA_SERVER_PROCESS_LOGGING_JSON_LOGGER_H_
#define FLOTILLA_SERVER_PROCESS_LOGGING_JSON_LOGGER_H_

#include <string>

#include "base/clock.h"
#include "base/ids.h"
#include "base/logger.h"
#include "server/process/logging/log_writer.h"
#include "server/process/logging/recent_events.h"
#include "server/process/logging/repeated_events.h"

namespace flotilla::server {

std::string JsonLine(WallTime time, NodeId node, LogLevel level, std::string_view event,
                     std::initializer_list<LogField> fields);

// The logger never blocks on the log's reader (log_writer.h).
class JsonLogger : public Logger {
 public:
  // `clock` outlives the logger; `descriptor` stays open.
  JsonLogger(Clock& clock, NodeId node, LogLevel least, int descriptor);

  bool Enabled(LogLevel level) const override { return level >= least_; }
  void Write(LogLevel level, std::string_view event,
             std::initializer_list<LogField> fields) override;

  // Writes plain text for people, in order with the JSON lines.
  void Say(std::string text) { writer_.Write(std::move(text)); }
  // Call this before the process exits.
  void Flush() { writer_.Flush(); }
  const LogWriter& writer() const { return writer_; }
  const RecentEvents& recent() const { return recent_; }

 private:
  Clock& clock_;
  const NodeId node_;
  const LogLevel least_;
  RepeatedEvents repeated_;
  RecentEvents recent_;
  LogWriter writer_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_LOGGING_JSON_LOGGER_H_
