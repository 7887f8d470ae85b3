#include "chaos/programs/machine_halts.h"

#include <pthread.h>
#include <sched.h>

namespace flotilla::chaos {

MachineHalts::MachineHalts() : meter_(clock_.Now()) {
  for (unsigned processor = 0; processor < std::thread::hardware_concurrency(); ++processor) {
    beats_.emplace_back([this, processor] { BeatOn(processor); });
  }
}

MachineHalts::~MachineHalts() {
  stopped_ = true;
  for (std::thread& beats : beats_) beats.join();
}

void MachineHalts::BeatOn(unsigned processor) {
  const sched_param priority{.sched_priority = 1};
  if (pthread_setschedparam(pthread_self(), SCHED_FIFO, &priority) != 0) return;
  cpu_set_t only;
  CPU_ZERO(&only);
  CPU_SET(processor, &only);
  // Where this fails the thread beats on any processor that runs.
  (void)pthread_setaffinity_np(pthread_self(), sizeof(only), &only);
  meter_.Beat(clock_.Now());
  watches_ = true;
  while (!stopped_) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    meter_.Beat(clock_.Now());
  }
}

}  // namespace flotilla::chaos
