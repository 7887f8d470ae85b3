// Tells whether a replica may have missed time since the last command in its log. If it leads then,
// it must ask the wall clocks how long that was (decision 25). ReplicaWrites owns it.
//
// A needless suspicion is harmless: the shard counts from its last entry, so no time counts twice.
#ifndef FLOTILLA_NODE_STATE_OUTAGE_WATCH_H_
#define FLOTILLA_NODE_STATE_OUTAGE_WATCH_H_

#include <span>

#include "base/ids.h"
#include "raft/types.h"

namespace flotilla::node {

class OutageWatch {
 public:
  // Takes all entries that the replica appends, its own too. `term` is the one that it is in.
  void OnAppended(std::span<const raft::Entry> entries, Term term);
  // A snapshot does not tell its age.
  void OnSnapshotInstalled() { suspects_outage_ = true; }

  bool suspects_outage() const { return suspects_outage_; }

 private:
  // A replica begins with a restart or with a split, which it may have replayed after one.
  bool suspects_outage_ = true;
  LogIndex last_command_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_OUTAGE_WATCH_H_
