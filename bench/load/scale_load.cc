#include "bench/load/scale_load.h"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/posix/posix_clock.h"
#include "base/random.h"
#include "bench/load/value_pool.h"
#include "flotilla/client.h"
#include <nlohmann/json.hpp>

namespace flotilla::bench {

namespace {

using Json = nlohmann::ordered_json;

constexpr std::string_view kPrefix = "big/";
// With its key of 20 bytes, a row has 1,000.
constexpr size_t kValueBytes = 980;
// These are inverses modulo 2^64. Keys in order would spare an LSM tree nearly all compaction.
constexpr uint64_t kSpread = 0x9e3779b97f4a7c15;
constexpr uint64_t kGather = 0xf1de83e19937733d;
static_assert(kSpread * kGather == 1);

std::string KeyOf(uint64_t number) {
  return absl::StrCat(std::string(kPrefix), absl::Hex(number * kSpread, absl::kZeroPad16));
}

std::optional<uint64_t> NumberOf(const std::string& key) {
  uint64_t scattered = 0;
  std::from_chars(key.data() + kPrefix.size(), key.data() + key.size(), scattered, 16);
  const uint64_t number = scattered * kGather;
  return KeyOf(number) == key ? std::optional(number) : std::nullopt;
}

std::string ValueOf(uint64_t number) {
  static const ValuePool kValues(ValueKind::kNoise, kValueBytes);
  Random random(number);
  return kValues.Draw(random);
}

void Print(const Json& line) {
  std::puts(line.dump().c_str());
  std::fflush(stdout);
}

// Makes the calls with the numbers below `count`. Each caller has one in flight.
class Calls {
 public:
  using Done = std::function<void(const Status&)>;
  using Start = std::function<void(uint64_t number, Done)>;

  Calls(uint64_t count, Start start) : count_(count), start_(std::move(start)) {}

  // Ends at the first failure. The result has the number of answers in each whole second.
  StatusOr<Json> Run(int callers) {
    callers_ = callers;
    for (int i = 0; i < callers; ++i) Next();
    for (int poll = 1; callers_ > 0; ++poll) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      if (poll % 20 == 0) Print({{"progress", static_cast<double>(next_) / count_}});
    }
    MutexLock lock(mu_);
    if (!failure_.ok()) return failure_;
    if (!seconds_.empty()) seconds_.pop_back();
    return Json{{"calls", count_}, {"seconds", seconds_}};
  }

 private:
  void Next() {
    const uint64_t number = next_++;
    if (number >= count_) {
      --callers_;
      return;
    }
    start_(number, [this](const Status& status) {
      Count(status);
      Next();
    });
  }

  void Count(const Status& status) {
    MutexLock lock(mu_);
    if (!status.ok() && failure_.ok()) {
      failure_ = status;
      next_ = count_;
    }
    seconds_.resize((clock_.Now() - begin_) / std::chrono::seconds(1) + 1);
    ++seconds_.back();
  }

  const uint64_t count_;
  const Start start_;
  const PosixClock clock_;
  const MonoTime begin_ = clock_.Now();
  std::atomic<uint64_t> next_ = 0;
  std::atomic<int> callers_ = 0;
  Mutex mu_;
  Status failure_ ABSL_GUARDED_BY(mu_);
  std::vector<uint64_t> seconds_ ABSL_GUARDED_BY(mu_);
};

StatusOr<Json> PutAll(Client& client, const ScaleOptions& options) {
  const auto put = [&](uint64_t number, Calls::Done done) {
    (void)client.PutAsync(KeyOf(number), ValueOf(number))
        .then(
            [done = std::move(done)](const StatusOr<PutResult>& result) { done(result.status()); });
  };
  return Calls(options.keys, put).Run(options.callers);
}

// Deletes the odd numbers, which leaves garbage in every table. It goes in key order, as a program
// would that scans for what to delete: each delete reads its row, and the data exceeds the caches.
StatusOr<Json> DeleteHalf(Client& client, const ScaleOptions& options) {
  std::vector<uint64_t> numbers(options.keys / 2);
  for (uint64_t i = 0; i < numbers.size(); ++i) numbers[i] = 2 * i + 1;
  std::ranges::sort(numbers, {}, [](uint64_t number) { return number * kSpread; });
  const auto remove = [&](uint64_t position, Calls::Done done) {
    (void)client.DeleteAsync(KeyOf(numbers[position]))
        .then([done = std::move(done)](const StatusOr<DeleteResult>& result) {
          done(result.status());
        });
  };
  return Calls(numbers.size(), remove).Run(options.callers);
}

StatusOr<Json> Read(Client& client, const ScaleOptions& options) {
  std::atomic<uint64_t> lost = 0;
  const auto get = [&](uint64_t sample, Calls::Done done) {
    const uint64_t number = sample * options.every;
    (void)client.GetAsync(KeyOf(number))
        .then([&lost, number, done = std::move(done)](const StatusOr<GetResult>& row) {
          if (!row.ok() && !IsNotFound(row.status())) return done(row.status());
          if (!row.ok() || row->value != ValueOf(number)) ++lost;
          done(Status());
        });
  };
  StatusOr<Json> result = Calls(options.keys / options.every, get).Run(options.callers);
  if (result.ok()) (*result)["lost"] = lost.load();
  return result;
}

// A key counts as lost if it is missing, has another value, appears twice or should not exist.
StatusOr<Json> Verify(Client& client, const ScaleOptions& options) {
  const PosixClock clock;
  const uint64_t expected = options.keys - (options.half_deleted ? options.keys / 2 : 0);
  std::vector<bool> seen(options.keys);
  uint64_t intact = 0;
  uint64_t unexpected = 0;
  MonoTime print_at = clock.Now();
  for (const StatusOr<Entry>& row : client.Scan(KeyRange::Prefix(kPrefix))) {
    if (!row.ok()) return row.status();
    const uint64_t number = NumberOf(row->key).value_or(options.keys);
    if (number >= options.keys || (options.half_deleted && number % 2 == 1) || seen[number]) {
      ++unexpected;
      continue;
    }
    seen[number] = true;
    if (row->value == ValueOf(number)) ++intact;
    if (clock.Now() < print_at) continue;
    print_at = clock.Now() + std::chrono::seconds(1);
    Print({{"progress", static_cast<double>(intact) / expected}});
  }
  return Json{{"intact", intact}, {"lost", expected - intact + unexpected}};
}

}  // namespace

Status RunScaleLoad(Client& client, const ScaleOptions& options) {
  const std::map<std::string, decltype(&PutAll)> steps = {
      {"fill", PutAll}, {"read", Read}, {"delete-half", DeleteHalf}, {"verify", Verify}};
  const StatusOr<Json> result = steps.at(options.step)(client, options);
  if (result.ok()) Print(*result);
  return result.status();
}

}  // namespace flotilla::bench
