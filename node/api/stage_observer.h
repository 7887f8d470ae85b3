// Observes where a request spends its time. The port is null by default, which turns off the
// measurements and their cost.
#ifndef FLOTILLA_NODE_API_STAGE_OBSERVER_H_
#define FLOTILLA_NODE_API_STAGE_OBSERVER_H_

#include <string_view>

#include "base/clock.h"

namespace flotilla::node {

enum class Stage {
  kReceived,   // by the node that serves it
  kProposed,   // put into the leader's log
  kDurable,    // synced on the leader's own disk
  kCommitted,  // durable on a majority
  kApplied,    // in the leader's state; the answer leaves
};

class StageObserver {
 public:
  virtual ~StageObserver() = default;
  // Runs on the node's executor. A stage may be reported more than once; the first report counts.
  virtual void OnStage(std::string_view traceparent, Stage stage, MonoTime when) = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_STAGE_OBSERVER_H_
