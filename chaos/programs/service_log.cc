#include "chaos/programs/service_log.h"

#include <algorithm>
#include <cstdio>

#include "flotilla/kv_client.h"

namespace flotilla::chaos {

namespace {

constexpr size_t kSlots = 16384;

double Seconds(MonoTime time) {
  return std::chrono::duration<double>(time.time_since_epoch()).count();
}

int64_t WholeSeconds(MonoTime time) {
  return std::chrono::floor<std::chrono::seconds>(time.time_since_epoch()).count();
}

}  // namespace

ServiceLog::ServiceLog(size_t slot_ranges, Duration shortest_gap)
    : slot_ranges_(slot_ranges), shortest_gap_(shortest_gap) {}

size_t ServiceLog::SlotRangeOf(std::string_view key) const {
  return HashSlot(key) * slot_ranges_ / kSlots;
}

void ServiceLog::Open() {
  const Moment now = Now();
  MutexLock lock(mu_);
  open_ = true;
  last_.assign(slot_ranges_, now);
  second_ = WholeSeconds(now.at);
}

void ServiceLog::Acknowledged(size_t slot_range) {
  const Moment now = Now();
  MutexLock lock(mu_);
  if (!open_) return;
  EndSeconds(now.at);
  EndGap(slot_range, now);
  ++acked_;
}

void ServiceLog::Close() {
  const Moment now = Now();
  MutexLock lock(mu_);
  open_ = false;
  EndSeconds(now.at);
  for (size_t slot_range = 0; slot_range < last_.size(); ++slot_range) EndGap(slot_range, now);
  std::fflush(stdout);
}

// Answers of different threads may come in a little out of order.
void ServiceLog::EndGap(size_t slot_range, const Moment& now) {
  Moment& last = last_[slot_range];
  const Duration halted = now.halted - last.halted;
  if (now.at - last.at - halted >= shortest_gap_) {
    std::printf("{\"arc\":%zu,\"from\":%.4f,\"to\":%.4f,\"halted\":%.4f}\n", slot_range,
                Seconds(last.at), Seconds(now.at), std::chrono::duration<double>(halted).count());
  }
  if (now.at > last.at) last = now;
}

void ServiceLog::EndSeconds(MonoTime now) {
  for (; second_ < WholeSeconds(now); ++second_) {
    std::printf("{\"second\":%lld,\"acked\":%llu}\n", static_cast<long long>(second_),
                static_cast<unsigned long long>(acked_));
    acked_ = 0;
    std::fflush(stdout);
  }
}

}  // namespace flotilla::chaos
