// Draws the arguments of one call on four keys. The first key is mostly a string and the second
// mostly a hash, so most commands fit their key's type. The commands of a call often name the same
// time, so that comparisons meet equality.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_COMMAND_DRAWS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_COMMAND_DRAWS_H_

#include <chrono>
#include <cstdint>
#include <optional>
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

  CommandDraws(CallerContext& context, std::vector<std::string> keys, bool hurries,
               uint32_t database = 0)
      : context_(context), keys_(std::move(keys)), hurries_(hurries), database_(database) {}

  // `is_atomic` says that either all commands run or none.
  std::vector<Words> Commands(bool is_atomic = false);
  // Commands on one list, set, sorted set or stream, which they first create if need be.
  std::vector<Words> CollectionCommands(bool is_atomic);
  // One that is atomic even if its keys are in several slots.
  Words CommandOnSeveralKeys();
  // The patterns are explained beside their tables.
  Words Expand(std::string_view pattern);

  v1::PipelineOperation Write();
  v1::PipelineOperation Transaction(bool may_cross_slots);
  v1::Condition Condition();

  const std::vector<std::string>& keys() const { return keys_; }
  // Prefers keys without a tree, so that those last for a while.
  const std::string& AnyKey();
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
  KeyState NewestState(const std::string& key) const {
    return context_.oracle.timeline().Newest(NameIn(database_, key));
  }
  ModelFields FieldsOf(const std::string& key) const;
  // Returns false if the token is none of those in collection_draws.cc.
  bool AddCollectionWords(std::string_view token, Words& words);
  std::optional<std::string> CollectionWord(std::string_view token);
  std::string KeyOfType(kv::ValueType type);
  std::string NewElement();
  std::string NewScore();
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
  const uint32_t database_;  // whose keys suggest the arguments
  int64_t ttl_ms_ = 0;       // the last one drawn
  std::string subject_;      // the key of CollectionCommands
  ModelFields present_;      // of the first collection in the pattern; arguments often come from it
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_COMMAND_DRAWS_H_
