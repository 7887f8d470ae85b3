// The writers of the ledger's keys. They run beside the tools, and outlive every fault.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_LEDGER_WRITERS_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_LEDGER_WRITERS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/backup/faulty_cluster.h"
#include "tests/simulation/backup/write_ledger.h"

namespace flotilla::simulation {

class LedgerWriters {
 public:
  // The cluster and the ledger outlive this object.
  LedgerWriters(FaultyCluster& cluster, WriteLedger& ledger);

  void Start();
  // Requests that are on their way may still take effect.
  void Stop() { stopped_ = true; }
  // Sends one more write of the first key after Stop, and gives it time to commit.
  void WriteOnce();

 private:
  struct Writer {
    std::string key;
    std::optional<kv::SessionToken> session;
    // A timer or an answer of an earlier turn is ignored.
    uint64_t turn = 0;
  };

  void ActAfter(Writer& writer, Duration delay);
  void Act(Writer& writer);
  void OnReply(Writer& writer, const node::WriteReply& reply);

  FaultyCluster& cluster_;
  WriteLedger& ledger_;
  Random random_;
  const Duration pause_mean_;
  std::vector<Writer> writers_;
  // No write begins between these two, so that a backup also meets an idle cluster.
  Duration quiet_from_{};
  Duration quiet_until_{};
  bool stopped_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_LEDGER_WRITERS_H_
