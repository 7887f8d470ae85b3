// reshard_load: writes and scans without pause while a cluster is being changed, and checks all of
// it. Callers that wait for each answer write to all slots; beside them every slot range of the
// ring is written to at a steady pace, whatever the answers do, so that a pause shows. Prints what
// chaos/programs/service_log.h says; the first line is empty and means that it has begun. The end
// of its standard input ends the load; then everything is read back, and the last line is the
// verdict:
//
//   {"acked":1200000,"unknown":0,"lost":0,"repeated":0,"scans":900,"scan_errors":0}
//
// A line on standard input ends the load early, which a second empty line of output confirms. With
// --fill, the program only puts that many bytes, and prints every few seconds how many it has sent.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <deque>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/random.h"
#include "chaos/programs/call_window.h"
#include "chaos/programs/scan_check.h"
#include "chaos/programs/service_log.h"
#include "chaos/programs/write_record.h"
#include "flotilla/client.h"
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

namespace flotilla::chaos {

namespace {

constexpr size_t kTagsPerSlotRange = 8;
constexpr size_t kBulkCallsInFlight = 4000;

struct Arguments {
  std::string endpoints;
  size_t callers = 8;
  size_t slot_ranges = 32;
  double per_second = 40;  // paced writes to each slot range
  size_t in_flight = 20000;
  size_t shortest_gap_ms = 30;
  size_t scan_pause_ms = 0;
  uint64_t fill_bytes = 0;
};

WritePattern PatternOf(const std::vector<std::string>& prefixes) {
  return {.put_prefixes = prefixes, .counter_key = prefixes.front() + "count"};
}

class ReshardLoad {
 public:
  ReshardLoad(std::unique_ptr<Client> client, const Arguments& arguments)
      : client_(std::move(client)),
        arguments_(arguments),
        log_(arguments.slot_ranges, std::chrono::milliseconds(arguments.shortest_gap_ms)),
        scan_check_(*client_) {
    for (size_t i = 0; i < arguments.callers; ++i) {
      callers_.emplace_back(PatternOf({"caller/" + std::to_string(i) + "/"}));
    }
    for (size_t slot_range = 0; slot_range < arguments.slot_ranges; ++slot_range)
      slot_ranges_.emplace_back(PatternOf(PrefixesIn(slot_range)));
  }
  ~ReshardLoad() { client_.reset(); }  // before what its answers go to
  ReshardLoad(const ReshardLoad&) = delete;
  ReshardLoad& operator=(const ReshardLoad&) = delete;

  Status Run() {
    if (Status prepared = scan_check_.Prepare(); !prepared.ok()) return prepared;
    log_.Open();
    std::puts("");
    std::fflush(stdout);
    std::vector<std::thread> threads;
    for (WriteRecord& caller : callers_) threads.emplace_back([&] { WriteAndWait(caller); });
    threads.emplace_back([this] { WriteAtPace(); });
    threads.emplace_back([this] {
      while (!stopped_) {
        scan_check_.ScanOnce();
        std::this_thread::sleep_for(std::chrono::milliseconds(arguments_.scan_pause_ms));
      }
    });
    std::string line;
    std::getline(std::cin, line);
    log_.Close();
    stopped_ = true;
    for (std::thread& thread : threads) thread.join();
    paced_.Drain();
    std::cout << '\n' << std::flush;
    while (std::cin.get() != EOF) continue;
    return Verify();
  }

 private:
  std::vector<std::string> PrefixesIn(size_t slot_range) const {
    std::vector<std::string> prefixes;
    for (size_t i = 0; prefixes.size() < kTagsPerSlotRange; ++i) {
      std::string prefix = "arc/{" + std::to_string(i) + "}/";
      if (log_.SlotRangeOf(prefix) == slot_range) prefixes.push_back(std::move(prefix));
    }
    return prefixes;
  }

  void WriteAndWait(WriteRecord& caller) {
    while (!stopped_) {
      const size_t slot_range = log_.SlotRangeOf(caller.NextKey());
      if (caller.WriteNext(*client_).get().ok()) {
        log_.Acknowledged(slot_range);
      } else {
        std::this_thread::sleep_for(kPauseAfterFailure);
      }
    }
  }

