#include "tests/simulation/large/counter_writers.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "absl/strings/str_format.h"

namespace flotilla::simulation {

namespace {

constexpr Duration kCallTimeout = std::chrono::seconds(5);
constexpr int kCallers = 4;
constexpr Duration kPauseBetweenWrites = std::chrono::milliseconds(20);

}  // namespace

void CallThrough(SimClient& client, client::Operation operation,
                 std::function<void(StatusOr<client::Result>)> done) {
  client::Call call;
  call.operation = std::move(operation);
  call.deadline = client.machine().clock().Now() + kCallTimeout;
  call.done = std::move(done);
  client.machine().executor().Post(
      [&client, posted = std::move(call)]() mutable { client.core().Execute(std::move(posted)); });
}

CounterWriters::CounterWriters(SimClient& client, RunRecord& record, Random random)
    : client_(client), record_(record), random_(random), counters_(sharding::kSlotCount) {
  for (size_t number = 0, missing = counters_.size(); missing > 0; ++number) {
    std::string key = absl::StrFormat("counter-%07d", number);
    Counter& counter = counters_[sharding::SlotOf(key).value];
    if (!counter.key.empty()) continue;
    counter.key = std::move(key);
    --missing;
  }
}

void CounterWriters::Resume() {
  paused_ = false;
  for (; callers_ < kCallers; ++callers_) KeepWriting();
}

void CounterWriters::KeepWriting() {
  if (paused_) {
    --callers_;
    return;
  }
  Increment(counters_[random_.Below(counters_.size())], [this] {
    SimMachine& machine = client_.machine();
    machine.executor().PostAt(machine.clock().Now() + kPauseBetweenWrites,
                              [this] { KeepWriting(); });
  });
}

void CounterWriters::WriteTo(const std::vector<sharding::Slot>& slots) {
  unfinished_ += slots.size();
  for (const sharding::Slot slot : slots) {
    Increment(counters_[slot.value], [this] { --unfinished_; });
  }
}

void CounterWriters::Increment(Counter& counter, std::function<void()> done) {
  ++counter.begun;
  const int64_t least = counter.acknowledged + 1;
  CallThrough(client_, client::Increment{.key = counter.key},
              [this, &counter, least, then = std::move(done)](StatusOr<client::Result> result) {
                if (!result.ok()) {
                  Fail("a write to " + counter.key + " failed: " + result.status().ToString());
                  return then();
                }
                ++counter.acknowledged;
                ++acknowledged_;
                const int64_t value = std::get<IncrementResult>(*result).value;
                if (value < least || value > counter.begun) {
                  Fail(absl::StrFormat("%s became %d, and should be %d to %d", counter.key, value,
                                       least, counter.begun));
                }
                then();
              });
}

void CounterWriters::CheckAll() {
  ++unfinished_;
  CheckFrom("", 0);
}

void CounterWriters::CheckFrom(std::string page_token, size_t found) {
  client::Scan scan;
  scan.page_token = std::move(page_token);
  CallThrough(client_, std::move(scan), [this, found](StatusOr<client::Result> result) {
    if (!result.ok()) return Fail("a scan failed: " + result.status().ToString());
    const auto& page = std::get<ScanPage>(*result);
    for (const Entry& entry : page.entries) {
      const Counter& counter = counters_[sharding::SlotOf(entry.key).value];
      if (entry.key == counter.key && entry.value == std::to_string(counter.acknowledged)) continue;
      Fail(absl::StrFormat("%s is %s after %d writes", entry.key, entry.value,
                           counter.acknowledged));
    }
    const size_t total = found + page.entries.size();
    if (!page.next_page_token.empty()) return CheckFrom(page.next_page_token, total);
    const auto written = static_cast<size_t>(
        std::ranges::count_if(counters_, [](const Counter& each) { return each.begun > 0; }));
    if (total != written) Fail(absl::StrFormat("a scan found %d of %d counters", total, written));
    --unfinished_;
  });
}

void CounterWriters::Fail(std::string what) {
  ++failures_;
  record_.Fail(std::move(what));
}

}  // namespace flotilla::simulation
