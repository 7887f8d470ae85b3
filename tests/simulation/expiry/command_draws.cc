#include "tests/simulation/expiry/command_draws.h"

#include <algorithm>
#include <span>
#include <type_traits>
#include <utility>
#include <variant>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "sharding/slot.h"

namespace flotilla::simulation {

namespace {

// A pattern has its words between spaces. Bars part the alternatives of a word, and commas the
// words of an alternative. Capitals stand for what is drawn:
//
//   K, H, A   a key: mostly a string, mostly a hash, any
//   V, F      a value, a field
//   N, D      an amount: whole, with a fraction
//   I, O      an index, an offset
//   S, M      a TTL in seconds, in milliseconds; with AT, the time of its end
//   MANY      more fields than a shard reaps at once
constexpr std::string_view kWritePatterns[] = {
    "set K V",
    "set A V ex,S|px,M|exat,SAT|pxat,MAT|keepttl",
    "set K V |nx|xx |get |ex,S|px,M|exat,SAT|pxat,MAT|keepttl",
    "set A V get|nx|xx|keepttl |px,M|keepttl |||nx|xx|get",
    "setnx|getset A V",
    "setex,K,S|psetex,K,M V",
    "getdel K",
    "getex K |persist|persist|ex,S|px,M|exat,SAT|pxat,MAT",
    "mset|msetnx|msetnx A V |A,V ||A,V",
    "append K V",
    "setrange K O V",
    "incr,K|decr,K|incrby,K,N|decrby,K,N",
    "incrby,K,N|incrbyfloat,K,D",
    "del|unlink A ||A ||A",
    "rename|renamenx A A",
    "rename|renamenx H A",
    "expire,A,S|pexpire,A,M|expireat,A,SAT|pexpireat,A,MAT",
    "pexpire H M",
    "expire,A,S|pexpire,A,M|expireat,A,SAT|pexpireat,A,MAT nx|xx|gt|lt",
    "pexpire,A,M|pexpireat,A,MAT gt|lt |||xx|xx|nx|lt",
    "persist A",
    "hset|hset|hmset H F V |F,V ||F,V",
    "hset|hset|hsetnx|hsetnx H F V",
    "hset H F,V|F,V|F,V,F|MANY",
    "hdel H F |F |F,F,F",
    "hincrby H F N",
    "hincrby,H,F,N|hincrbyfloat,H,F,D",
};
constexpr std::string_view kReadPatterns[] = {
    "get K",
    "get|strlen|type A",
    "mget A |A |A",
    "getrange|substr K I I",
    "exists|touch A |A |A",
    "pttl A",
    "ttl|pttl|expiretime|pexpiretime A",
    "hget|hexists|hstrlen H F",
    "hmget H F |F |F",
    "hlen|hgetall|hkeys|hvals H",
    "hscan H 0 count 1000 |match,f*|match,1*",
};
// A shard runs these at one instant, so the key never keeps the far deadline.
constexpr std::string_view kFarPatterns[] = {
    "expire,A,4000000000|pexpire,A,5000000000000|expireat,A,9000000000|pexpireat,A,9000000000000",
    "ttl|pttl A", "expiretime|pexpiretime A", "pexpire A 700"};

template <typename T>
const T& AnyOf(Random& random, std::span<const T> all) {
  return all[random.Below(all.size())];
}

std::string_view AnyText(Random& random, std::initializer_list<std::string_view> all) {
  return AnyOf<std::string_view>(random, all);
}

// Returns a range that holds some of the group's keys, and no others.
std::pair<std::string, std::string> RangeIn(Random& random, const JudgedGroup& group) {
  const size_t first = random.Chance(1, 2) ? 0 : random.Below(group.keys.size());
  const size_t end = random.Between(first + 1, group.keys.size() + 1);
  return {group.keys[first], end < group.keys.size() ? group.keys[end] : group.keys.back() + '\0'};
}

}  // namespace

CommandDraws::CommandDraws(Random& random, Mood mood) : random_(random), mood_(mood) {}

std::vector<KeyWords> CommandDraws::Commands(const JudgedGroup& group) {
  std::vector<KeyWords> commands;
  if (mood_.hurries && mood_.may_write && random_.Chance(1, 2))
    return {Expand(group, "set A V px M"), Expand(group, "hset H F V"),
            Expand(group, "pexpire H M")};
  // Alone, these have paths of their own.
  if (random_.Chance(1, 10))
    return {Expand(group, mood_.may_write ? "get,A|get,K|set,A,V|mset,A,V" : "get A")};
  const bool writes = mood_.may_write && random_.Chance(2, 3);
  for (uint64_t left = random_.Between(1, 6); left > 0 && commands.size() <= 7; --left) {
    if (writes && random_.Chance(3, 4)) {
      AddWrite(group, commands);
    } else {
      commands.push_back(Expand(group, AnyOf<std::string_view>(random_, kReadPatterns)));
    }
  }
  return commands;
}

// Reads that follow at the same instant show exactly what the write has left.
void CommandDraws::AddWrite(const JudgedGroup& group, std::vector<KeyWords>& commands) {
  if (random_.Chance(1, 60)) {
    const std::string& key = random_.Pick(group.keys);
    for (const std::string_view pattern : kFarPatterns)
      commands.emplace_back(Expand(group, pattern))[1] = key;
    return;
  }
  const KeyWords write = Expand(group, AnyOf<std::string_view>(random_, kWritePatterns));
  const std::string& key = write[write[0].starts_with("rename") ? 2 : 1];
  const bool checks = random_.Chance(1, 2);
  if (checks && random_.Chance(1, 2)) commands.push_back({"pttl", write[1]});
  commands.push_back(write);
  if (!checks) return;
  commands.push_back({random_.Chance(2, 3) ? "pttl" : "pexpiretime", key});
  if (random_.Chance(1, 2))
    commands.push_back({write[0].starts_with('h') ? "hgetall" : "get", key});
}

KeyWords CommandDraws::Expand(const JudgedGroup& group, std::string_view pattern) {
  KeyWords words;
  const std::vector<std::string> choices = absl::StrSplit(std::string(pattern), ' ');
  for (const std::string& choice : choices) {
    const std::vector<std::string> alternatives = absl::StrSplit(choice, '|');
    const std::vector<std::string> tokens =
        absl::StrSplit(random_.Pick(alternatives), ',', absl::SkipEmpty());
    for (const std::string& token : tokens) {
      if (token != "MANY") {
        words.push_back(words.empty() ? token : Word(group, token));
        continue;
      }
      for (uint64_t left = random_.Between(65, 160); left > 0; --left)
        words.insert(words.end(), {std::to_string(left), "1"});
    }
  }
  return words;
}

std::string CommandDraws::Word(const JudgedGroup& group, std::string_view token) {
  if (token == "K") return Key(group, 0);
  if (token == "H") return Key(group, 1);
  if (token == "A") return random_.Pick(group.keys);
  if (token == "V") return Value();
  if (token == "F") return std::string(AnyText(random_, {"f", "f", "f1", "f1", "f2", "7", ""}));
  if (token == "N") return random_.Chance(1, 20) ? "1.5" : std::to_string(Amount());
  if (token == "D")
    return std::string(AnyText(random_, {"0.5", "-0.5", "1.25", "-1", "10", "2e3", "inf", "v"}));
  if (token == "I") return std::to_string(static_cast<int64_t>(random_.Below(13)) - 6);
  if (token == "O")
    return std::string(AnyText(random_, {"0", "0", "1", "3", "9", "60", "63", "-1"}));
  if (token[0] == 'S' || token[0] == 'M') return Time(token);
  const std::string word(token);
  return word.ends_with('*') || random_.Chance(1, 2) ? word : absl::AsciiStrToUpper(word);
}

const std::string& CommandDraws::Key(const JudgedGroup& group, size_t likely) {
  return random_.Chance(2, 3) && likely < group.keys.size() ? group.keys[likely]
                                                            : random_.Pick(group.keys);
}

std::string CommandDraws::Value() {
  if (random_.Chance(1, 2)) return std::to_string(random_.Below(10'000));
  if (random_.Chance(1, 8))
    return std::string(random_.Between(1, 2) * kModelValueBytesMax / 2, 'v');
  return std::string(AnyText(random_, {"", "0", "1", "1", "-1", "07", " 1", "2.5", "v\r\nv",
                                       "9223372036854775807", "-9223372036854775808"}));
}

int64_t CommandDraws::Amount() {
  if (random_.Chance(1, 8)) return random_.Pick<int64_t>({0, INT64_MAX, INT64_MIN});
  return static_cast<int64_t>(random_.Below(1000)) - 300;
}

int64_t CommandDraws::TtlMillis() {
  if (ttl_ms_ > 0 && random_.Chance(1, 2)) return ttl_ms_;
  const uint64_t most = mood_.hurries ? 4 : kTtlMax.count() >> random_.Below(5);
  return ttl_ms_ = static_cast<int64_t>(random_.Between(1, most));
}

// A leader with a wrong wall clock could keep a key beyond the run's end, so it gets no time to
// come.
std::string CommandDraws::Time(std::string_view token) {
  const bool is_absolute = token.ends_with("AT");
  if (random_.Chance(1, 16))
    return std::string(
        AnyText(random_, {"0", "-1", "v", is_absolute ? "1" : "9223372036854775807"}));
  const int64_t unit = token[0] == 'S' ? 1000 : 1;
  if (!is_absolute) return std::to_string((TtlMillis() + unit - 1) / unit);
  return std::to_string(mood_.unix_ms == 0 ? 1 : (mood_.unix_ms + TtlMillis()) / unit);
}

kv::Condition CommandDraws::Condition(const JudgedGroup& group) {
  using enum kv::Condition::Kind;
  kv::Condition condition{.kind = random_.Pick<kv::Condition::Kind>(
                              {kAbsent, kExists, kExists, kVersion, kVersion, kValue,
                               kCompareVersion, kCompareValue, kCompareNumber}),
                          .key = random_.Pick(group.keys)};
  const auto seen = group.versions.find(condition.key);
  const bool has_version = condition.kind == kVersion || condition.kind == kCompareVersion;
  if (has_version && seen != group.versions.end() && random_.Chance(3, 4))
    condition.version = seen->second;
  if (condition.HasRelation())
    condition.relation = static_cast<kv::Relation>(random_.Between(1, 6));
  if (condition.kind == kCompareValue) condition.value = Value();
  if (condition.kind == kCompareNumber) condition.number = random_.Chance(1, 2) ? 0 : Amount();
  // A hash reads as an empty value. GCC 12 wrongly warns if a literal is assigned here.
  if (condition.kind == kValue && random_.Chance(1, 2)) condition.value.push_back('1');
  return condition;
}

kv::SimpleOperation CommandDraws::SimpleOperation(const JudgedGroup& group) {
  const uint64_t choice = random_.Below(10);
  const std::string& key = random_.Pick(group.keys);
  if (choice == 0) return kv::Delete{key};
  if (choice == 1) return kv::Append{key, Value()};
  if (choice <= 3) return kv::Increment{key, Amount()};
  if (choice == 4) return kv::Expire{key, NativeTtl()};
  if (choice == 5) return kv::SetValue{key, Value()};
  if (choice <= 7) return kv::ReadKey{key};
  return kv::Put{key, Value(), NativeTtl()};
}

std::vector<kv::SimpleOperation> CommandDraws::SimpleOperations(const JudgedGroup& group) {
  std::vector<kv::SimpleOperation> operations(random_.Between(1, 4));
  for (kv::SimpleOperation& operation : operations) operation = SimpleOperation(group);
  return operations;
}

kv::Operation CommandDraws::NativeWrite(const JudgedGroup& group) {
  const uint64_t choice = random_.Below(12);
  if (choice < 2) return kv::CompareAndSwap{Condition(group), Value(), NativeTtl()};
  if (choice < 4) return kv::Batch{SimpleOperations(group)};
  if (choice < 6) {
    kv::Txn txn{{Condition(group)}, SimpleOperations(group), SimpleOperations(group)};
    if (random_.Chance(1, 3)) txn.conditions.push_back(Condition(group));
    return txn;
  }
  if (choice == 6) {
    const auto [from, to] = RangeIn(random_, group);
    return kv::DeleteRange{from, to, static_cast<uint32_t>(random_.Between(1, 3))};
  }
  if (choice == 7) return kv::CompareAndDelete{Condition(group)};
  const auto alone = []<typename T>(T one) -> kv::Operation {
    if constexpr (std::is_convertible_v<T, kv::Operation>) {
      return one;
    } else {
      return kv::Batch{{one}};
    }
  };
  return std::visit(alone, SimpleOperation(group));
}

kv::ReadOperation CommandDraws::NativeRead(const JudgedGroup& group) {
  const uint64_t choice = random_.Below(4);
  if (choice == 0) return kv::Get{random_.Pick(group.keys)};
  if (choice == 1) return kv::BatchGet{group.keys};
  const auto [from, to] = RangeIn(random_, group);
  const sharding::Slot slot = sharding::SlotOf(from);
  return kv::ScanPage{.from = from,
                      .to = to,
                      .max_rows = static_cast<uint32_t>(random_.Between(1, 3)),
                      .reverse = random_.Chance(1, 2),
                      .keys_only = random_.Chance(1, 4),
                      .count_only = random_.Chance(1, 4),
                      .slots = sharding::Arc{slot, slot}};
}

}  // namespace flotilla::simulation
