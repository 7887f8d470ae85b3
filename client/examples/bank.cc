// Several threads move money between accounts, while another checks that the total never changes.
// Any number of copies can run at once.
//
//   bank [SECONDS]
#include <flotilla/client.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <future>
#include <iostream>
#include <random>
#include <string>
#include <vector>

namespace {

using flotilla::Condition;
using flotilla::KvClient;
using flotilla::Status;
using flotilla::StatusCode;
using flotilla::StatusOr;
using Clock = std::chrono::steady_clock;

constexpr int kAccounts = 10;
constexpr int kTellers = 4;
constexpr int64_t kOpeningBalance = 100;

// The accounts are spread over the shards.
std::string Account(int number) { return "account/" + std::to_string(number); }

int64_t Balance(const flotilla::Entry& account) { return std::atoll(account.value.c_str()); }

// Returns false if `from` has too little money. `from` and `to` must differ.
StatusOr<bool> Transfer(KvClient& client, const std::string& from, const std::string& to,
                        int64_t amount) {
  bool is_covered = false;
  const Status status = client.Transact([&](flotilla::Tx& tx) -> Status {
    auto source = tx.Get(from);
    if (!source.ok()) return source.status();
    is_covered = Balance(*source) >= amount;
    if (!is_covered) return {};
    tx.Put(from, std::to_string(Balance(*source) - amount));
    tx.Increment(to, amount);
    return {};
  });
  // The client has already retried. Starting over after an unknown outcome could pay twice.
  if (!status.ok()) return status;
  return is_covered;
}

Status RunTeller(KvClient& client, Clock::time_point end, std::atomic<int>& transfers) {
  std::mt19937 random(std::random_device{}());
  const auto below = [&](int limit) { return std::uniform_int_distribution(0, limit - 1)(random); };
  while (Clock::now() < end) {
    const int from = below(kAccounts);
    const int to = (from + 1 + below(kAccounts - 1)) % kAccounts;
    const auto paid = Transfer(client, Account(from), Account(to), 1 + below(50));
    if (!paid.ok()) return paid.status();
    if (*paid) ++transfers;
  }
  return {};
}

// A snapshot read sees all shards at one moment, so it never sees half a transfer.
Status Audit(KvClient& client) {
  std::vector<std::string> keys;
  for (int number = 0; number < kAccounts; ++number) keys.push_back(Account(number));
  auto accounts = client.BatchGet(keys, {.snapshot = true});
  if (!accounts.ok()) return accounts.status();
  int64_t total = 0;
  for (const auto& account : accounts->entries) {
    if (!account.has_value() || Balance(*account) < 0) {
      return Status(StatusCode::kDataLoss, "an account is missing or overdrawn");
    }
    total += Balance(*account);
  }
  if (total == kAccounts * kOpeningBalance) return {};
  return Status(StatusCode::kDataLoss, "the total is " + std::to_string(total));
}

Status RunBank(KvClient& client, std::chrono::seconds duration) {
  for (int number = 0; number < kAccounts; ++number) {
    // An account that exists keeps its balance.
    auto opened =
        client.CompareAndSwap(Condition::Absent(Account(number)), std::to_string(kOpeningBalance));
    if (!opened.ok()) return opened.status();
  }
  const Clock::time_point end = Clock::now() + duration;
  std::atomic<int> transfers = 0;
  std::vector<std::future<Status>> tellers;
  for (int i = 0; i < kTellers; ++i) {
    tellers.push_back(
        std::async(std::launch::async, [&] { return RunTeller(client, end, transfers); }));
  }
  for (auto& teller : tellers) {
    while (teller.wait_for(std::chrono::milliseconds(10)) != std::future_status::ready) {
      if (Status audit = Audit(client); !audit.ok()) return audit;
    }
    if (Status status = teller.get(); !status.ok()) return status;
  }
  if (Status audit = Audit(client); !audit.ok()) return audit;
  std::cout << transfers << " transfers; the total is still " << kAccounts * kOpeningBalance
            << "\n";
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  const std::chrono::seconds duration(argc > 1 ? std::atoi(argv[1]) : 1);
  if (argc > 2 || duration.count() <= 0) {
    std::cerr << "usage: bank [SECONDS]\n";
    return 2;
  }
  const char* endpoints = std::getenv("FLOTILLA_ENDPOINTS");
  auto client = flotilla::Client::Connect(endpoints ? endpoints : "localhost:6170");
  const Status status = client.ok() ? RunBank(**client, duration) : client.status();
  if (!status.ok()) std::cerr << "error: " << status << "\n";
  return status.ok() ? 0 : 1;
}
