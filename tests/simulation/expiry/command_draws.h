// Draws Redis commands and native operations on the three keys of a group. Its first key is mostly
// a string and its second mostly a hash, so most commands fit their key's type.
#ifndef FLOTILLA_TESTS_SIMULATION_EXPIRY_COMMAND_DRAWS_H_
#define FLOTILLA_TESTS_SIMULATION_EXPIRY_COMMAND_DRAWS_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "tests/simulation/expiry/key_call.h"

namespace flotilla::simulation {

// Lives for one call. Its commands often name the same time, so that comparisons meet equality.
class CommandDraws {
 public:
  static constexpr std::chrono::milliseconds kTtlMax{6000};

  struct Mood {
    bool may_write = true;
    // Keys live for a few milliseconds, so calls meet them expired and still stored.
    bool hurries = false;
    bool uses_scripts = false;
    int64_t unix_ms = 0;  // as in KeyMoment
  };

  CommandDraws(Random& random, Mood mood);

  // Returns at most twelve commands.
  std::vector<KeyWords> Commands(const JudgedGroup& group);
  kv::Operation NativeWrite(const JudgedGroup& group);
  kv::ReadOperation NativeRead(const JudgedGroup& group);
  // The patterns are explained beside their tables.
  KeyWords Expand(const JudgedGroup& group, std::string_view pattern);
  std::string Value();

 private:
  void AddWrite(const JudgedGroup& group, std::vector<KeyWords>& commands);
  std::string Word(const JudgedGroup& group, std::string_view token);
  const std::string& Key(const JudgedGroup& group, size_t likely);
  int64_t Amount();
  int64_t TtlMillis();
  std::string Time(std::string_view token);
  uint64_t NativeTtl() { return random_.Chance(1, 3) ? 0 : TtlMillis(); }
  kv::Condition Condition(const JudgedGroup& group);
  kv::SimpleOperation SimpleOperation(const JudgedGroup& group);
  std::vector<kv::SimpleOperation> SimpleOperations(const JudgedGroup& group);

  Random& random_;
  const Mood mood_;
  int64_t ttl_ms_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_EXPIRY_COMMAND_DRAWS_H_
