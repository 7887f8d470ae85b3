#include "node/state/outage_watch.h"

namespace flotilla::node {

void OutageWatch::OnAppended(std::span<const raft::Entry> entries, Term term) {
  // An entry that is overwritten takes the time that it has counted along.
  if (!entries.empty() && entries.front().index <= last_command_) suspects_outage_ = true;
  for (const raft::Entry& entry : entries) {
    if (entry.kind != raft::EntryKind::kCommand) continue;
    last_command_ = entry.index;
    // Only an entry of the present leader is recent. Any other may be from before an outage.
    suspects_outage_ = entry.term != term;
  }
}

}  // namespace flotilla::node
