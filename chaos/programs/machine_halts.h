// How long the machine itself stood still. A host that gives a virtual machine less time than it
// asks for stops all its processors at once, for up to a tenth of a second again and again. Nothing
// that runs there could have answered meanwhile, so a pause that is measured leaves that time out.
#ifndef FLOTILLA_CHAOS_PROGRAMS_MACHINE_HALTS_H_
#define FLOTILLA_CHAOS_PROGRAMS_MACHINE_HALTS_H_

#include <atomic>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/posix/posix_clock.h"

namespace flotilla::chaos {

// Goes by beats that come every millisecond from each processor that runs. Thread-safe, and never
// waits: who beats must not be kept from it.
class HaltMeter {
 public:
  explicit HaltMeter(MonoTime now) : last_beat_(now.time_since_epoch()) {}

  void Beat(MonoTime now) {
    const Duration before = last_beat_.exchange(now.time_since_epoch());
    total_ = total_.load() + HaltSince(before, now);
  }
  // Of all halts so far, the one that has just ended among them.
  Duration Total(MonoTime now) const { return total_.load() + HaltSince(last_beat_, now); }

 private:
  static Duration HaltSince(Duration last_beat, MonoTime now) {
    constexpr Duration kShortest = std::chrono::milliseconds(5);
    const Duration silence = now.time_since_epoch() - last_beat;
    return silence >= kShortest ? silence : Duration(0);
  }

  std::atomic<Duration> last_beat_;
  std::atomic<Duration> total_ = Duration(0);
};

// Beats on every processor, with real-time priority, so that no other process comes in between.
// Where that is not permitted nothing counts as a halt.
class MachineHalts {
 public:
  MachineHalts();
  ~MachineHalts();
  MachineHalts(const MachineHalts&) = delete;
  MachineHalts& operator=(const MachineHalts&) = delete;

  // Since this was made.
  Duration Total() const { return watches_ ? meter_.Total(clock_.Now()) : Duration(0); }

 private:
  void BeatOn(unsigned processor);

  const PosixClock clock_;
  HaltMeter meter_;
  std::atomic<bool> watches_ = false;
  std::atomic<bool> stopped_ = false;
  std::vector<std::thread> beats_;  // one for each processor
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_MACHINE_HALTS_H_
