// scale_load: what make scale-test does to the data of a cluster.
//
//   scale_load fill|read|delete-half|verify --endpoints 127.0.0.1:6170 --keys 1000000
//
// Keys and values follow from their numbers, so any later run can check them. Keys arrive in
// scattered order, and values are random bytes. Each line of output is JSON: the progress once a
// second, and then the result.

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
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
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

namespace flotilla::bench {

namespace {

using Json = nlohmann::ordered_json;

constexpr std::string_view kPrefix = "big/";
// With its key of 20 bytes, a row has 1,000.
constexpr size_t kValueBytes = 980;
// These are inverses modulo 2^64. Keys in order would spare an LSM tree nearly all compaction.
constexpr uint64_t kScatter = 0x9e3779b97f4a7c15;
constexpr uint64_t kGather = 0xf1de83e19937733d;
static_assert(kScatter * kGather == 1);

struct Arguments {
  std::string endpoints;
  uint64_t keys = 0;
  int callers = 256;
  uint64_t every = 1;
  bool half_deleted = false;
};

std::string KeyOf(uint64_t number) {
  return absl::StrCat(std::string(kPrefix), absl::Hex(number * kScatter, absl::kZeroPad16));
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

StatusOr<Json> Fill(Client& client, const Arguments& arguments) {
  const auto put = [&](uint64_t number, Calls::Done done) {
    (void)client.PutAsync(KeyOf(number), ValueOf(number))
        .then(
            [done = std::move(done)](const StatusOr<PutResult>& result) { done(result.status()); });
  };
  return Calls(arguments.keys, put).Run(arguments.callers);
}

// Deletes the odd numbers, which leaves garbage in every table. It goes in key order, as a program
// would that scans for what to delete: each delete reads its row, and the data exceeds the caches.
StatusOr<Json> DeleteHalf(Client& client, const Arguments& arguments) {
  std::vector<uint64_t> numbers(arguments.keys / 2);
  for (uint64_t i = 0; i < numbers.size(); ++i) numbers[i] = 2 * i + 1;
  std::ranges::sort(numbers, {}, [](uint64_t number) { return number * kScatter; });
  const auto remove = [&](uint64_t position, Calls::Done done) {
    (void)client.DeleteAsync(KeyOf(numbers[position]))
        .then([done = std::move(done)](const StatusOr<DeleteResult>& result) {
          done(result.status());
        });
  };
  return Calls(numbers.size(), remove).Run(arguments.callers);
}

StatusOr<Json> Read(Client& client, const Arguments& arguments) {
  std::atomic<uint64_t> lost = 0;
  const auto get = [&](uint64_t sample, Calls::Done done) {
    const uint64_t number = sample * arguments.every;
    (void)client.GetAsync(KeyOf(number))
        .then([&lost, number, done = std::move(done)](const StatusOr<GetResult>& row) {
          if (!row.ok() && !IsNotFound(row.status())) return done(row.status());
          if (!row.ok() || row->value != ValueOf(number)) ++lost;
          done(Status());
        });
  };
  StatusOr<Json> result = Calls(arguments.keys / arguments.every, get).Run(arguments.callers);
  if (result.ok()) (*result)["lost"] = lost.load();
  return result;
}

// A key counts as lost if it is missing, has another value, appears twice or should not exist.
StatusOr<Json> Verify(Client& client, const Arguments& arguments) {
  const PosixClock clock;
  const uint64_t expected = arguments.keys - (arguments.half_deleted ? arguments.keys / 2 : 0);
  std::vector<bool> seen(arguments.keys);
  uint64_t intact = 0;
  uint64_t unexpected = 0;
  MonoTime print_at = clock.Now();
  for (const StatusOr<Entry>& row : client.Scan(KeyRange::Prefix(kPrefix))) {
    if (!row.ok()) return row.status();
    const uint64_t number = NumberOf(row->key).value_or(arguments.keys);
    if (number >= arguments.keys || (arguments.half_deleted && number % 2 == 1) || seen[number]) {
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

int Main(int argc, char** argv) {
  Arguments arguments;
  StatusOr<Json> (*run)(Client&, const Arguments&) = nullptr;
  CLI::App app("Writes, reads, deletes and verifies a large data set.");
  app.require_subcommand(1);
  const auto add = [&](const char* name, const char* description, decltype(run) function) {
    CLI::App* const command = app.add_subcommand(name, description);
    command->callback([&run, function] { run = function; });
    command->add_option("--endpoints", arguments.endpoints, "host:port,...")->required();
    command->add_option("--keys", arguments.keys)->required()->check(CLI::PositiveNumber);
    command->add_option("--callers", arguments.callers)->check(CLI::PositiveNumber);
    return command;
  };
  add("fill", "puts every key once, as fast as possible", Fill);
  add("read", "gets a sample of the keys, and checks their values", Read)
      ->add_option("--every", arguments.every, "one key in so many")
      ->check(CLI::PositiveNumber);
  add("delete-half", "deletes every second key", DeleteHalf);
  add("verify", "scans all keys, and checks their values", Verify)
      ->add_flag("--half-deleted", arguments.half_deleted, "delete-half has run");
  CLI11_PARSE(app, argc, argv);

  const auto client = Client::Connect(arguments.endpoints, {.timeout = std::chrono::seconds(60)});
  const StatusOr<Json> result =
      client.ok() ? run(**client, arguments) : StatusOr<Json>(client.status());
  if (!result.ok()) {
    std::fprintf(stderr, "scale_load: %s\n", result.status().ToString().c_str());
    return 1;
  }
  Print(*result);
  return 0;
}

}  // namespace

}  // namespace flotilla::bench

int main(int argc, char** argv) { return flotilla::bench::Main(argc, argv); }
