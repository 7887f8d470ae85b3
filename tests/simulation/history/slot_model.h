// What a call does to the keys of one hash slot, and what it must answer, told in the simplest way.
// Shares nothing with the store.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_SLOT_MODEL_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_SLOT_MODEL_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/simulation/history/hindsight.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/history/text_digest.h"

namespace flotilla::simulation {

struct ModelRow {
  bool present = false;
  TextDigest value;
  // Of the last write or deletion of the key. Where that was a write of which nobody knows the
  // version, it is a greater one than this.
  uint64_t version = 0;
  bool version_known = true;
  uint64_t created_version = 0;  // 0: unknown

  friend bool operator==(const ModelRow&, const ModelRow&) = default;
};
// A row per key.
using SlotState = std::vector<ModelRow>;

class SlotModel {
 public:
  // The calls outlive the model. What they tell of each other later on is taken as known.
  SlotModel(const History::Calls& calls, const Hindsight& hindsight, size_t value_bytes_max);

  SlotState Empty() const { return SlotState(keys_.size()); }
  // The state after a call; none: its answer says that it found another state than this. Where
  // neither the answer nor the state tells whether a row has the version of a condition, it is
  // taken to have it if `doubts_hold`.
  std::optional<SlotState> After(const SlotState& state, size_t call,
                                 bool doubts_hold = true) const;
  // Whether that may make a difference.
  bool MayDoubt(size_t call) const { return calls_[call].may_doubt; }
  // The same for a call that only reads.
  bool Sees(const SlotState& state, size_t call) const;

  // Numbers of keys, in their order.
  size_t keys() const { return keys_.size(); }
  size_t KeyOf(const std::string& key) const;

 private:
  struct Condition {
    RowCondition::Kind kind = RowCondition::Kind::kAbsent;
    size_t key = 0;
    uint64_t version = 0;
    TextDigest value;
  };
  // An operation, with what it must find if that is known.
  struct Step {
    const Operation* operation = nullptr;
    size_t key = 0;
    size_t end = 0;  // behind the last key, of a range
    TextDigest argument;
    int64_t delta = 0;
    Condition condition;
    std::optional<TextDigest> value;
    uint64_t version = 0;
    // What the row has then, as others saw it.
    std::optional<TextDigest> becomes;
  };
  struct Call {
    bool known = false;  // the answer is
    bool held = false;
    Refusal refusal = Refusal::kNone;
    size_t refused_operation = 0;
    bool may_doubt = false;
    std::vector<Condition> conditions;
    std::vector<Step> then;
    std::vector<Step> otherwise;
  };
  // A call under way.
  struct Run {
    SlotState& state;
    bool known = false;
    bool doubts_hold = true;
    // Versions of one call are without gaps.
    uint64_t last_version = 0;
    Refusal refusal = Refusal::kNone;
  };

  void CollectKeys(const History::Calls& calls);
  Condition Compile(const RowCondition& condition) const;
  std::vector<Step> Compile(const std::vector<Operation>& operations, const Hindsight& hindsight,
                            bool known) const;

  // Whether somebody has read what one of these writes.
  static bool WasSeen(const std::vector<Step>& steps);
  // Where `state` leaves it open it is as `in_doubt` says, and `state` knows it from then on.
  static bool Holds(const Condition& condition, SlotState& state, bool in_doubt);
  static bool Sees(const SlotState& state, const Step& step);
  static bool SeesRow(const ModelRow& row, const Step& step);
  static uint64_t CountOf(const SlotState& state, size_t from, size_t to);
  // False: the answer says that the state was another.
  bool Do(const Step& step, Run& run) const;
  static bool Write(const Step& step, TextDigest value, bool keeps_created_version, Run& run);
  static bool Delete(const Step& step, Run& run);
  static bool Swap(const Step& step, Run& run);
  static bool Increment(const Step& step, Run& run);
  bool Append(const Step& step, Run& run) const;
  bool DeleteRange(const Step& step, Run& run) const;
  static bool TakeVersion(uint64_t version, ModelRow& row, Run& run);

  const size_t value_bytes_max_;
  std::vector<std::string> keys_;  // ascending
  std::vector<Call> calls_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_SLOT_MODEL_H_
