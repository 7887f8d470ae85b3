// Says, line by line on standard output, what a load was answered: how many writes each second,
// and every longer time in which a slot range of the ring got no answer. The ring is cut into slot
// ranges of one size. Times are seconds of the machine's monotonic clock. `halted`: of that time
// the machine stood still for so long.
//
//   {"second":1234,"acked":2011}
//   {"arc":7,"from":1234.211,"to":1234.802,"halted":0.011}
#ifndef FLOTILLA_CHAOS_PROGRAMS_SERVICE_LOG_H_
#define FLOTILLA_CHAOS_PROGRAMS_SERVICE_LOG_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "chaos/programs/machine_halts.h"

namespace flotilla::chaos {

// Thread-safe.
class ServiceLog {
 public:
  ServiceLog(size_t slot_ranges, Duration shortest_gap);

  size_t SlotRangeOf(std::string_view key) const;

  // The gaps of all slot ranges begin now. Nothing was acknowledged before.
  void Open();
  // A write of a key in that slot range.
  void Acknowledged(size_t slot_range);
  // Ends all gaps now: what is acknowledged later belongs to the load's own end.
  void Close();

 private:
  struct Moment {
    MonoTime at;
    Duration halted;  // by then, in all
  };

  // The clock of Python's time.monotonic, with which the readers compare these times.
  Moment Now() const {
    return {MonoTime(std::chrono::steady_clock::now().time_since_epoch()), halts_.Total()};
  }
  void EndGap(size_t slot_range, const Moment& now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void EndSeconds(MonoTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const MachineHalts halts_;
  const size_t slot_ranges_;
  const Duration shortest_gap_;

  Mutex mu_;
  bool open_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<Moment> last_ ABSL_GUARDED_BY(mu_);  // by slot range
  int64_t second_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t acked_ ABSL_GUARDED_BY(mu_) = 0;  // in that second
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_SERVICE_LOG_H_
