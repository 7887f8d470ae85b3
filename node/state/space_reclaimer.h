// Gives back the space of deleted and replaced rows. An engine drops them from its tables only
// where much else is written. Until then the shard takes their space, is sent to others as large as
// that, and scans pass over them.
//
// The reclaimer measures a state, and if it holds too much garbage, rewrites the parts that do. It
// takes one step at a time for all replicas of a node, with pauses, for clients come first. The
// states take turns, so a small one never waits for all of a large one. SpaceWatch says when to
// ask.
//
// On the node's executor.
#ifndef FLOTILLA_NODE_STATE_SPACE_RECLAIMER_H_
#define FLOTILLA_NODE_STATE_SPACE_RECLAIMER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/clock.h"
#include "base/executor.h"
#include "sharding/slot.h"
#include "storage/engine.h"

namespace flotilla::node {

// A state may keep garbage of half its live rows, and these bytes on top.
struct GarbageLimit {
  uint64_t slack_bytes = 0;
  uint64_t for_writes_bytes = 0;
  // The disk is nearly full, so each part with garbage worth mentioning is rewritten.
  bool is_urgent = false;
  // A view or a checkpoint holds all the garbage, so the pass only measures.
  bool is_held = false;
  // Deletes wait for the room that tombstones take, however thinly they are spread.
  bool takes_all = false;
};

struct ReclaimResult {
  enum class Kind {
    kWithinLimit,
    kReclaimed,
    kInVain,  // the garbage is still there
    kPutOff,  // the engine lacks room or has failed, or the garbage is held
  };
  Kind kind = Kind::kWithinLimit;
  Duration measuring{0};                   // what the first measurement took
  std::optional<storage::SpaceUse> use{};  // the last measurement, unless all have failed
  std::vector<sharding::Slot> slots{};     // of its live keys
};

class SpaceReclaimer {
 public:
  // All three outlive this.
  SpaceReclaimer(Clock& clock, SequenceSource& sequences, Executor& home);
  ~SpaceReclaimer();

  // Returns null once the state is out of use. Called only on the executor, which also decides when
  // states are closed.
  using State = std::function<std::shared_ptr<storage::Engine>()>;
  using Done = std::function<void(ReclaimResult)>;

  // Queues one pass over the state. It ends without `done` if the state goes out of use.
  void Add(State state, GarbageLimit limit, Done done);
  // Likewise queues one storage::Engine::CompactSkippedRows.
  void AddForReads(State state, Done done);
  // Leaves out the pauses until the queue is empty, because clients wait for the space.
  void Hurry();

 private:
  struct Pass {
    State state;
    GarbageLimit limit;
    Done done;
    bool is_for_reads = false;
    // The rest belongs to the step that runs.
    std::optional<storage::SpaceUse> before{};
    std::optional<storage::SpaceUse> after{};
    std::optional<std::string> from{};  // of the next part; nullopt after the last
    std::vector<sharding::Slot> slots{};
    bool has_rewritten = false;
    std::optional<ReclaimResult::Kind> end{};
    Duration measuring{0};
  };

  static absl::Status TakeStep(storage::Engine& engine, Pass& pass);
  void BeginStep();
  void Pause(Duration time);

  Clock& clock_;
  Executor& home_;
  std::deque<std::shared_ptr<Pass>> queue_;
  bool busy_ = false;  // a step runs, or it is a pause
  bool hurries_ = false;
  TimerId pause_ = 0;
  // Declared last, so that it is destroyed first.
  const std::unique_ptr<Sequence> bulk_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_SPACE_RECLAIMER_H_
