// Repairs a replica in place (decision 56). On a replica without state, it fetches the lost
// entries, asks for a copy of the tables, and reads the old tables again now and then. On the other
// members, it answers those requests.
#ifndef FLOTILLA_NODE_REPLICA_REPLICA_REPAIR_H_
#define FLOTILLA_NODE_REPLICA_REPLICA_REPAIR_H_

#include <memory>
#include <vector>

#include "node/peer/repair_messages.h"
#include "node/replica/log/log_trimmer.h"
#include "node/replica/members/history_check.h"
#include "node/replica/shared/replica_shared.h"
#include "node/replica/snapshot_installer.h"
#include "node/replica/snapshots/snapshot_sender.h"
#include "node/replica/start/replica_reopen.h"

namespace flotilla::node {

class ReplicaRepair {
 public:
  // Why a replica with this start runs without state, or OK.
  static absl::Status DamageOf(const ReplicaStart& start);

  ReplicaRepair(ReplicaShared& shared, const HistoryCheck& history_check, LogTrimmer& trimmer,
                SnapshotSender& sender, const SnapshotInstaller& installer,
                const ReplicaStart& start);

  void Tick();
  // False for an append that would make the replica acknowledge an uncommitted entry that it has
  // lost.
  bool Admits(const raft::Message& message) const;
  // Call with the entries that go to the log. They may overwrite lost ones.
  void OnAppend(LogIndex first);
  void OnEntryAnswer(EntryAnswer answer);

  void OnCopyRequest(const CopyRequest& request);
  void OnEntryRequest(const EntryRequest& request);

 private:
  void Ask();
  void AskForEntries(NodeId node);
  void CheckTablesWhenDue();
  void OnRestored(LogIndex first, LogIndex last);
  bool MayAnswer(const raft::Member& member) const;

  ReplicaShared& shared_;
  ReplicaContext& context_;
  const HistoryCheck& history_check_;
  LogTrimmer& trimmer_;
  SnapshotSender& sender_;
  const SnapshotInstaller& installer_;

  const absl::Status table_damage_;
  const bool began_with_lost_;
  // The entries that are still missing, in ascending order. Each range lies within one term.
  std::vector<storage::IndexRange> lost_;
  bool is_restoring_ = false;
  // Counts the requests since the last answer, and so chooses the member to ask.
  size_t requests_ = 0;
  MonoTime ask_at_;
  MonoTime check_tables_at_;
  ReopenBackoff check_backoff_;
  std::shared_ptr<void> table_check_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_REPLICA_REPAIR_H_
