// Draws the arguments of one call on four keys. The first key is mostly a string and the second
// mostly a hash, so most commands fit their key's type. The commands of a call often name the same
// time, so that comparisons meet equality.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_COMMAND_DRAWS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_COMMAND_DRAWS_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/simulation/store/callers/request.h"

namespace flotilla::v1 {
class Condition;
class WriteOperation;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

class CommandDraws {
 public:
  static constexpr std::chrono::milliseconds kTtlMax{4000};

  CommandDraws(CallerContext& context, std::vector<std::string> keys, bool hurries)
      : context_(context), keys_(std::move(keys)), hurries_(hurries) {}

  // `is_atomic` says that either all commands run or none.
  std::vector<Words> Commands(bool is_atomic = false);
  // The patterns are explained beside their tables.
  Words Expand(std::string_view pattern);

  v1::PipelineOperation Write();
  v1::PipelineOperation Transaction(bool may_cross_slots);
  v1::Condition Condition();

  const std::vector<std::string>& keys() const { return keys_; }
  const std::string& AnyKey() { return random_.Pick(keys_); }
  // It contains at least one key that callers write.
  KeyRange Range();
  std::string Value();
  uint64_t NativeTtl() { return !HasTtls() || random_.Chance(1, 2) ? 0 : TtlMillis(); }
  // Returns what a caller may have read a moment ago, so that most conditions hold.
  StoredKey RecentState(const std::string& key);

 private:
  bool HasTtls() const { return context_.options.Has(Feature::kTtls); }
  void AddWrite(std::vector<Words>& commands, bool is_atomic);
  std::string Word(std::string_view token);
  const std::string& Key(size_t likely) { return random_.Chance(2, 3) ? keys_[likely] : AnyKey(); }
  int64_t Amount();
  int64_t TtlMillis();
  std::string Time(std::string_view token);
  // Fills an operation that exists both alone and in a batch.
  void SimpleWrite(auto& write);
  v1::WriteOperation WriteOfBatch();

  CallerContext& context_;
  Random& random_ = context_.random;
  const std::vector<std::string> keys_;
  const bool hurries_;
  int64_t ttl_ms_ = 0;  // the last one drawn
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_COMMAND_DRAWS_H_
