#include "tests/simulation/transactions/bank_judge.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace flotilla::simulation {

std::string JudgeBalances(const Balances& balances) {
  int64_t total = 0;
  for (const auto& [account, balance] : balances) {
    if (balance < kLowestBalance) return absl::StrCat("overdrawn: ", account, " has ", balance);
    total += balance;
  }
  if (total == 0) return "";
  return "wrong total: " + absl::StrJoin(balances, ", ", absl::PairFormatter(" has "));
}

std::string JudgeTransfers(const std::vector<BankTransfer>& transfers,
                           const std::set<size_t>& receipts, Balances balances) {
  if (std::string wrong = JudgeBalances(balances); !wrong.empty()) return wrong;
  for (size_t number = 0; number < transfers.size(); ++number) {
    const BankTransfer& transfer = transfers[number];
    if (!receipts.contains(number)) {
      if (transfer.fate == CallFate::kCommitted) return absl::StrCat("lost: transfer ", number);
      continue;
    }
    if (transfer.fate == CallFate::kAborted) {
      return absl::StrCat("G1a: the aborted transfer ", number, " has a receipt");
    }
    balances[transfer.from] += transfer.amount;
    balances[transfer.to] -= transfer.amount;
  }
  for (const auto& [account, excess] : balances) {
    if (excess != 0) return absl::StrCat("wrong balance: ", account, " is off by ", excess);
  }
  return "";
}

std::string JudgeRoom(std::vector<uint64_t> counts, uint64_t capacity) {
  if (counts.size() > capacity) return absl::StrCat("phantom: a room has ", counts.size(), " keys");
  std::ranges::sort(counts);
  for (uint64_t i = 0; i < counts.size(); ++i) {
    if (counts[i] != i) return "phantom: inserts have counted " + absl::StrJoin(counts, ", ");
  }
  return "";
}

}  // namespace flotilla::simulation
