// A limit of bytes per second that several senders share: a token bucket which may be drawn below
// empty once, so that a piece larger than the bucket passes, and the next one pays for it. Who asks
// first goes first.
#ifndef FLOTILLA_NODE_TRANSFER_BYTE_RATE_H_
#define FLOTILLA_NODE_TRANSFER_BYTE_RATE_H_

#include <cstdint>

#include "base/clock.h"
#include "base/limit.h"

namespace flotilla::node {

class ByteRate {
 public:
  // After a pause so much may leave at once; enough that a late timer costs no throughput.
  FLOTILLA_LIMIT(Duration, kBurst, 50ms, 10ms);

  // 0: no limit. The clock outlives this.
  ByteRate(uint64_t bytes_per_second, const Clock& clock);

  // Takes `bytes` from the bucket and returns when they may be sent: now or later.
  MonoTime Reserve(uint64_t bytes);

 private:
  const uint64_t bytes_per_second_;
  const Clock& clock_;
  // When all reservations are paid off. The time elapsed since then is the bucket's content.
  MonoTime paid_until_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TRANSFER_BYTE_RATE_H_
