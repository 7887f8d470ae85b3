#include "tests/simulation/transactions/bank_workload.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"

namespace flotilla::simulation {

namespace {

constexpr char kAccountPrefix[] = "a/";
constexpr char kReceiptPrefix[] = "r/";

std::string PrefixOfRoom(uint64_t room) { return absl::StrCat("s/", room, "/"); }

}  // namespace

BankWorkload::BankWorkload(ClusterRun& run)
    : run_(run), random_(run.world.Stream("bank workload")), capacity_(random_.Between(1, 5)) {
  for (const KeyGroup& group : run.options.client.workload.groups) {
    accounts_.push_back(kAccountPrefix + group.Key(""));
  }
}

void BankWorkload::UseBank(TxnCaller& caller, const Done& done) {
  const uint64_t choice = random_.Below(12);
  if (choice < 3) return ReadTotal(caller, /*by_views=*/choice < 2, done);
  if (choice < 6) return TransferAfterReading(caller, done);
  Transfer(caller, done);
}

void BankWorkload::ReadTotal(TxnCaller& caller, bool by_views, const Done& done) {
  const auto check = [this, by_views, done](const std::optional<RowsByKey>& rows) {
    if (!rows.has_value()) return done();
    Balances balances;
    for (const auto& [account, row] : *rows) balances[account] = std::stoll(row.value);
    if (const std::string wrong = JudgeBalances(balances); !wrong.empty()) run_.record.Fail(wrong);
    run_.record.Mark(by_views ? "bank.total_by_views" : "bank.total_by_keys");
    done();
  };
  if (by_views) return caller.SnapshotOfRanges({SpanOfPrefix(kAccountPrefix)}, check);
  caller.SnapshotOfKeys(accounts_, check);
}

BankTransfer BankWorkload::DrawTransfer() {
  random_.Shuffle(accounts_);
  return {accounts_[0], accounts_[1], static_cast<int64_t>(random_.Between(1, 15))};
}

void BankWorkload::Transfer(TxnCaller& caller, const Done& done) {
  const BankTransfer transfer = DrawTransfer();
  Commit(caller, transfer,
         {.conditions = {{.kind = kv::Condition::Kind::kCompareNumber,
                          .key = transfer.from,
                          .number = kLowestBalance + transfer.amount,
                          .relation = kv::Relation::kGreaterOrEqual}},
          .operations = {kv::Increment{transfer.from, -transfer.amount},
                         kv::Increment{transfer.to, transfer.amount}}},
         done);
}

// The scan is no snapshot, so only the conditions keep the total.
void BankWorkload::TransferAfterReading(TxnCaller& caller, const Done& done) {
  const auto write = [this, &caller, done](std::optional<RowsByKey> rows) {
    if (!rows.has_value()) return done();
    const BankTransfer transfer = DrawTransfer();
    kv::TxnBody body;
    for (const auto& [account, gain] :
         {std::pair(transfer.from, -transfer.amount), std::pair(transfer.to, transfer.amount)}) {
      const kv::Row& row = rows->try_emplace(account, kv::Row{.value = "0"}).first->second;
      const int64_t balance = std::stoll(row.value) + gain;
      if (balance < kLowestBalance) return done();
      body.conditions.push_back(
          {.kind = kv::Condition::Kind::kVersion, .key = account, .version = row.version});
      body.operations.emplace_back(kv::Put{account, absl::StrCat(balance)});
    }
    Commit(caller, transfer, std::move(body), done);
  };
  caller.Scan(
      SpanOfPrefix(kAccountPrefix), [](const ScannedPage&) {}, write);
}

void BankWorkload::Commit(TxnCaller& caller, const BankTransfer& transfer, kv::TxnBody body,
                          const Done& done) {
  const size_t number = transfers_.size();
  transfers_.push_back(transfer);
  body.operations.emplace_back(kv::Put{absl::StrCat(kReceiptPrefix, number), ""});
  caller.Write(kv::BeginTxn{std::move(body)}, [this, number, done](const WriteEnd& end) {
    transfers_[number].fate = end.FateOfTxn();
    if (end.FateOfTxn() == CallFate::kCommitted) run_.record.Mark("bank.transferred");
    done();
  });
}

// Half of the callers guess the count, which makes them meet more often than a scan would.
void BankWorkload::UseRooms(TxnCaller& caller, const Done& done) {
  if (random_.Chance(1, 2)) return Insert(caller, room_, random_.Below(capacity_), done);
  const auto insert = [this, &caller, done, room = room_](const std::optional<RowsByKey>& rows) {
    if (!rows.has_value()) return done();
    if (rows->size() < capacity_) return Insert(caller, room, rows->size(), done);
    room_ = std::max(room_, room + 1);
    Insert(caller, room_, 0, done);
  };
  caller.Scan(
      SpanOfPrefix(PrefixOfRoom(room_)), [](const ScannedPage&) {}, insert);
}

void BankWorkload::Insert(TxnCaller& caller, uint64_t room, uint64_t count, const Done& done) {
  const kv::KeySpan range = SpanOfPrefix(PrefixOfRoom(room));
  const kv::Put put{absl::StrCat(range.from, ++inserts_), absl::StrCat(count)};
  caller.Write(kv::BeginTxn{{.ranges = {{range.from, range.to, count}}, .operations = {put}}},
               [this, done](const WriteEnd& end) {
                 if (end.FateOfTxn() == CallFate::kCommitted) run_.record.Mark("room.inserted");
                 done();
               });
}

std::string BankWorkload::Judge(const ValuesByKey& values) const {
  Balances balances;
  std::set<size_t> receipts;
  std::map<uint64_t, std::vector<uint64_t>> rooms;
  for (const auto& [key, value] : values) {
    if (key.starts_with(kAccountPrefix)) balances[key] = std::stoll(value);
    if (key.starts_with(kReceiptPrefix)) receipts.insert(std::stoull(key.substr(2)));
    if (key.starts_with("s/")) rooms[std::stoull(key.substr(2))].push_back(std::stoull(value));
  }
  for (const auto& [room, counts] : rooms) {
    if (std::string wrong = JudgeRoom(counts, capacity_); !wrong.empty()) return wrong;
  }
  return JudgeTransfers(transfers_, receipts, balances);
}

}  // namespace flotilla::simulation
