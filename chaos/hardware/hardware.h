// The clock and the disk of one node, as a library that is preloaded into it shows them. Python
// (chaos/clusters/hardware.py) writes the orders into a file that both have mapped, so that they
// count at once, and what works as it should costs one look at memory.
#ifndef FLOTILLA_CHAOS_HARDWARE_HARDWARE_H_
#define FLOTILLA_CHAOS_HARDWARE_HARDWARE_H_

#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>

enum { FAILS_SYNC = 1, FAILS_WRITE = 2, FAILS_READ = 4 };

// As the class Hardware in Python has it. All zeros: nothing is wrong.
struct Hardware {
  // The wall clock is ahead by so much at a moment of the monotonic clock, and gains from there on.
  int64_t clock_ahead_ns;
  int64_t clock_gains_ppm;
  int64_t clock_since_ns;
  int64_t sync_delay_us;
  int64_t write_delay_us;
  int64_t is_short_of_space;
  int64_t free_bytes;  // when it is
  int64_t fails;       // FAILS_...
  int64_t hangs;       // writes and syncs wait until this is 0 again
  // What the process has met.
  int64_t wrong_times;
  int64_t delayed;
  int64_t refused;
  int64_t failed;
  int64_t hung;
};

// Never null: without a file nothing is wrong.
struct Hardware* hardware(void);

static inline void count(int64_t* met) { __atomic_fetch_add(met, 1, __ATOMIC_RELAXED); }

// The function that this library stands in for, looked up once.
#define NEXT(name)                                                       \
  ({                                                                     \
    static __typeof__(&name) next;                                       \
    if (next == NULL) next = (__typeof__(&name))dlsym(RTLD_NEXT, #name); \
    next;                                                                \
  })

#endif  // FLOTILLA_CHAOS_HARDWARE_HARDWARE_H_
