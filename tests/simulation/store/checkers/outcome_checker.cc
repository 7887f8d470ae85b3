#include "tests/simulation/store/checkers/outcome_checker.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace flotilla::simulation::store {

namespace {

std::string WrongOutcome(const kv::TxnId& id, const std::string& what) {
  return absl::StrCat("outcome: transaction ", id.home.value, "/", id.number, " ", what);
}

}  // namespace

bool OutcomeChecker::Transaction::Commits(const kv::LogPosition& prepare) const {
  return std::ranges::find(committed, prepare) != committed.end();
}

std::string OutcomeChecker::OnBegun(const kv::TxnId& id) {
  return transactions_.try_emplace(id).second ? "" : WrongOutcome(id, "begins twice");
}

std::string OutcomeChecker::OnPrepared(const kv::TxnId& id, const kv::LogPosition& prepare,
                                       const Keys& keys) {
  const auto found = transactions_.find(id);
  if (found == transactions_.end()) return WrongOutcome(id, "has locks before its record");
  for (const std::string& key : keys) {
    if (found->second.intents.contains(key)) return WrongOutcome(id, "prepares " + key + " twice");
    found->second.intents.emplace(key, prepare);
  }
  return "";
}

std::string OutcomeChecker::OnDecided(const kv::TxnId& id,
                                      const std::vector<kv::LogPosition>& prepares) {
  Transaction& transaction = transactions_.at(id);
  if (std::exchange(transaction.is_decided, true)) return WrongOutcome(id, "is decided twice");
  transaction.committed = prepares;
  for (const auto& [key, prepare] : transaction.intents) {
    if (prepares.empty() || transaction.Commits(prepare)) continue;
    return WrongOutcome(id, "commits without " + key);
  }
  return "";
}

std::string OutcomeChecker::OnUnlocked(const kv::TxnId& id, const kv::LogPosition& prepare,
                                       const Keys& keys, bool is_applied) {
  Transaction& transaction = transactions_.at(id);
  if (!transaction.is_decided) return WrongOutcome(id, "loses locks before its decision");
  for (const std::string& key : keys) {
    if (transaction.intents.erase(key) == 0) return WrongOutcome(id, "settles " + key + " twice");
    if (is_applied == transaction.Commits(prepare)) continue;
    return WrongOutcome(id, (is_applied ? "is aborted and writes " : "commits and drops ") + key);
  }
  return "";
}

std::string OutcomeChecker::OnForgotten(const kv::TxnId& id) const {
  const Transaction& transaction = transactions_.at(id);
  for (const auto& [key, prepare] : transaction.intents) {
    if (transaction.Commits(prepare)) return WrongOutcome(id, "is forgotten before " + key);
  }
  return "";
}

std::string OutcomeChecker::Unfinished() const {
  for (const auto& [id, transaction] : transactions_) {
    if (!transaction.is_decided) return WrongOutcome(id, "stays undecided");
    if (!transaction.intents.empty()) return WrongOutcome(id, "keeps an intent");
  }
  return "";
}

}  // namespace flotilla::simulation::store
