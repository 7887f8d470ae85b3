#include "bench/load/deliveries.h"

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"

namespace flotilla::bench {

void Deliveries::RecordInto(LatencyHistogram& latencies) {
  MutexLock lock(mu_);
  latencies_ = &latencies;
}

void Deliveries::Stamp(std::string& value) {
  MutexLock lock(mu_);
  const uint64_t put = stamped_.size();
  value.resize(std::max(value.size(), sizeof(put)));
  std::memcpy(value.data(), &put, sizeof(put));
  stamped_.push_back(clock_.Now());
  missing_ += seen_.size();
}

void Deliveries::Deliver(size_t watcher, std::string_view value) {
  uint64_t put = UINT64_MAX;
  if (value.size() >= sizeof(put)) std::memcpy(&put, value.data(), sizeof(put));
  MutexLock lock(mu_);
  std::vector<bool>& seen = seen_[watcher];
  if (put >= seen.size()) seen.resize(stamped_.size());
  if (put >= seen.size() || seen[put]) {
    failure_.Update(absl::DataLossError(put >= seen.size() ? "an event belongs to no put"
                                                           : "an event was delivered twice"));
    return settled_.NotifyAll();
  }
  seen[put] = true;
  if (latencies_ != nullptr) latencies_->Record(clock_.Now() - stamped_[put]);
  if (--missing_ == 0) settled_.NotifyAll();
}

void Deliveries::Fail(const absl::Status& why) {
  MutexLock lock(mu_);
  failure_.Update(why);
  settled_.NotifyAll();
}

absl::Status Deliveries::AwaitAll(Duration patience) {
  MutexLock lock(mu_);
  while (missing_ > 0 && failure_.ok()) {
    const uint64_t missed = missing_;
    if (!settled_.WaitFor(mu_, patience) && missing_ == missed)
      failure_.Update(absl::DataLossError(absl::StrCat(missing_, " events were not delivered")));
  }
  return failure_;
}

}  // namespace flotilla::bench
