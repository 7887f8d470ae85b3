// Counts and logs the commands that a size limit has refused, because many Redis libraries do not
// show such an error to their program.
#ifndef FLOTILLA_SERVER_CORE_REDIS_LIMIT_REFUSALS_H_
#define FLOTILLA_SERVER_CORE_REDIS_LIMIT_REFUSALS_H_

#include <map>
#include <string_view>

#include "base/clock.h"
#include "base/logger.h"
#include "base/metrics.h"
#include "server/core/access/auth_context.h"

namespace flotilla::server::redis {

// Lives on the node's executor.
class LimitRefusals {
 public:
  LimitRefusals(const Clock& clock, Logger& logger, MetricsRegistry& metrics);

  // Takes any reply. Shards and scripts hand on their errors as text, so the text tells the limit.
  void Note(std::string_view reply, const AuthContext& caller) {
    if (reply.starts_with('-')) NoteError(reply.substr(1, reply.find('\r') - 1), caller);
  }

 private:
  struct Limit {
    Counter* refusals = nullptr;
    MonoTime next_log_line = MonoTime::min();
  };

  void NoteError(std::string_view error, const AuthContext& caller);

  const Clock& clock_;
  Logger& logger_;
  std::map<std::string_view, Limit> limits_;  // by name
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_LIMIT_REFUSALS_H_
