#include "bench/load/txn_loads.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/decimal.h"
#include "base/mutex.h"
#include "base/posix/posix_clock.h"
#include "base/status_macros.h"
#include "bench/load/flotilla_store.h"

namespace flotilla::bench {

namespace {

// The smallest key with this prefix that the shard of a new cluster owns.
std::string KeyInShard(const std::string& prefix, size_t shard) {
  for (size_t number = 0;; ++number) {
    std::string key = absl::StrCat(prefix, number);
    if (DefaultShardOf(key) == shard) return key;
  }
}

// A balance that is absent or not a number shows in the final comparison.
int64_t BalanceOf(const std::optional<Entry>& row) {
  return row.has_value() ? ParseNumber<int64_t>(row->value).value_or(0) : 0;
}

// Balances begin at zero and may be negative, so every transfer writes.
class TransferStore final : public Store {
 public:
  TransferStore(KvClient& client, size_t accounts) : client_(client), expected_(accounts) {
    for (size_t i = 0; i < accounts; ++i) {
      accounts_.push_back(KeyInShard(absl::StrCat("account/", i, "/"), i % kDefaultShards));
    }
  }

  absl::Status OpenAccounts() {
    for (const std::string& account : accounts_) {
      FLOTILLA_RETURN_IF_ERROR(AbslStatusOf(client_.Put(account, "0").status()));
    }
    return absl::OkStatus();
  }

  // The operation's batch names two different accounts by their numbers.
  absl::Status Execute(Operation operation) override {
    const size_t source = ParseNumber<size_t>(operation.batch[0].first).value_or(0);
    const size_t target = ParseNumber<size_t>(operation.batch[1].first).value_or(0);
    const auto transfer = [&](Tx& tx) -> Status {
      ++attempts_;
      const auto rows = tx.BatchGet({accounts_[source], accounts_[target]});
      if (!rows.ok()) return rows.status();
      tx.Put(accounts_[source], std::to_string(BalanceOf(rows->front()) - 1));
      tx.Put(accounts_[target], std::to_string(BalanceOf(rows->back()) + 1));
      return {};
    };
    FLOTILLA_RETURN_IF_ERROR(AbslStatusOf(client_.Transact(transfer)));
    --expected_[source];
    ++expected_[target];
    const MutexLock lock(mu_);
    commits_.emplace_back(std::this_thread::get_id(), clock_.Now());
    return absl::OkStatus();
  }

  absl::Status CheckBalances() {
    for (size_t i = 0; i < accounts_.size(); ++i) {
      const StatusOr<GetResult> row = client_.Get(accounts_[i]);
      FLOTILLA_RETURN_IF_ERROR(AbslStatusOf(row.status()));
      if (row->value == std::to_string(expected_[i])) continue;
      return absl::DataLossError(absl::StrCat(accounts_[i], " has ", row->value,
                                              ", but its transfers make ", expected_[i].load()));
    }
    return absl::OkStatus();
  }

  // A caller that commits only after the others have stopped has starved, so it does not count.
  absl::Status ReportProgress(int callers, LoadResult& result) {
    const MutexLock lock(mu_);
    std::map<std::thread::id, double> counts;
    double total = 0;
    for (const auto& [caller, time] : commits_) {
      if (time < result.begin || time > result.begin + result.span) continue;
      ++counts[caller];
      ++total;
    }
    if (counts.empty()) return absl::AbortedError("no caller committed a transfer");
    const double starved = callers - static_cast<double>(counts.size());
    result.figures["starved_callers"] = starved;
    double least = starved > 0 ? 0 : total;
    for (const auto& [caller, count] : counts) least = std::min(least, count);
    result.figures["slowest_share"] = least * callers / total;
    result.figures["attempts"] =
        static_cast<double>(attempts_) / static_cast<double>(commits_.size());
    return absl::OkStatus();
  }

 private:
  void Call(Operation /*operation*/, Done done) override {
    done(absl::UnimplementedError("Transact has no asynchronous form"));
  }

