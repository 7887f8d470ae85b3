// Measures how long splits and moves pause the writes to each half of the slots.
#ifndef FLOTILLA_BENCH_LOAD_PROBE_LOAD_H_
#define FLOTILLA_BENCH_LOAD_PROBE_LOAD_H_

#include <memory>

#include "flotilla/client.h"

namespace flotilla::bench {

// Sends `per_second` small puts to each half, whatever the answers do, until standard input ends.
// For every line of input it prints one line of JSON: the longest time, since the line before, in
// which a half got no answer, without the time in which the machine stood still; and how long that
// has been in all.
void RunProbeLoad(std::unique_ptr<Client> client, double per_second);

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_PROBE_LOAD_H_
