// Draws whole calls: pipelines, transactions, scripts and native requests on one group, and
// commands that span many groups.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_CALL_DRAWS_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_CALL_DRAWS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/simulation/expiry/command_draws.h"
#include "tests/simulation/expiry/key_call.h"

namespace flotilla::simulation {

// Lives for one call.
//
// A node hands up to sixteen pipelined commands of one slot to their shard at once. No pipeline
// has more for one group, and none that is longer has several, so each step is atomic.
class CallDraws {
 public:
  // So many calls may work on a group at once, each on a connection of its own.
  static constexpr size_t kMembers = 3;
  using Groups = std::vector<JudgedGroup*>;

  CallDraws(Random& random, CommandDraws::Mood mood, NodeIndex node);

  // Member 0 also watches keys. Its call then goes to the node that knows them.
  KeyCall OnGroup(JudgedGroup& group, size_t member);
  // Reads all that the group has.
  KeyCall Survey(JudgedGroup& group);

  // The calls below must have their groups to themselves.

  KeyCall WalkOfHash(JudgedGroup& group);
  KeyCall AcrossGroups(const Groups& groups);
  KeyCall Values(const Groups& groups);
  // Gives many keys the same short life, and a few a longer one.
  KeyCall MassExpiry(const Groups& groups);
  // Reads the TTLs of up to eight keys, and gives them the longest one again.
  KeyCall Renewal(const Groups& groups);
  // `groups` has all keys that begin with the prefix.
  KeyCall Listing(const Groups& groups, const std::string& prefix);
  // `groups` has all keys.
  KeyCall OnAllKeys(const Groups& groups);

 private:
  void Connect(const JudgedGroup& group, size_t member);
  void AddWatch(JudgedGroup& group);
  void AddTransaction(JudgedGroup& group, bool is_watcher);
  void AddScript(JudgedGroup& group, const std::vector<KeyWords>& commands);
  void Queue(JudgedGroup& group, const KeyWords& words);
  void AddExec();
  void AddOnKeys(const Groups& groups, const std::string& name);
  void AskFor(JudgedGroup& group, const KeyWords& words);

  Random& random_;
  const CommandDraws::Mood mood_;
  CommandDraws draws_;
  KeyCall call_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_CALL_DRAWS_H_
