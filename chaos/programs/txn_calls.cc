#include "chaos/programs/txn_calls.h"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/decimal.h"
#include "chaos/programs/question.h"

namespace flotilla::chaos {

namespace {

struct Payment {
  std::vector<std::string> accounts;  // the source and the target
  int64_t amount = 0;
  std::string receipt;

  // The new balances, or nothing if the source has too little.
  std::vector<std::string> Apply(const std::vector<std::optional<Entry>>& rows) const {
    const auto balance = [&](size_t i) {
      return ParseNumber<int64_t>(rows.at(i).value_or(Entry()).value).value_or(0);
    };
    if (balance(0) < amount) return {};
    return {std::to_string(balance(0) - amount), std::to_string(balance(1) + amount)};
  }
};

// One call. Each method waits for its answer.
class TxnCall {
 public:
  TxnCall(KvClient& client, std::chrono::milliseconds timeout, const Json& json)
      : client_(client), timeout_(timeout), question_(json) {}

  Json BatchLists() {
    const std::vector<Mutation> steps = ListSteps();
    if (question_.is_bad()) return Refused();
    const StatusOr<BatchResult> done = client_.Batch(steps, {.timeout = timeout_});
    if (!done.ok()) return FailureOfWrite(done.status());
    Json told = question_.Field("value");
    for (size_t i = 0; i < steps.size(); ++i) {
      if (steps[i].kind != Mutation::Kind::kGet) continue;
      told[i][2] = ElementsOf(done->results.at(i).entry.value_or(Entry()).value);
    }
    return Ok(std::move(told));
  }

  Json TransactLists() {
    const std::vector<Mutation> steps = ListSteps();
    Json told = question_.Field("value");
    return Transact(told, [&](Tx& tx) -> Status {
      for (size_t i = 0; i < steps.size(); ++i) {
        if (steps[i].kind == Mutation::Kind::kAppend) {
          tx.Append(steps[i].key, steps[i].value);
          continue;
        }
        const StatusOr<Entry> row = tx.Get(steps[i].key);
        if (!row.ok() && !IsNotFound(row.status())) return row.status();
        told[i][2] = ElementsOf(row.ok() ? row->value : "");
      }
      return {};
    });
  }

  // A repeat or a late attempt changes nothing.
  Json OpenAccounts() {
    Transaction transaction;
    for (const std::string& key : Keys()) {
      const std::string balance = question_.Text(question_.Argument(key.c_str()));
      transaction.If(Condition::Absent(key)).Then(Mutation::Put(key, balance));
    }
    if (question_.is_bad()) return Refused();
    const StatusOr<TxnResult> done = client_.Txn(std::move(transaction), {.timeout = timeout_});
    return done.ok() ? Ok(nullptr) : FailureOfWrite(done.status());
  }

  Json TxnTransfer() {
    const Payment payment = AskedPayment();
    if (question_.is_bad()) return Refused();
    const StatusOr<BatchGetResult> rows = client_.BatchGet(payment.accounts, {.timeout = timeout_});
    if (!rows.ok()) return FailureOf(rows.status());
    const std::vector<std::string> balances = payment.Apply(rows->entries);
    if (balances.empty()) return Failure("INSUFFICIENT");
    Transaction transaction;
    for (size_t i = 0; i < balances.size(); ++i) {
      const std::string& key = payment.accounts[i];
      transaction.If(Condition::VersionIs(key, rows->entries[i].value_or(Entry()).version))
          .Then(Mutation::Put(key, balances[i]));
    }
    transaction.Then(Mutation::Increment(payment.receipt));
    const StatusOr<TxnResult> done = client_.Txn(std::move(transaction), {.timeout = timeout_});
    if (!done.ok()) return FailureOfWrite(done.status());
    return done->conditions_held ? Ok({{"attempts", 1}}) : Failure("MISMATCH");
  }

  Json TransactTransfer() {
    const Payment payment = AskedPayment();
    Json told;
    int attempts = 0;
    bool is_covered = true;
    Json answer = Transact(told, [&](Tx& tx) -> Status {
      told["attempts"] = ++attempts;
      const auto rows = tx.BatchGet(payment.accounts);
      if (!rows.ok()) return rows.status();
      const std::vector<std::string> balances = payment.Apply(*rows);
      is_covered = !balances.empty();
      for (size_t i = 0; i < balances.size(); ++i) tx.Put(payment.accounts[i], balances[i]);
      if (is_covered) tx.Increment(payment.receipt);
      return {};
    });
    return is_covered ? answer : Failure("INSUFFICIENT");
  }

