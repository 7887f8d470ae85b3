#include "bench/load/probe_load.h"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/posix/posix_clock.h"
#include "bench/ack_gaps.h"
#include "chaos/programs/machine_halts.h"
#include "flotilla/client.h"
#include <nlohmann/json.hpp>

namespace flotilla::bench {

namespace {

// The small puts to one half of the ring.
class Half {
 public:
  Half(Client& client, const chaos::MachineHalts& halts, bool upper)
      : client_(client), halts_(halts), gaps_(Now()) {
    constexpr size_t kKeys = 64;
    constexpr uint16_t kMiddle = 8192;
    for (uint64_t i = 0; keys_.size() < kKeys; ++i) {
      std::string key = "probe/" + std::to_string(i);
      if ((HashSlot(key) >= kMiddle) == upper) keys_.push_back(std::move(key));
    }
  }

  void Put() {
    const std::string& key = keys_[sent_++ % keys_.size()];
    (void)client_.PutAsync(key, "small").then([this](const StatusOr<PutResult>& put) {
      if (!put.ok()) {
        failed_.fetch_add(1, std::memory_order_relaxed);
        return;
      }
      acknowledged_.fetch_add(1, std::memory_order_relaxed);
      gaps_.Acknowledged(Now());
    });
  }

  nlohmann::ordered_json Report() {
    const Duration longest = gaps_.TakeLongest(Now());
    return {{"longest_ms", std::chrono::duration<double, std::milli>(longest).count()},
            {"acknowledged", acknowledged_.load()},
            {"failed", failed_.load()}};
  }

 private:
  // Stands still when the machine does.
  MonoTime Now() const { return clock_.Now() - halts_.Total(); }

  Client& client_;
  const PosixClock clock_;
  const chaos::MachineHalts& halts_;
  std::vector<std::string> keys_;
  uint64_t sent_ = 0;
  AckGaps gaps_;
  std::atomic<uint64_t> acknowledged_ = 0;
  std::atomic<uint64_t> failed_ = 0;
};

}  // namespace

void RunProbeLoad(std::unique_ptr<Client> client, double per_second) {
  const chaos::MachineHalts halts;
  Half lower(*client, halts, false);
  Half upper(*client, halts, true);
  std::atomic<bool> stopped = false;
  std::thread pace([&] {
    const auto step = std::chrono::duration_cast<std::chrono::steady_clock::duration>(
        std::chrono::duration<double>(1 / per_second));
    for (auto due = std::chrono::steady_clock::now(); !stopped; due += step) {
      std::this_thread::sleep_until(due);
      lower.Put();
      upper.Put();
    }
  });
  for (std::string line; std::getline(std::cin, line);) {
    const nlohmann::ordered_json report = {
        {"lower", lower.Report()},
        {"upper", upper.Report()},
        {"halted_ms", std::chrono::duration<double, std::milli>(halts.Total()).count()}};
    std::puts(report.dump().c_str());
    std::fflush(stdout);
  }
  stopped = true;
  pace.join();
  // Before what its answers go to.
  client.reset();
}

}  // namespace flotilla::bench
