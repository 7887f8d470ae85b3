// What the models of the Redis commands share. Each is a function that applies a command to a run,
// and returns the reply. It need not know the syntax errors that no caller makes.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_MODEL_COMMAND_MODEL_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_MODEL_COMMAND_MODEL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/simulation/store/model/redis_model.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

inline constexpr const char* kRespError = "-ERR ";
inline constexpr const char* kRespWrongType = "-WRONGTYPE ";

using Elements = ModelFields::List;

struct Asked {
  StepRun& run;
  const Words& words;
  std::string_view seen;  // the reply, or empty
  RedisDialect dialect;

  const std::string& name() const { return words[0]; }
  const std::string& key() const { return words[1]; }
  bool NameHas(std::string_view part) const { return name().find(part) != std::string::npos; }
  int64_t Number(size_t word) const { return StrictInteger(words[word]).value(); }
  // Options may be in any case. PlaceOf returns 0 if there is none.
  bool Is(size_t word, const char* option) const;
  size_t PlaceOf(const char* option) const;
  bool Has(const char* option) const { return PlaceOf(option) != 0; }
  int64_t NumberAfter(const char* option, int64_t otherwise) const {
    return Has(option) ? Number(PlaceOf(option) + 1) : otherwise;
  }

  ModelKey* Find() const { return run.Find(key()); }
  bool FindsCollection() const { return Find() != nullptr && Find()->is_collection(); }
  bool FindsString() const { return Find() != nullptr && !Find()->is_collection(); }
  bool FindsOtherThan(kv::ValueType type, const std::string& of) const {
    return run.Find(of) != nullptr && run.Find(of)->fields.type != type;
  }
  std::string ValueOr(const std::string& absent) const {
    return Find() == nullptr ? absent : Find()->value;
  }
  // These are valid until the key changes. An absent key has none.
  const Elements& Fields(const std::string& of) const;
  const Elements& Fields() const { return Fields(key()); }
  std::optional<std::string> FieldOf(const std::string& field) const;
  // Both erase a key without elements, and Replace returns their number as a reply.
  void Store(const std::string& in, kv::ValueType type, Elements elements) const;
  std::string Replace(const std::string& in, kv::ValueType type, Elements elements) const;

  // A script gets its replies in RESP2, and both kinds of nil reach its caller as one.
  bool is_resp3() const { return dialect.resp3 && !dialect.is_script; }
  std::string Nil() const { return dialect.resp3 ? "_\r\n" : "$-1\r\n"; }
  std::string NilArray() const { return dialect.resp3 || dialect.is_script ? Nil() : "*-1\r\n"; }
  std::string Score(const std::string& score) const {
    return is_resp3() ? "," + score + "\r\n" : RespBulk(score);
  }
  // The names, and the scores or values if an option asks for them.
  std::string Listing(const Elements& elements) const;
};

inline std::string Int(int64_t number) { return RespLine(':', number); }
inline std::string Flag(bool is_set) { return Int(is_set ? 1 : 0); }
std::string RespArray(const std::vector<std::string>& items, char type = '*');
std::string RespNames(const Elements& elements, char type = '*');
// Both indexes are included, and negative ones count from the end.
Elements Between(const Elements& elements, int64_t first, int64_t last);
// A negative count means all the rest.
Elements Limited(const Elements& elements, int64_t offset, int64_t count);
Elements Without(Elements elements, const Elements& removed);

enum class KeyWords {
  kFirst,
  kNone,
  kAll,
  kPairs,
  kFirstTwo,
  kAllButFirst,
  kAllButLast,
  kCounted,
  kCountedAfterTimeout,
  kFirstAndCounted,
  kFirstAndStore,
  kStreams,
};

enum class Effect {
  kReads,
  kWrites,
  kRemoves,  // no quota refuses it
  kStores,   // it only reads all its keys but one
};

struct ModelCommand {
  std::vector<std::string> names;
  std::string (*run)(const Asked& asked);
  Effect effect = Effect::kReads;
  // It does not run if its first key has another type.
  std::optional<kv::ValueType> type{};
  KeyWords keys = KeyWords::kFirst;
};

std::vector<ModelCommand> BitModels();
std::vector<ModelCommand> ListModels();
std::vector<ModelCommand> SetModels();
std::vector<ModelCommand> SortedSetModels();
std::vector<ModelCommand> StreamModels();

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_MODEL_COMMAND_MODEL_H_
