// Callers move money between accounts in all shards and read the total, and they insert keys into
// rooms that have fewer than a number of them (bank_judge.h).
//
//   a/{tag}   an account
//   r/12      the receipt of a transfer, in any slot
//   s/3/17    a key of room 3, in any slot
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_BANK_WORKLOAD_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_BANK_WORKLOAD_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/transactions/bank_judge.h"
#include "tests/simulation/transactions/txn_caller.h"
#include "tests/simulation/transactions/txn_oracle.h"

namespace flotilla::simulation {

class BankWorkload {
 public:
  using Done = std::function<void()>;

  // The run outlives the workload.
  explicit BankWorkload(ClusterRun& run);

  // Each makes one call, or a few that belong together.
  void UseBank(TxnCaller& caller, const Done& done);
  void UseRooms(TxnCaller& caller, const Done& done);
  void ReadTotal(TxnCaller& caller, bool by_views, const Done& done);
  void Transfer(TxnCaller& caller, const Done& done);

  // `values` is the final state. Returns the broken promise, or an empty text.
  std::string Judge(const ValuesByKey& values) const;

 private:
  BankTransfer DrawTransfer();
  void TransferAfterReading(TxnCaller& caller, const Done& done);
  void Commit(TxnCaller& caller, const BankTransfer& transfer, kv::TxnBody body, const Done& done);
  void Insert(TxnCaller& caller, uint64_t room, uint64_t count, const Done& done);

  ClusterRun& run_;
  Random random_;
  const uint64_t capacity_;
  std::vector<std::string> accounts_;
  std::vector<BankTransfer> transfers_;
  uint64_t room_ = 0;  // the first that is not known to be full
  uint64_t inserts_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_BANK_WORKLOAD_H_
