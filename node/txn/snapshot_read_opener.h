// Opens the snapshot reads of the whole cluster (decision 39). It runs on the leader of slot 0.
//
//   probe every shard --> hold every shard --> release them, which pins the views --> rest
//
// A reader needs all shards at once, so they share one opener, and those that wait share its holds.
// The rest after an attempt is up to nine times as long as its holds, so readers cannot starve
// writers.
#ifndef FLOTILLA_NODE_TXN_SNAPSHOT_READ_OPENER_H_
#define FLOTILLA_NODE_TXN_SNAPSHOT_READ_OPENER_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/lifetime.h"
#include "base/random.h"
#include "kv/commands/snapshot_read_operations.h"
#include "node/requests/pending_request.h"
#include "node/txn/step_times.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

class SnapshotReadOpener {
 public:
  SnapshotReadOpener(const TxnContext& context, Random random)
      : context_(context), random_(random) {}

  // Takes a kv::OpenSnapshot.
  void Add(PendingRead read);
  // Fails the requests that are past their deadline.
  void Tick();
  // An attempt that is under way still releases its holds.
  void Fail(const Error& error);

 private:
  struct Reader {
    PendingRead read;
    uint64_t view = 0;  // 0: it is not in the present attempt
  };
  struct HeldShard {
    sharding::SlotRange slot_range;
    uint64_t hold_index = 0;  // 0: no hold is known
  };
  struct Attempt {
    std::vector<sharding::SlotRange> unprobed{sharding::SlotRange()};
    std::vector<HeldShard> shards{};
    std::vector<uint64_t> views{};
    std::optional<MonoTime> held_since{};
    Duration hold_limit = kUsualHoldLimit;
    size_t awaited = 0;
    bool has_failed = false;
  };

  void BeginAttemptIfDue();
  void Probe();
  void Hold();
  // Gives views to as many readers as one attempt takes, and returns their ranges.
  std::vector<kv::KeySpan> AdmitReaders();
  void Release();
  void EndAttempt();
  Duration RestAfter(const Attempt& attempt, Duration held) const;
  // Counts one reply, and returns whether it is the last one of its step.
  bool CountReply(const Error& error, bool has_succeeded);

  const TxnContext& context_;
  Random random_;
  std::list<Reader> readers_;
  std::optional<Attempt> attempt_;
  bool is_resting_ = false;
  bool has_reader_expired_ = false;  // since readers were last admitted
  StepTimes times_;                  // of the probes and releases
  Error last_failure_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_SNAPSHOT_READ_OPENER_H_
