// The model of a few keys, written from the documents. It shares no code with the store.
//
// A caller knows only between which two moments its step has happened. So the model keeps times as
// ranges, and asks StepRun::Choose where a range leaves two outcomes open.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_MODEL_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_MODEL_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/expiry/key_step.h"

namespace flotilla::simulation {

// Both ends are included.
struct NumberRange {
  int64_t min = 0;
  int64_t max = 0;

  friend bool operator==(const NumberRange&, const NumberRange&) = default;
};

struct ModelDeadline {
  Duration may_go{};   // by the fast clock
  Duration must_go{};  // by the slow clock
  int64_t left_ms_max = 0;
  // The same when the TTL was set. A script may show more than a write that precedes its commit has
  // seen, because its copy is older.
  int64_t copied_ms_max = 0;
  NumberRange unix_ms;
  // The TTL in the running step, once that has found the key alive.
  std::optional<NumberRange> left_ms;
  bool has_moved = false;  // to another slot, in the running step

  friend bool operator==(const ModelDeadline&, const ModelDeadline&) = default;
};

// The fields of a hash, in the order in which they were added. States share them.
struct ModelFields {
  using List = std::vector<std::pair<std::string, std::string>>;
  std::shared_ptr<const List> list;

  friend bool operator==(const ModelFields& a, const ModelFields& b) {
    return a.list == b.list || (a.list != nullptr && b.list != nullptr && *a.list == *b.list);
  }
};

struct ModelKey {
  std::string value;
  ModelFields fields;
  std::optional<ModelDeadline> deadline;
  // The two versions are 0 until a caller has seen them.
  uint64_t version = 0;
  uint64_t created_version = 0;
  uint64_t version_above = 0;
  bool is_new = true;  // its last write has created it

  bool is_hash() const { return fields.list != nullptr; }
  friend bool operator==(const ModelKey&, const ModelKey&) = default;
};

struct GroupState {
  enum class Watched { kAbsent, kPresent, kChanged };

  uint32_t applied = 0;  // a bit for each of the judge's writes of unknown outcome
  uint64_t newest_version = 0;
  std::map<std::string, ModelKey> keys;
  std::map<std::string, Watched> watched;

  friend bool operator==(const GroupState&, const GroupState&) = default;
};

// The judge lifts one bound of time to learn whether that has caused a failure.
enum class LiftedBound { kNone, kEarly, kLate };

// One way in which a step can go from one state.
class StepRun {
 public:
  // The step has happened by `latest`. Choose follows `choices`, and extends them with false.
  StepRun(const KeyStep& step, const KeyMoment& latest, LiftedBound lifted, GroupState state,
          std::vector<bool>& choices)
      : step_(step),
        latest_(latest),
        lifted_(lifted),
        state_(std::move(state)),
        choices_(choices) {}

  // Returns nullopt if this way does not explain what the caller saw.
  std::optional<GroupState> Finish();
  // The sum of the step's integer replies.
  int64_t count() const { return count_; }

  // --- For the commands and operations. ---

  const KeyStep& step() const { return step_; }
  bool is_seen() const { return step_.fate == KeyFate::kDone; }
  GroupState& state() { return state_; }
  void Count(int64_t number) { count_ += number; }
  void Expect(bool holds) { is_possible_ = is_possible_ && holds; }
  bool is_possible() const { return is_possible_; }
  bool Choose(bool may_be_true, bool may_be_false);

  // Returns null for an absent or expired key.
  ModelKey* Find(const std::string& name);
  bool MayHaveExpired(const ModelKey& key) const;
  // Replaces whatever is there by an empty string without a deadline.
  ModelKey& Create(const std::string& name);
  // Notes a write that keeps the key, or creates the key.
  ModelKey& Change(const std::string& name);
  void Erase(const std::string& name);
  // Erases the key if the time has passed. Precondition: the key exists.
  void SetDeadline(const std::string& name, int64_t ms, bool is_absolute);

  // The caller has seen a value within `seen`.
  void SeeWithin(NumberRange& range, NumberRange seen);
  void SeeTtl(ModelDeadline& deadline, NumberRange seen);
  void SeeVersion(ModelKey& key, uint64_t version);

 private:
  bool HasTrueWalls() const { return step_.sent.unix_ms != 0 && latest_.unix_ms != 0; }
  bool SeesExactTtl() const { return step_.writes && !step_.runs_on_copies; }
  void Restart(ModelDeadline& deadline) const;
  NumberRange TtlOf(const ModelDeadline& deadline) const;
  void NoteChange(const std::string& name);

  const KeyStep& step_;
  const KeyMoment latest_;
  const LiftedBound lifted_;
  GroupState state_;
  std::vector<bool>& choices_;
  size_t chosen_ = 0;
  int64_t count_ = 0;
  bool is_possible_ = true;
};

// These carry the step out (redis_model.cc, native_model.cc).
void RunRedisStep(StepRun& run);
void RunNativeStep(StepRun& run);

// Precondition: the model knows the command.
bool ModelCommandWrites(const std::string& name);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_MODEL_H_
