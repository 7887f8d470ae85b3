#include "tests/simulation/backup/transfers.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/decimal.h"
#include "node/api/authorizer.h"
#include "tests/simulation/backup/served_check.h"

namespace flotilla::simulation {

namespace {

constexpr size_t kTransferAccounts = 8;

// Each counter belongs to the account that pays, so that transfers do not all meet at one key.
std::string AccountKey(size_t account) { return absl::StrCat("t", account); }
std::string CounterKey(size_t account) { return absl::StrCat("{t", account, "}n"); }

}  // namespace

const std::vector<std::string>& Transfers::Keys() {
  static const std::vector<std::string> kKeys = [] {
    std::vector<std::string> all;
    for (size_t account = 0; account < kTransferAccounts; ++account) {
      all.insert(all.end(), {AccountKey(account), CounterKey(account)});
    }
    return all;
  }();
  return kKeys;
}

void Transfers::Add(const std::string& key, const KeyContents& contents, Values& values) {
  int64_t sum = 0;
  for (const auto& [name, value] : contents.fields) sum += ParseDecimal(value).value();
  if (contents.exists()) values[key] = contents.value.value_or(absl::StrCat(sum));
}

void Transfers::Start(FaultyCluster& cluster) {
  random_ = cluster.run().world.Stream("transfers");
  if (!random_->Chance(1, 3)) return;
  pause_mean_ = std::chrono::milliseconds(random_->Between(10, 100));
  is_running_ = true;
  SendAfterPause(cluster);
}

void Transfers::SendAfterPause(FaultyCluster& cluster) {
  cluster.run().After(random_->Exponential(pause_mean_), [this, &cluster] {
    if (!is_running_ || cluster.is_down()) return;
    Send(cluster);
    SendAfterPause(cluster);
  });
}

void Transfers::Send(FaultyCluster& cluster) {
  const size_t payer = random_->Below(kTransferAccounts);
  kv::BeginTxn transfer{{.operations = {kv::Increment{CounterKey(payer), 1}}}};
  for (uint64_t payees = random_->Between(1, 2); payees > 0; --payees) {
    const auto amount = static_cast<int64_t>(random_->Between(1, 1'000'000'000));
    const std::string payee = AccountKey(random_->Below(kTransferAccounts));
    transfer.body.operations.emplace_back(kv::Increment{AccountKey(payer), -amount});
    transfer.body.operations.emplace_back(kv::Increment{payee, amount});
  }
  // No seed in regression_seeds.h is among these.
  if (cluster.run().world.seed() % 4 == 3) return SendAsScript(cluster, transfer.body);
  Commit(cluster, transfer);
}

void Transfers::SendAsScript(FaultyCluster& cluster, const kv::TxnBody& increments) {
  kv::BeginTxn transfer{{.call = {.is_transaction = true}}};
  kv::PrepareTxn reserve{.id = {increments.Home(), random_->Next() | kv::TxnId::kFirstReservation},
                         .slots = {increments.Home(), sharding::SlotRange().last}};
  for (const kv::SimpleOperation& operation : increments.operations) {
    const auto& [key, amount] = std::get<kv::Increment>(operation);
    transfer.body.call.commands.push_back(
        {"hincrby", key, absl::StrCat(random_->Below(3)), absl::StrCat(amount)});
    reserve.body.reserved_keys.push_back(key);
  }
  if (random_->Chance(3, 4)) return Commit(cluster, transfer);
  transfer.body.reservation = reserve.id;
  reserve.wait_ms = 100;
  const NodeIndex node = random_->Pick(cluster.nodes());
  cluster.Post(node, [this, &cluster, node, reserve, transfer](node::Node& asked) {
    node::WriteRequest request{.context = cluster.NewContext(node),
                               .command = MakeBytes(kv::EncodeCommand({.operation = reserve}))};
    request.context.principal = node::kNodePrincipal;
    asked.Write(std::move(request), [this, &cluster, transfer](const node::WriteReply& reply) {
      if (reply.result.code != kv::ResultCode::kPrepared || !is_running_) return;
      cluster.record().Mark("backup.keys_reserved");
      Commit(cluster, transfer);
    });
  });
}

void Transfers::Commit(FaultyCluster& cluster, const kv::BeginTxn& transfer) {
  sent_.push_back(cluster.now());
  const NodeIndex node = random_->Pick(cluster.nodes());
  cluster.Post(node, [this, &cluster, node, transfer](node::Node& asked) {
    asked.Write({.context = cluster.NewContext(node),
                 .target = {},
                 .command = MakeBytes(kv::EncodeCommand({.operation = transfer}))},
                [this, &cluster](const node::WriteReply& reply) {
                  if (!reply.error.ok() || reply.result.code != kv::ResultCode::kOk) return;
                  cluster.record().Mark("backup.transfer_acknowledged");
                  acknowledged_.push_back(cluster.now());
                });
  });
}

std::string Transfers::Judge(const Values& values, const CopyBounds& bounds) const {
  const auto number_at = [&values](const std::string& key) {
    return values.contains(key) ? ParseDecimal(values.at(key)).value() : 0;
  };
  int64_t total = 0;
  int64_t count = 0;
  for (size_t account = 0; account < kTransferAccounts; ++account) {
    total += number_at(AccountKey(account));
    count += number_at(CounterKey(account));
  }
  if (total != 0) return absl::StrCat("half a transaction: the accounts add up to ", total);
  const auto least = std::ranges::lower_bound(acknowledged_, bounds.has_acknowledged_before) -
                     acknowledged_.begin();
  const auto most = std::ranges::upper_bound(sent_, bounds.lacks_sent_after) - sent_.begin();
  if (count < least) return absl::StrCat("lost write: ", count, " transfers of ", least);
  if (count > most) return absl::StrCat("write from the future: ", count, " transfers of ", most);
  return "";
}

Transfers::Values Transfers::Read(FaultyCluster& cluster, const std::string& prefix) const {
  Values values;
  if (sent_.empty()) return values;
  for (const std::string& key : Keys()) {
    std::optional<FoundKey> found;
    const auto read = [&] { return (found = ReadServedKey(cluster, prefix + key)).has_value(); };
    if (!cluster.Repeat(key + " cannot be read", read)) break;
    Add(key, found->contents, values);
  }
  return values;
}

}  // namespace flotilla::simulation
