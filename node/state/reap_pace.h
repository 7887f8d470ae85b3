// Chooses how soon a leader's next kv::Reap may come, and how many rows it takes.
//
// A page covers all that was written since the last one, so reaping keeps up with any load. It also
// grows while a backlog lasts, within a limit, because clients wait behind it.
#ifndef FLOTILLA_NODE_STATE_REAP_PACE_H_
#define FLOTILLA_NODE_STATE_REAP_PACE_H_

#include <cstdint>

#include "base/clock.h"
#include "kv/applied_state.h"
#include "kv/command.h"
#include "kv/expiry.h"

namespace flotilla::node {

class ReapPace {
 public:
  explicit ReapPace(MonoTime now) : earliest_(now) {}

  MonoTime earliest() const { return earliest_; }
  // `fields_written` counts the fields of hashes that this replica has written so far.
  kv::Reap BeginPage(MonoTime now, const kv::AppliedState& applied, uint64_t fields_written);

 private:
  MonoTime earliest_;
  // What the last page took on top of the writes before it; 0 before the first page.
  uint64_t backlog_rows_ = 0;
  // These three are as of the beginning of the last page.
  uint64_t revision_ = 0;
  uint64_t fields_written_ = 0;
  kv::ExpiryState expiry_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_REAP_PACE_H_
