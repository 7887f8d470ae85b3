// When a request passed each step on this node, which tells why a slow one was slow. Requests that
// travel together share one reading of the clock.
#ifndef FLOTILLA_NODE_API_MILESTONES_H_
#define FLOTILLA_NODE_API_MILESTONES_H_

#include "base/clock.h"
#include "base/ids.h"

namespace flotilla::node {

// These describe the last try. A time that was never reached keeps its default.
struct Milestones {
  MonoTime begun;       // it was proposed or forwarded, or its read index was asked for
  MonoTime synced;      // a write is on the leader's own disk
  MonoTime agreed;      // a write is committed, or a read has its index
  NodeId forwarded_to;  // the later steps were that node's
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_MILESTONES_H_
