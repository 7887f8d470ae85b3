// Bounds the age of a replica's state, which a stale read reports as its lag.
//
// Only a read index gives such a bound. The leader confirms it with a round that began after the
// request. So the state at that index contains every write that this or an earlier leader had
// acknowledged when the replica asked, whatever the delays since. Other signals prove less: a
// message may be long delayed, a heartbeat's commit index is capped at what its receiver has, and a
// new leader's commit index may trail what the old one acknowledged.
#ifndef FLOTILLA_NODE_REQUESTS_FRESHNESS_H_
#define FLOTILLA_NODE_REQUESTS_FRESHNESS_H_

#include <optional>

#include "base/clock.h"
#include "base/ids.h"

namespace flotilla::node {

class Freshness {
 public:
  // Records that a read index requested at `when` came back as `index`. Once that index is applied,
  // the state is fresh as of `when`. While one answer waits to be applied, later ones that would
  // also have to wait are ignored.
  void Confirmed(MonoTime when, LogIndex index, LogIndex applied);
  void Applied(LogIndex applied);

  // A century ago while nothing is known.
  MonoTime fresh_as_of() const { return fresh_as_of_; }

 private:
  struct Confirmation {
    MonoTime when;
    LogIndex index;
  };

  MonoTime fresh_as_of_{-std::chrono::hours(24 * 365 * 100)};
  std::optional<Confirmation> waiting_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_FRESHNESS_H_
