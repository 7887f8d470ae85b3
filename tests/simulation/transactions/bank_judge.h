// Checks two workloads whose invariants span shards. Every check returns the broken promise, or an
// empty text.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_BANK_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_BANK_JUDGE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/transactions/list_history.h"

namespace flotilla::simulation {

// Accounts begin at zero, and a transfer's condition keeps them from falling below this.
inline constexpr int64_t kLowestBalance = -20;
using Balances = std::map<std::string, int64_t>;

// Each transfer also writes a receipt, which tells whether it has taken effect.
struct BankTransfer {
  std::string from;
  std::string to;
  int64_t amount = 0;
  CallFate fate = CallFate::kUnknown;
};

// `balances` are those of all accounts at one moment.
std::string JudgeBalances(const Balances& balances);
// The final balances must be the sum of the transfers whose numbers are in `receipts`.
std::string JudgeTransfers(const std::vector<BankTransfer>& transfers,
                           const std::set<size_t>& receipts, Balances balances);

// A room is a range of keys, and callers insert a key if it has fewer than `capacity`. The value of
// each key is the count that its transaction has required, and `counts` are those of one room.
std::string JudgeRoom(std::vector<uint64_t> counts, uint64_t capacity);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_BANK_JUDGE_H_
