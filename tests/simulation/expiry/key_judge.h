// A KeyJudge follows one group of keys. It keeps every state that a correct store could be in, and
// each answer rules some out.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_JUDGE_H_

#include <cstddef>
#include <string>
#include <vector>

#include "tests/simulation/expiry/key_model.h"
#include "tests/simulation/expiry/key_step.h"

namespace flotilla::simulation {

class KeyJudge {
 public:
  // Takes a few steps that may overlap. All were sent after those of the last call had ended.
  // Returns the broken promise, or an empty text.
  std::string Judge(const std::vector<const KeyStep*>& steps);

  // After a single step: what its integer replies can add up to, where the caller did not see them.
  NumberRange count() const { return count_; }
  // Each of these can take effect at any later time, and multiplies the states.
  size_t unknown_writes() const { return unknown_.size(); }
  size_t states() const { return states_.size(); }

 private:
  using States = std::vector<GroupState>;

  // Adds the states behind all orders of the steps.
  void Explain(const States& before, const std::vector<const KeyStep*>& steps, States& after);
  // Adds what the writes of unknown outcome can have made of the states.
  States WithUnknownWrites(States states, const KeyMoment& latest);
  // Adds the states behind all ways in which the step can go.
  void Run(const KeyStep& step, const KeyMoment& latest, const GroupState& before, States& after);

  States states_{GroupState()};
  std::vector<KeyStep> unknown_;
  LiftedBound lifted_ = LiftedBound::kNone;
  NumberRange count_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_JUDGE_H_
