// Tracks a new replica's progress and estimates the time left: first the bytes of its snapshot,
// then the log entries that it lacks.
//
// A value; not thread-safe.
#ifndef FLOTILLA_NODE_API_TRANSFER_METER_H_
#define FLOTILLA_NODE_API_TRANSFER_METER_H_

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/ids.h"

namespace flotilla::node {

// A learner's progress as the shard's leader reports it.
struct LearnerProgress {
  NodeId node;
  // The progress of the snapshot being sent; both are 0 if there is none.
  uint64_t bytes_done = 0;
  uint64_t bytes_total = 0;
  uint64_t entries_behind = 0;

  static void Fields(auto& self, auto& codec) {
    codec(self.node, self.bytes_done, self.bytes_total, self.entries_behind);
  }
  friend bool operator==(const LearnerProgress&, const LearnerProgress&) = default;
};

class TransferMeter {
 public:
  struct Reading {
    uint64_t bytes_done = 0;
    uint64_t bytes_total = 0;  // 0: not known yet
    uint64_t entries_behind = 0;
    // The time until all bytes have arrived, at the rate so far; nullopt until a rate is known.
    std::optional<Duration> left;

    friend bool operator==(const Reading&, const Reading&) = default;
  };

  // Returns true if the learner has passed its best progress so far.
  bool Note(const LearnerProgress& progress, MonoTime now);
  Reading Read() const;

 private:
  // The first report of the current transfer, from which the rate is measured.
  struct Origin {
    uint64_t bytes = 0;
    MonoTime at;
  };

  LearnerProgress last_;
  MonoTime last_at_;
  std::optional<Origin> origin_;
  uint64_t most_bytes_ = 0;
  std::optional<uint64_t> fewest_entries_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_TRANSFER_METER_H_
