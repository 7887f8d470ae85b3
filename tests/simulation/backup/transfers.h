// Transfers between accounts in different shards, which every copy of the data must have whole.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_TRANSFERS_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_TRANSFERS_H_

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/backup/faulty_cluster.h"
#include "tests/simulation/backup/write_ledger.h"

namespace flotilla::simulation {

// Each transfer moves a random amount, and increments a counter. It has no session, so one that is
// not acknowledged takes effect once or never. In some runs the accounts are hashes, and a transfer
// takes the steps of a Redis script: a reservation, and a commit of Redis commands.
class Transfers {
 public:
  using Values = std::map<std::string, std::string>;  // of the keys that exist

  // The accounts and the counters.
  static const std::vector<std::string>& Keys();

  // Adds the key, if it exists. The value of a hash is the sum of its fields.
  static void Add(const std::string& key, const KeyContents& contents, Values& values);

  // Does nothing in two runs of three, so that backups without transactions are tested too.
  void Start(FaultyCluster& cluster);
  // Requests that are on their way may still take effect.
  void Stop() { is_running_ = false; }

  // Returns what is wrong, or an empty text.
  std::string Judge(const Values& values, const CopyBounds& bounds) const;
  // Reads the keys, with `prefix` in front of each. Fails the run if one stays unreadable.
  Values Read(FaultyCluster& cluster, const std::string& prefix = "") const;

 private:
  void SendAfterPause(FaultyCluster& cluster);
  void Send(FaultyCluster& cluster);
  void SendAsScript(FaultyCluster& cluster, const kv::TxnBody& increments);
  void Commit(FaultyCluster& cluster, const kv::BeginTxn& transfer);

  std::optional<Random> random_;
  Duration pause_mean_{};
  bool is_running_ = false;
  std::vector<Duration> sent_;
  std::vector<Duration> acknowledged_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_TRANSFERS_H_
