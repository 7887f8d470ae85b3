// Decides when the client follows a routing hint and when it tries another node.
//
// A shard's version is a fact: it only grows, so a newer one from any node replaces the known one.
// Everything else that nodes report about shards (which node leads, or that the map is unchanged)
// is a hint and may be stale. A partitioned node is unaware of the partition, and the nodes on its
// side agree with it. So a hint saves time but never decides where a call ends up:
//
//   try       1st  2nd | 3rd   4th  5th   6th ...
//   asked     hinted   | ring  hint ring  hint
//
// The ring visits all known nodes in turn, including the initial endpoints. Every failed try
// advances the search, whatever the reply said. So the client asks each of n reachable nodes within
// 2n + 1 tries, and finds one that can help regardless of the others' hints. A call that times out
// earlier passes its search on to the next call.
//
// Shard map requests use a separate search, in which every request counts as failed. That search
// restarts when a node reports a newer version of a shard, which happens only finitely often.
//
// The search costs nothing while calls are answered.
#ifndef FLOTILLA_CLIENT_CALLS_NODE_SEARCH_H_
#define FLOTILLA_CLIENT_CALLS_NODE_SEARCH_H_

#include <cstddef>
#include <cstdint>

namespace flotilla::client {

class NodeSearch {
 public:
  void RecordFailedAttempt() { ++failed_attempts_; }
  // Resumes where another call's search stopped. The core calls it after the first failed try.
  void ResumeFrom(const NodeSearch& ended) {
    failed_attempts_ = ended.failed_attempts_;
    next_ = ended.next_;
  }
  // Restarts the search because a better hint has arrived.
  void Restart() { failed_attempts_ = 0; }
  bool has_begun() const { return failed_attempts_ > 0; }
  bool follows_hint() const { return failed_attempts_ < 2 || was_in_ring_; }
  void UseHint() { was_in_ring_ = false; }

  // Returns the next node in the ring that satisfies `is_eligible`, or `count` if there is none.
  template <typename IsEligible>
  size_t NextInRing(size_t count, IsEligible is_eligible) {
    for (size_t i = 0; i < count; ++i) {
      const size_t index = (next_ + i) % count;
      if (!is_eligible(index)) continue;
      next_ = index + 1;
      was_in_ring_ = true;
      return index;
    }
    return count;
  }

 private:
  uint32_t failed_attempts_ = 0;  // consecutive failed tries
  size_t next_ = 0;
  bool was_in_ring_ = false;  // the latest try took its node from the ring
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_NODE_SEARCH_H_
