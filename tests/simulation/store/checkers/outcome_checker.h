// Follows the steps of transactions through the logs of all shards, in the order in which they were
// first applied, and checks that each id has one outcome. Every check returns the broken promise,
// or an empty text.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_OUTCOME_CHECKER_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_OUTCOME_CHECKER_H_

#include <map>
#include <string>
#include <vector>

#include "kv/commands/txn_ids.h"

namespace flotilla::simulation::store {

class OutcomeChecker {
 public:
  // The keys of intents, which belong to the shard that reports them.
  using Keys = std::vector<std::string>;

  std::string OnBegun(const kv::TxnId& id);
  std::string OnPrepared(const kv::TxnId& id, const kv::LogPosition& prepare, const Keys& keys);
  // An abort lists no prepares.
  std::string OnDecided(const kv::TxnId& id, const std::vector<kv::LogPosition>& prepares);
  // A shard has removed the locks of that prepare, and has applied or dropped these intents.
  std::string OnUnlocked(const kv::TxnId& id, const kv::LogPosition& prepare, const Keys& keys,
                         bool is_applied);
  // The home has deleted a committed record.
  std::string OnForgotten(const kv::TxnId& id) const;

  bool Commits(const kv::TxnId& id, const kv::LogPosition& prepare) const {
    return transactions_.at(id).Commits(prepare);
  }
  // Names a transaction that is undecided or still has an intent.
  std::string Unfinished() const;

 private:
  struct Transaction {
    bool is_decided = false;
    std::vector<kv::LogPosition> committed{};
    std::map<std::string, kv::LogPosition> intents{};  // that are still stored, by key

    bool Commits(const kv::LogPosition& prepare) const;
  };

  std::map<kv::TxnId, Transaction> transactions_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_OUTCOME_CHECKER_H_