  void WriteAtPace() {
    const auto step = std::chrono::duration_cast<std::chrono::steady_clock::duration>(
        std::chrono::duration<double>(1 / arguments_.per_second /
                                      static_cast<double>(slot_ranges_.size())));
    auto due = std::chrono::steady_clock::now();
    for (size_t slot_range = 0; !stopped_;
         slot_range = (slot_range + 1) % slot_ranges_.size(), due += step) {
      std::this_thread::sleep_until(due);
      paced_.Enter();
      (void)slot_ranges_[slot_range].WriteNext(*client_).then(
          [this, slot_range](const StatusOr<int64_t>& result) {
            if (result.ok()) log_.Acknowledged(slot_range);
            paced_.Leave(Status());
          });
    }
  }

  Status Verify() {
    CallWindow window(kBulkCallsInFlight);
    WriteVerdict verdict;
    for (WriteRecord& record : callers_) record.Verify(*client_, window, verdict);
    for (WriteRecord& record : slot_ranges_) record.Verify(*client_, window, verdict);
    if (!window.failure().ok()) return window.failure();
    const nlohmann::ordered_json line = {
        {"acked", verdict.acked},       {"unknown", verdict.unknown},
        {"lost", verdict.lost},         {"repeated", verdict.repeated},
        {"scans", scan_check_.scans()}, {"scan_errors", scan_check_.errors()}};
    std::puts(line.dump().c_str());
    return {};
  }

  std::unique_ptr<Client> client_;
  const Arguments arguments_;
  ServiceLog log_;
  ScanCheck scan_check_;
  std::deque<WriteRecord> callers_;
  std::deque<WriteRecord> slot_ranges_;
  CallWindow paced_{arguments_.in_flight};
  std::atomic<bool> stopped_ = false;
};

// The keys are in order. The values are parts of much noise, so they cannot be compressed.
Status Fill(std::unique_ptr<Client> client, uint64_t bytes) {
  constexpr size_t kValueBytes = 1000;
  constexpr size_t kNoiseBytes = 16 << 20;
  Random random(1);
  std::string noise(kNoiseBytes + kValueBytes, 0);
  for (char& byte : noise) byte = static_cast<char>(random.Next());
  CallWindow window(kBulkCallsInFlight);
  auto print_at = std::chrono::steady_clock::now();
  for (uint64_t number = 0; number * kValueBytes < bytes && window.failure().ok(); ++number) {
    char key[32];
    std::snprintf(key, sizeof(key), "fill/%012llu", static_cast<unsigned long long>(number));
    window.Enter();
    (void)client->PutAsync(key, noise.substr(random.Below(kNoiseBytes), kValueBytes))
        .then([&window](const StatusOr<PutResult>& put) { window.Leave(put.status()); });
    if (std::chrono::steady_clock::now() < print_at) continue;
    print_at = std::chrono::steady_clock::now() + std::chrono::seconds(5);
    std::cout << (number + 1) * kValueBytes << '\n' << std::flush;
  }
  window.Drain();
  client.reset();  // before what its answers go to
  return window.failure();
}

int Main(int argc, char** argv) {
  Arguments arguments;
  CLI::App app("Writes and scans while a cluster is changed, and checks all of it.");
  app.add_option("--endpoints", arguments.endpoints, "host:port,...")->required();
  app.add_option("--callers", arguments.callers, "that wait for each answer");
  app.add_option("--arcs", arguments.slot_ranges, "of the ring")->check(CLI::PositiveNumber);
  app.add_option("--per-second", arguments.per_second, "paced writes to each arc")
      ->check(CLI::PositiveNumber);
  app.add_option("--shortest-gap", arguments.shortest_gap_ms, "that is reported, in milliseconds");
  app.add_option("--scan-pause", arguments.scan_pause_ms, "between scans, in milliseconds");
  app.add_option("--fill", arguments.fill_bytes, "only put this many bytes, as fast as possible");
  CLI11_PARSE(app, argc, argv);

  ClientOptions options;
  options.timeout = std::chrono::seconds(60);
  auto client = Client::Connect(arguments.endpoints, options);
  Status status = client.status();
  if (client.ok()) {
    status = app.count("--fill") > 0 ? Fill(*std::move(client), arguments.fill_bytes)
                                     : ReshardLoad(*std::move(client), arguments).Run();
  }
  if (status.ok()) return 0;
  std::fprintf(stderr, "reshard_load: %s\n", status.ToString().c_str());
  return 1;
}

}  // namespace

}  // namespace flotilla::chaos

int main(int argc, char** argv) { return flotilla::chaos::Main(argc, argv); }
