// Checks the calls of a run against its timeline, in both directions:
//
//   - Every answer is the model's, at some position between the call's request and its response.
//   - Every commit is the model's effect of a call that was not refused, and no call makes two.
//
// So the calls are strictly serializable, and no write is lost, repeated or invented. The timeline
// fixes the order of all writes, so the check is fast even with many unknown outcomes.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_CALL_CHECKER_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_CALL_CHECKER_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/store/model/step_run.h"

namespace flotilla::simulation::store {

// The steps of a call that happen in order. Most calls have one chain of one step. A pipeline has a
// chain for each slot, and a range delete has one for each key.
struct Chain {
  enum class Fate {
    kDone,
    kOptional,  // the steps have happened by the answer, or never will
    kUnknown,   // they may happen at any later time
  };

  std::vector<Step> steps;
  std::set<std::string> writable;  // the keys that it may change
  Fate fate = Fate::kDone;
  StepContext context;
  // Calls with the same number here may share a commit. 0: the chain commits alone.
  uint64_t batch = 0;
  // The next chain of the history has the unanswered commands of the same pipeline and slot. They
  // may share this chain's last commit, because a connection can break between two replies.
  bool continues_in_next = false;
  // A stale read may show any state of this key's rows since `stale_since`.
  std::string stale_key;
  Duration stale_since{};
  std::shared_ptr<const std::string> text;  // describes the call
};

struct CallHistory {
  // The counts of the chains in [begin, end) add up to `total`.
  struct Sum {
    size_t begin = 0;
    size_t end = 0;
    int64_t total = 0;
  };

  std::vector<Chain> chains;
  std::vector<Sum> sums;
};

// Returns the first broken promise, or an empty text. Ignores the commits from `end` on.
std::string CheckCalls(const Timeline& timeline, size_t end, const CallHistory& history);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CHECKERS_CALL_CHECKER_H_
