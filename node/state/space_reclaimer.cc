#include "node/state/space_reclaimer.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/rows/rows.h"

namespace flotilla::node {

namespace {

// The pause after a step, as a multiple of the time that the step took.
constexpr int kPause = 3;
// Without this limit, a step that waited for a hung disk could be followed by hours of pause.
FLOTILLA_LIMIT(Duration, kLongestReclaimPause, 10s, 1s);

bool ExceedsLimit(const storage::SpaceUse& use, const GarbageLimit& limit) {
  const uint64_t live = use.bytes - use.garbage_bytes;
  return use.garbage_bytes > live / 2 + limit.slack_bytes + limit.for_writes_bytes;
}

// The share is well below the limit of the whole state, so that one pass does for a long time. It
// also bounds the work: about four bytes at most are written for each that is freed.
bool IsWorthRewriting(const storage::SpaceUse& part, const GarbageLimit& limit) {
  if (limit.takes_all) return part.garbage_bytes > 0;
  const uint64_t least = part.bytes / (limit.is_urgent ? 64 : 5);
  return part.garbage_bytes > least && part.garbage_bytes > limit.slack_bytes / 16;
}

// Leaves out the rows that belong to no key.
std::vector<sharding::Slot> SlotsOfRows(const storage::Engine& engine,
                                        std::vector<std::string> row_keys) {
  std::vector<sharding::Slot> slots;
  for (std::string& row_key : row_keys) {
    if (row_key >= kv::FieldRowsPrefix(0) && row_key < kv::FieldRowsPrefix(UINT64_MAX)) {
      const auto owner = engine.Get(kv::OwnerRowKey(kv::DecodeFieldRowKey(row_key).hash));
      if (owner.ok() && owner->has_value()) row_key = **owner;
    }
    if (kv::IsRowOfDatabase(row_key)) slots.push_back(sharding::SlotOf(kv::UserKey(row_key)));
  }
  return slots;
}

}  // namespace

SpaceReclaimer::SpaceReclaimer(Clock& clock, SequenceSource& sequences, Executor& home)
    : clock_(clock), home_(home), bulk_(sequences.NewSequence(SequenceSource::Use::kBulk, home)) {}

SpaceReclaimer::~SpaceReclaimer() { home_.Cancel(pause_); }

void SpaceReclaimer::Add(State state, GarbageLimit limit, Done done) {
  queue_.push_back(std::make_shared<Pass>(
      Pass{.state = std::move(state), .limit = limit, .done = std::move(done)}));
  BeginStep();
}

void SpaceReclaimer::AddForReads(State state, Done done) {
  queue_.push_back(std::make_shared<Pass>(
      Pass{.state = std::move(state), .done = std::move(done), .is_for_reads = true}));
  BeginStep();
}

void SpaceReclaimer::Hurry() {
  if (!busy_ || std::exchange(hurries_, true) || pause_ == 0) return;
  home_.Cancel(pause_);
  Pause(Duration::zero());
}

absl::Status SpaceReclaimer::TakeStep(storage::Engine& engine, Pass& pass) {
  using Kind = ReclaimResult::Kind;
  if (pass.is_for_reads) {
    engine.CompactSkippedRows();
    pass.end = Kind::kReclaimed;
  } else if (!pass.before.has_value()) {
    FLOTILLA_ASSIGN_OR_RETURN(pass.before, engine.MeasureSpace());
    pass.from.emplace();
    pass.slots = SlotsOfRows(engine, std::move(pass.before->live_keys));
    if (!pass.limit.is_urgent && !ExceedsLimit(*pass.before, pass.limit)) {
      pass.end = Kind::kWithinLimit;
    } else if (pass.limit.is_held) {
      pass.end = Kind::kPutOff;
    }
  } else if (pass.from.has_value()) {
    FLOTILLA_ASSIGN_OR_RETURN(storage::SpaceUse part, engine.MeasurePart(*pass.from));
    if (IsWorthRewriting(part, pass.limit)) {
      part.next = engine.ReclaimSpace(*pass.from);
      if (part.next == pass.from) pass.end = Kind::kPutOff;
      pass.has_rewritten = true;
    }
    pass.from = std::move(part.next);
  } else {
    FLOTILLA_ASSIGN_OR_RETURN(const storage::SpaceUse after, engine.MeasureSpace());
    pass.after = after;
    pass.slots = SlotsOfRows(engine, std::move(pass.after->live_keys));
    if (!ExceedsLimit(after, pass.limit)) {
      pass.end = pass.has_rewritten ? Kind::kReclaimed : Kind::kWithinLimit;
    } else {
      const bool has_shrunk = after.garbage_bytes < pass.before->garbage_bytes / 8 * 7;
      pass.end = has_shrunk ? Kind::kReclaimed : Kind::kInVain;
    }
  }
  return absl::OkStatus();
}

void SpaceReclaimer::BeginStep() {
  while (!busy_ && !queue_.empty()) {
    const std::shared_ptr<Pass> pass = std::move(queue_.front());
    queue_.pop_front();
    std::shared_ptr<storage::Engine> state = pass->state();
    if (state == nullptr) continue;
    busy_ = true;
    bulk_->Run(
        [state = std::move(state), pass]() mutable {
          // Damage is for the reads and writes to report, which rely on the rows.
          const absl::Status step = TakeStep(*state, *pass);
          if (!step.ok()) pass->end = ReclaimResult::Kind::kPutOff;
          // Waiting does not help an engine that must be opened again.
          if (absl::IsAborted(step)) pass->end = ReclaimResult::Kind::kInVain;
          state.reset();
        },
        [this, pass, is_first = !pass->before.has_value(), began = clock_.Now()] {
          const Duration took = clock_.Now() - began;
          if (is_first) pass->measuring = took;
          Pause(hurries_ ? Duration::zero() : std::min(kPause * took, kLongestReclaimPause));
          // A pass begins with a flush, which takes space. On a full disk it therefore runs to its
          // end, where it has freed space, before the pass of another shard begins.
          if (!pass->end.has_value())
            return pass->limit.takes_all ? queue_.push_front(pass) : queue_.push_back(pass);
          pass->done(
              {*pass->end, pass->measuring, pass->after ? pass->after : pass->before, pass->slots});
        });
  }
}

void SpaceReclaimer::Pause(Duration time) {
  pause_ = home_.PostAt(clock_.Now() + time, [this] {
    pause_ = 0;
    busy_ = false;
    BeginStep();
    if (!busy_) hurries_ = false;
  });
}

}  // namespace flotilla::node