  Json TransactInsert() {
    const std::string key = question_.Key();
    const KeyRange range = AskedRange();
    const int64_t limit = question_.Number(question_.Argument("limit"));
    Json seen;
    return Transact(seen, [&](Tx& tx) -> Status {
      const StatusOr<std::vector<Entry>> rows = tx.Scan(range);
      if (!rows.ok()) return rows.status();
      seen = Json::object();
      for (const Entry& row : *rows) seen[row.key] = row.value;
      if (std::cmp_less(rows->size(), limit)) tx.Put(key, std::to_string(rows->size()));
      return {};
    });
  }

  Json SnapshotGet() {
    const std::vector<std::string> keys = Keys();
    if (question_.is_bad()) return Refused();
    const auto rows = client_.BatchGet(keys, {.timeout = timeout_, .snapshot = true});
    if (!rows.ok()) return FailureOf(rows.status());
    Json told = Json::object();
    for (size_t i = 0; i < keys.size(); ++i) {
      const std::optional<Entry>& row = rows->entries.at(i);
      told[keys[i]] = row.has_value() ? Json(row->value) : Json();
    }
    return Ok(std::move(told));
  }

  Json SnapshotScan() {
    const KeyRange range = AskedRange();
    if (question_.is_bad()) return Refused();
    // An ordered JSON object would search all its members for each new one.
    std::map<std::string, std::string> told;
    for (const auto& row : client_.Scan(range, {.timeout = timeout_, .snapshot = true})) {
      if (!row.ok()) return FailureOf(row.status());
      told[row->key] = row->value;
    }
    return Ok(Json::object_t(told.begin(), told.end()));
  }

 private:
  Json Refused() const { return question_.Refused().get(); }

  // `told` is the result, as the last attempt has left it.
  Json Transact(const Json& told, const KvClient::TxFunction& function) {
    if (question_.is_bad()) return Refused();
    const Status done = client_.Transact(function, {.timeout = timeout_, .call_timeout = timeout_});
    return done.ok() ? Ok(told) : FailureOfWrite(done);
  }

  std::vector<std::string> Keys() {
    std::vector<std::string> keys;
    for (const Json& key : question_.Names(question_.Field("value"))) {
      keys.push_back(question_.Text(key));
    }
    return keys;
  }

  KeyRange AskedRange() {
    return {question_.Text(question_.Argument("from")), question_.Text(question_.Argument("to"))};
  }

  Payment AskedPayment() {
    const std::vector<Json> asked = question_.List(question_.Field("value"), 4);
    if (asked[0] == asked[1]) question_.Complain("a transfer is between two accounts");
    return {{question_.Text(asked[0]), question_.Text(asked[1])},
            question_.Number(asked[2]),
            question_.Text(asked[3])};
  }

  std::vector<Mutation> ListSteps() {
    std::vector<Mutation> steps;
    for (const Json& item : question_.List(question_.Field("value"))) {
      const std::vector<Json> step = question_.List(item, 3);
      std::string key = question_.Text(step[1]);
      if (step[0] == "read") {
        steps.push_back(Mutation::Get(std::move(key)));
      } else if (step[0] == "append") {
        steps.push_back(Mutation::Append(std::move(key), question_.Text(step[2]) + kListEnd));
      } else {
        question_.Complain("a step is a read or an append");
      }
    }
    return steps;
  }

  KvClient& client_;
  const std::chrono::milliseconds timeout_;
  Question question_;
};

}  // namespace

std::optional<Future<Json>> TxnCalls::Perform(const Json& json) {
  static const std::map<std::string_view, Json (TxnCall::*)()> kHandlers = {
      {"batch-lists", &TxnCall::BatchLists},
      {"transact-lists", &TxnCall::TransactLists},
      {"open-accounts", &TxnCall::OpenAccounts},
      {"txn-transfer", &TxnCall::TxnTransfer},
      {"transact-transfer", &TxnCall::TransactTransfer},
      {"transact-insert", &TxnCall::TransactInsert},
      {"snapshot-get", &TxnCall::SnapshotGet},
      {"snapshot-scan", &TxnCall::SnapshotScan}};
  Question question(json);
  const auto handler = kHandlers.find(question.Text(question.Field("f")));
  if (handler == kHandlers.end()) return std::nullopt;
  Promise<Json> promise;
  Future<Json> answer = promise.future();
  auto run = [this, json, method = handler->second, promise = std::move(promise)]() mutable {
    promise.set((TxnCall(client_, timeout_, json).*method)());
  };
  const MutexLock lock(mu_);
  threads_.remove_if([](const std::future<void>& thread) {
    return thread.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  });
  threads_.push_back(std::async(std::launch::async, std::move(run)));
  return answer;
}

}  // namespace flotilla::chaos
