// Commits a transaction across the shards of a fake cluster, one log entry at a time.
#ifndef FLOTILLA_TESTS_BACKUP_SCRIPTED_COMMIT_H_
#define FLOTILLA_TESTS_BACKUP_SCRIPTED_COMMIT_H_

#include <cstdint>
#include <set>

#include "kv/txn_state.h"
#include "kv/txn_tally.h"
#include "tests/backup/fake_cluster.h"

namespace flotilla::backup {

class ScriptedCommit {
 public:
  // The body has no ranges, and its keys lie in several shards. If it has a share, the session
  // is named by the decision, as in a shared commit.
  ScriptedCommit(FakeCluster& cluster, kv::TxnBody body, kv::WriteIdentity identity = {});

  // Does nothing once it is done. Shards may split between two steps.
  void Step();
  void StepUntilDecided();
  void StepUntilDone();
  bool is_decided() const { return phase_ > Phase::kPrepare; }
  bool is_done() const { return phase_ == Phase::kDone; }

 private:
  enum class Phase : uint8_t { kBegin, kPrepare, kFinish, kDone };

  void Begin();
  void Prepare();
  void Decide();
  void Finish();
  void AwaitAllBut(const sharding::SlotRange& slot_range);
  void Cover(const sharding::SlotRange& slot_range);

  FakeCluster& cluster_;
  const kv::TxnBody body_;
  const kv::WriteIdentity identity_;
  kv::TxnTally tally_{body_, kv::Limits()};
  Phase phase_ = Phase::kBegin;
  kv::TxnRecord record_;
  std::set<sharding::Slot> awaited_;  // in this phase
  kv::ForgetTxns forget_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_TESTS_BACKUP_SCRIPTED_COMMIT_H_
