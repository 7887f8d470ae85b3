// The caller's side of an exactly-once session with a shard: which writes are unanswered, and so
// which answers the shard may forget. The client library and the server's gateway both use it. A
// write is admitted once, with its own sequence number, and stays admitted through all attempts.
#ifndef FLOTILLA_SHARDING_SESSION_WINDOW_H_
#define FLOTILLA_SHARDING_SESSION_WINDOW_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/limit.h"

namespace flotilla::sharding {

// A caller sets aside at most this many blocked sessions of a shard, and uses them again later. A
// new session each time would push those of other callers out of the shard.
FLOTILLA_LIMIT(size_t, kMaxSpareSessions, 31, 1);

class SessionWindow {
 public:
  // The window holds at most `size` writes, counted from the lowest unanswered one. The shard must
  // remember their answers, and refuses writes beyond its own limit.
  explicit SessionWindow(size_t size) : size_(size) {}

  bool HasRoom() const { return writes_.size() < size_; }
  // Whether the window is full only because a few writes take long, as those of a locked key do.
  // The other writes should then use another session.
  bool IsBlocked() const { return !HasRoom() && 4 * unanswered_ < size_; }
  // The lowest sequence number that Admit accepts.
  uint64_t next_sequence() const { return next_sequence_; }

  // Takes in a write, and returns the position that names it in End. Requires HasRoom().
  uint64_t Admit(uint64_t sequence);
  // The write will not be sent again: it was answered or given up. Once per admitted write.
  void End(uint64_t position);

  // The lowest sequence number that may still be sent. All writes below it have ended.
  uint64_t acknowledged_below() const;

 private:
  struct Write {
    uint64_t sequence;
    bool ended;
  };

  const size_t size_;
  // Starts at the lowest write that is still open. Invariant: empty, or the front has not ended.
  std::deque<Write> writes_;
  size_t unanswered_ = 0;        // of writes_
  uint64_t first_position_ = 0;  // of writes_.front()
  uint64_t next_sequence_ = 1;
};

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_SESSION_WINDOW_H_
