// Entries whose payloads are no longer in memory, on their way back from disk for a slow peer. One
// request is under way at a time; its answer stays usable until the next flush is over.
#ifndef FLOTILLA_RAFT_MEMBER_ENTRY_FETCH_H_
#define FLOTILLA_RAFT_MEMBER_ENTRY_FETCH_H_

#include <optional>
#include <vector>

#include "base/ids.h"
#include "raft/member/raft_log.h"
#include "raft/raft_core.h"
#include "raft/types.h"

namespace flotilla::raft {

class EntryFetch {
 public:
  bool under_way() const { return request_.has_value(); }
  // Precondition: none is under way.
  void Begin(const FetchRequest& request);
  // Takes the fetch's result. Returns true if it holds entries of `log` from the requested index.
  // An empty or unusable result means that the entries are gone from the disk.
  // Precondition: a request is under way.
  bool Complete(std::vector<Entry> entries, const RaftLog& log);
  // Whether the last failed fetch covered `index`. A peer that needs that entry needs a snapshot.
  bool IsGone(LogIndex index) const;
  // Lets the next peer fetch these entries again: the failure may have concerned a different log.
  void ForgetGone() { gone_first_ = gone_last_ = LogIndex(0); }

  // The fetched entries from `first` on, at most `max_bytes` but at least one; empty if not there.
  std::vector<Entry> Slice(LogIndex first, size_t max_bytes) const;
  void Drop() { fetched_.clear(); }

 private:
  std::optional<FetchRequest> request_;
  std::vector<Entry> fetched_;
  // The range that turned out to be gone.
  LogIndex gone_first_;
  LogIndex gone_last_;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_RAFT_MEMBER_ENTRY_FETCH_H_
