// Committed entries that wait for the applier.
#ifndef FLOTILLA_NODE_REPLICA_APPLY_QUEUE_H_
#define FLOTILLA_NODE_REPLICA_APPLY_QUEUE_H_

#include <utility>
#include <vector>

#include "base/check.h"
#include "kv/command.h"
#include "raft/types.h"

namespace flotilla::node {

class ApplyQueue {
 public:
  void Add(raft::Entry entry) {
    if (!empty()) FLOTILLA_CHECK_EQ(entry.index, entries_.back().index.next());
    bytes_ += entry.ByteSize();
    entries_.push_back(std::move(entry));
  }
  std::vector<raft::Entry> TakeAll() { return std::exchange(*this, {}).entries_; }
  // Takes back the entries that a batch had no room for. They do not wait a second time.
  void PutBack(std::vector<raft::Entry> rest) {
    if (rest.empty()) return;
    std::vector<raft::Entry> later = TakeAll();
    for (raft::Entry& entry : rest) Add(std::move(entry));
    for (raft::Entry& entry : later) Add(std::move(entry));
    is_overdue_ = true;
  }

  bool empty() const { return entries_.empty(); }
  size_t bytes() const { return bytes_; }
  // Decodes only the entries that are new since the last call.
  bool MayBeAppliedLate() {
    if (is_overdue_) return false;
    for (; checked_ < entries_.size(); ++checked_) {
      const raft::Entry& entry = entries_[checked_];
      const bool is_command = entry.kind == raft::EntryKind::kCommand;
      if (!is_command || !kv::MayBeAppliedLate(View(entry.payload))) return false;
    }
    return true;
  }

 private:
  std::vector<raft::Entry> entries_;
  size_t bytes_ = 0;
  size_t checked_ = 0;  // entries at the front that may be applied late
  bool is_overdue_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_APPLY_QUEUE_H_
