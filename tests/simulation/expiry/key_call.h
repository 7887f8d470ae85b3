// A KeyCall is what a caller sends to one node at once. It makes one step in each group of keys
// that it touches.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALL_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALL_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/expiry/key_judge.h"
#include "tests/simulation/expiry/key_step.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::simulation {

// What a Redis reply says about the effect of its command.
KeyFate FateOfReply(const std::string& reply);

// One key or three, with their judge and what their caller remembers.
struct JudgedGroup {
  uint64_t id = 0;
  std::vector<std::string> keys;  // ascending; no other key lies between them
  KeyJudge judge;
  // Its keys are in different slots, so only scripts and transactions use several of them.
  bool spans_slots = false;
  // A flush may have deleted any of its keys, or still may. It is judged no more.
  bool is_given_up = false;
  // The connection of the group's first member to this node watches keys.
  std::optional<NodeIndex> watching_at;
  bool watch_failed = false;
  bool was_filled = false;                   // with a large hash, which is still to be walked
  std::map<std::string, uint64_t> versions;  // the last ones seen

  // Nothing but expiry can change it while its caller waits.
  bool IsAtRest() const { return !is_given_up && judge.unknown_writes() == 0; }
};

struct KeyCall {
  // How the replies are divided among the steps.
  enum class Form {
    kNative,
    kPipeline,     // a reply for each place
    kTransaction,  // or a script: an item of the last reply for each place
    kValues,       // the same for MGET
    kSum,          // the steps' integers together
    kOk,
    kFlush,
    kListing,  // KEYS, or the pages of SCAN
    kRandomKey,
    kFields,  // the pages of HSCAN
  };
  struct Part {
    JudgedGroup* group = nullptr;
    KeyStep step;
  };

  // Adds a command to the group's step, and gives it the next place.
  void AddToStep(JudgedGroup& group, KeyWords words);
  // Also sends the command.
  void Add(JudgedGroup& group, const KeyWords& words);
  // Sends a command whose reply is known. These come first.
  void AddFixed(KeyWords words, std::string reply);

  // Gives each step its fate and replies. Returns what is wrong with them, or an empty text.
  std::string DivideReplies();
  // Of a call that is neither a pipeline nor native.
  KeyFate Fate() const;
  // Checks a sum, once the judges have had their steps.
  bool AddsUp() const;
  std::string Describe() const;

  Form form = Form::kPipeline;
  NodeIndex node = 0;
  uint64_t connection = 0;
  bool resp3 = false;  // the same for all calls on a connection
  bool in_session = false;
  std::vector<KeyWords> commands;
  std::vector<std::string> fixed_replies;
  // The last command has a cursor at this word, and is repeated until the walk has ended.
  std::optional<size_t> cursor_at;
  std::vector<Part> parts;
  std::vector<std::pair<size_t, size_t>> places;  // the part, and the command in its step
  std::set<std::string> unjudged_keys;            // may be listed or counted, or not

  std::vector<std::string> replies;
  bool is_lost = false;  // with its node
  KeyMoment sent;
  KeyMoment answered;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_KEY_CALL_H_
