// A KeyJudge follows one expiring key that has a single caller. It keeps every state that a correct
// store could be in, and each answer rules some out. It shares no code with the store.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_JUDGE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"

namespace flotilla::simulation {

// A key is a hash of numbers, or one number that counts as field 0.
struct KeyCommand {
  enum class Kind {
    kGet,
    kExists,
    kSet,
    kSetIfAbsent,
    kAdd,
    kExpire,
    kPersist,
    kDelete,
    kDeleteField,
    kFill
  };
  // kFill sets more fields than a shard reaps in one entry.
  static constexpr int kFilledFields = 100;

  Kind kind = Kind::kGet;
  int field = 0;
  int64_t number = 0;
  Duration ttl{};  // zero: none

  bool writes() const { return kind != Kind::kGet && kind != Kind::kExists; }
};

struct KeyAnswer {
  enum class Fate { kDone, kRefused, kUnknown };

  Fate fate = Fate::kDone;
  // The value or the count. OK is 1, and nil is 0.
  int64_t number = 0;
};

// Two clocks bound the shard's. Keys may age as quickly as the fast one runs, and must age as
// quickly as the slow one runs.
struct ClockBounds {
  Duration fast{};
  Duration slow{};
};

class KeyJudge {
 public:
  KeyJudge() : states_{State()} {}

  // Takes the commands in the caller's order. Returns the broken promise, or an empty text.
  std::string Judge(const KeyCommand& command, const KeyAnswer& answer, ClockBounds sent,
                    ClockBounds answered);

  // Each of these multiplies the states.
  size_t unknown_writes() const { return unknown_.size(); }

 private:
  struct State {
    std::map<int, int64_t> fields;       // empty: the key is absent
    Duration may_go = Duration::max();   // by the fast clock
    Duration must_go = Duration::max();  // by the slow clock
    uint32_t applied = 0;                // a bit for each of unknown_

    State Emptied() const { return {.applied = applied}; }
    friend auto operator<=>(const State&, const State&) = default;
  };
  struct Call {
    KeyCommand command;
    Duration sent{};                   // by the fast clock
    std::optional<Duration> answered;  // by the slow clock
  };

  static int64_t Apply(const Call& call, State& state);
  // Adds what expiry and the writes of unknown outcome can have made of the states.
  std::set<State> Reachable(Duration fast_now) const;
  // Returns the states behind the call in which it has answered with this number.
  std::set<State> Explain(const Call& call, int64_t number, ClockBounds now) const;

  std::set<State> states_;
  std::vector<Call> unknown_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_JUDGE_H_