  KvClient& client_;
  const PosixClock clock_;
  std::vector<std::string> accounts_;
  std::vector<std::atomic<int64_t>> expected_;
  std::atomic<uint64_t> attempts_{0};
  Mutex mu_;
  std::vector<std::pair<std::thread::id, MonoTime>> commits_ ABSL_GUARDED_BY(mu_);
};

struct Interval {
  MonoTime begin;
  MonoTime end;
};

constexpr char kPausedPrefix[] = "paused/";

Duration LongestOverlapping(const std::vector<std::vector<Interval>>& writers, Interval window) {
  Duration longest{0};
  for (const std::vector<Interval>& puts : writers) {
    for (const Interval& put : puts) {
      if (put.end < window.begin || put.begin > window.end) continue;
      longest = std::max<Duration>(longest, put.end - put.begin);
    }
  }
  return longest;
}

absl::StatusOr<std::vector<Interval>> ScanRepeatedly(KvClient& client, Duration measured) {
  // Far enough apart that no scan waits for its turn, and that the writers recover.
  constexpr auto kBetweenScans = std::chrono::milliseconds(250);
  const PosixClock clock;
  std::vector<Interval> scans;
  for (const MonoTime end = clock.Now() + measured; clock.Now() < end;) {
    std::this_thread::sleep_for(kBetweenScans);
    const MonoTime begin = clock.Now();
    size_t rows = 0;
    for (const auto& row : client.Scan(KeyRange::Prefix(kPausedPrefix), {.snapshot = true})) {
      FLOTILLA_RETURN_IF_ERROR(AbslStatusOf(row.status()));
      ++rows;
    }
    scans.push_back({begin, clock.Now()});
    if (rows != kDefaultShards)
      return absl::DataLossError(absl::StrCat("a snapshot has ", rows, " rows"));
  }
  return scans;
}

}  // namespace

absl::Status RunTransferLoad(KvClient& client, size_t accounts, LoadOptions options,
                             LoadResult* result) {
  TransferStore store(client, accounts);
  FLOTILLA_RETURN_IF_ERROR(store.OpenAccounts());
  options.style = CallStyle::kThreads;
  const Mix pairs{.usual = Operation::Kind::kBatch, .pairs = Pairs::kOfAnyShards};
  const Workload workload({.mix = pairs, .key_bytes = 1, .value_bytes = 1, .keys = accounts});
  FLOTILLA_RETURN_IF_ERROR(RunLoad(store, workload, options, result));
  FLOTILLA_RETURN_IF_ERROR(result->first_failure);
  FLOTILLA_RETURN_IF_ERROR(store.CheckBalances());
  return store.ReportProgress(options.callers, *result);
}

absl::Status RunSnapshotLoad(KvClient& client, const LoadOptions& options, LoadResult* result) {
  const PosixClock clock;
  const std::string value(WorkloadOptions().value_bytes, 'v');
  std::vector<std::string> keys;
  for (size_t shard = 0; shard < kDefaultShards; ++shard) {
    keys.push_back(KeyInShard(kPausedPrefix, shard));
    FLOTILLA_RETURN_IF_ERROR(AbslStatusOf(client.Put(keys.back(), value).status()));
  }
  std::atomic<bool> stopped = false;
  std::vector<std::vector<Interval>> puts(kDefaultShards);
  std::vector<std::future<absl::Status>> writers(kDefaultShards);
  for (size_t shard = 0; shard < kDefaultShards; ++shard) {
    writers[shard] = std::async(std::launch::async, [&, shard]() -> absl::Status {
      while (!stopped) {
        const MonoTime begin = clock.Now();
        FLOTILLA_RETURN_IF_ERROR(AbslStatusOf(client.Put(keys[shard], value).status()));
        puts[shard].push_back({begin, clock.Now()});
      }
      return absl::OkStatus();
    });
  }
  std::this_thread::sleep_for(options.warm_up);
  result->begin = clock.Now();
  const absl::StatusOr<std::vector<Interval>> scans = ScanRepeatedly(client, options.measured);
  result->span = clock.Now() - result->begin;
  stopped = true;
  for (auto& writer : writers) FLOTILLA_RETURN_IF_ERROR(writer.get());
  FLOTILLA_RETURN_IF_ERROR(scans.status());

  const auto baseline = std::make_unique<LatencyHistogram>();
  for (const Interval& scan : *scans) {
    result->latencies.Record(LongestOverlapping(puts, scan));
    // Puts that the scan has stopped began shortly before it, and must not count here.
    const Duration length = scan.end - scan.begin;
    baseline->Record(LongestOverlapping(puts, {scan.begin - 2 * length, scan.begin - length}));
  }
  result->started = scans->size();
  result->figures["baseline_p50_ms"] =
      std::chrono::duration<double, std::milli>(baseline->Percentile(0.5)).count();
  return absl::OkStatus();
}

}  // namespace flotilla::bench
