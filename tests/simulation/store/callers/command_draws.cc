#include "tests/simulation/store/callers/command_draws.h"

#include <algorithm>
#include <span>
#include <type_traits>
#include <utility>
#include <variant>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "flotilla/v1/kv.pb.h"
#include "sharding/slot.h"

namespace flotilla::simulation::store {

namespace {

// A pattern has its words between spaces. Bars part the alternatives of a word, and commas the
// words of an alternative. Capitals stand for what is drawn:
//
//   K, H, A   a key: mostly a string, mostly a hash, any
//   V, F      a value, a field
//   N, D      an amount: whole, with a fraction
//   I, O      an index, an offset
//   S, M      a TTL in seconds, in milliseconds; with AT, the time of its end
//   G, Y      the offset of a bit, the type of a bit field
//   MANY      more fields than a shard reaps at once
//
// collection_draws.cc has further ones.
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
    "copy A|H A |replace",
    "setbit,K,G,0|setbit,K,G,1|setbit,K,512,1|bitop,not,A,K",
    "bitop and|or|xor A K |A ||A",
    "bitfield K |overflow,sat|overflow,fail set,Y,G,200|incrby,Y,G,-9|incrby,Y,#1,100 |get,Y,G",
};
constexpr std::string_view kReadPatterns[] = {
    "get K",
    "get|strlen|type|memory,usage A",
    "mget A |A |A",
    "getrange|substr K I I",
    "exists|touch A |A |A",
    "pttl A",
    "ttl|pttl|expiretime|pexpiretime A",
    "hget|hexists|hstrlen H F",
    "hmget H F |F |F",
    "hlen|hgetall|hkeys|hvals H",
    "hscan H 0 count 1000 |match,f*|match,1*",
    "hrandfield H |2|-3|200|2,withvalues|-3,withvalues",
    "getbit,K,G|bitfield_ro,K,get,Y,G|bitcount,K|bitcount,K,I,I|bitcount,K,G,I,bit",
    "bitpos K 0|1 |I|I,I|G,I,bit",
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

}  // namespace

std::vector<Words> CommandDraws::Commands(bool is_atomic) {
  if (context_.options.Has(Feature::kCollections) && random_.Chance(1, 2))
    return CollectionCommands(is_atomic);
  if (hurries_ && HasTtls() && random_.Chance(1, 2))
    return {Expand("set A V px M"), Expand("hset H F V"), Expand("pexpire H M")};
  // One hash replaces another.
  if (random_.Chance(1, 40)) {
    const std::string& from = Key(1);
    const std::string& to = AnyKey();
    return {{"del", to}, {"hset", to, "f1", "1"}, {"hset", from, "f", "2"}, {"rename", from, to}};
  }
  // Alone, these have paths of their own.
  if (random_.Chance(1, 10)) return {Expand("get,A|get,K|set,A,V|mset,A,V")};
  std::vector<Words> commands;
  const bool writes = random_.Chance(2, 3);
  for (uint64_t left = random_.Between(1, 5); left > 0 && commands.size() <= 5; --left) {
    if (writes && random_.Chance(3, 4)) {
      AddWrite(commands, is_atomic);
    } else {
      commands.push_back(Expand(AnyOf<std::string_view>(random_, kReadPatterns)));
    }
  }
  return commands;
}

// Reads that follow at the same instant show exactly what the write has left.
void CommandDraws::AddWrite(std::vector<Words>& commands, bool is_atomic) {
  if (is_atomic && HasTtls() && random_.Chance(1, 30)) {
    const std::string& key = random_.Pick(keys_);
    for (const std::string_view pattern : kFarPatterns)
      commands.emplace_back(Expand(pattern))[1] = key;
    return;
  }
  Words write;
  do {
    write = Expand(AnyOf<std::string_view>(random_, kWritePatterns));
  } while (!HasTtls() && std::exchange(ttl_ms_, 0) != 0);
  const Words keys = KeysOfCommand(write);
  const std::string& key = keys[write[0].starts_with("rename") || write[0] == "copy" ? 1 : 0];
  const bool checks = random_.Chance(1, 2);
  if (checks && random_.Chance(1, 2)) commands.push_back({"pttl", keys[0]});
  commands.push_back(write);
  if (!checks) return;
  // Two drawn deadlines are rarely equal, which is where GT and LT must refuse.
  if (write[0].starts_with("pexpire") && write.size() == 3)
    commands.push_back({write[0], key, write[2], write[2].back() % 2 == 0 ? "gt" : "lt"});
  commands.push_back({random_.Chance(2, 3) ? "pttl" : "pexpiretime", key});
  if (random_.Chance(1, 2))
    commands.push_back({write[0].starts_with('h') ? "hgetall" : "get", key});
}

Words CommandDraws::Expand(std::string_view pattern) {
  Words words;
  present_ = {};
  const std::vector<std::string> choices = absl::StrSplit(std::string(pattern), ' ');
  for (const std::string& choice : choices) {
    const std::vector<std::string> alternatives = absl::StrSplit(choice, '|');
    const std::vector<std::string> tokens =
        absl::StrSplit(random_.Pick(alternatives), ',', absl::SkipEmpty());
    for (const std::string& token : tokens) {
      if (AddCollectionWords(token, words)) continue;
      if (token != "MANY") {
        words.push_back(words.empty() ? token : Word(token));
        continue;
      }
      for (uint64_t left = random_.Between(65, 160); left > 0; --left)
        words.insert(words.end(), {std::to_string(left), "1"});
    }
  }
  return words;
}

std::string CommandDraws::Word(std::string_view token) {
  if (token == "K") return Key(0);
  if (token == "H") return Key(1);
  if (token == "A") return AnyKey();
  if (token == "V") return Value();
  if (token == "F") return std::string(AnyText(random_, {"f", "f", "f1", "f1", "f2", "7", ""}));
  if (token == "N") return random_.Chance(1, 20) ? "1.5" : std::to_string(Amount());
  if (token == "D")
    return std::string(AnyText(random_, {"0.5", "-0.5", "1.25", "-1", "10", "2e3", "inf", "v"}));
  if (token == "I") return std::to_string(static_cast<int64_t>(random_.Below(13)) - 6);
  if (token == "G") return std::to_string(random_.Below(50));
  if (token == "Y") return std::string(AnyText(random_, {"u1", "u8", "i8", "i5", "u13", "i32"}));
  if (token == "O")
    return std::string(AnyText(random_, {"0", "0", "1", "3", "9", "60", "63", "-1"}));
  if (token[0] == 'S' || token[0] == 'M') return Time(token);
  const std::string word(token);
  return word.ends_with('*') || random_.Chance(1, 2) ? word : absl::AsciiStrToUpper(word);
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
  const uint64_t most = hurries_ ? 4 : kTtlMax.count() >> random_.Below(5);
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
  const int64_t unix_ms = context_.Now().unix_ms;
  return std::to_string(unix_ms == 0 ? 1 : (unix_ms + TtlMillis()) / unit);
}

KeyRange CommandDraws::Range() {
  const std::string& key = AnyKey();
  const KeyRange prefix{key.substr(0, 2), key.substr(0, 1) + "0"};
  return random_.Pick<KeyRange>(
      {{key, key + '\0'}, {key, key + 'z'}, prefix, prefix, {key, ""}, {"", key + '0'}, {"", ""}});
}

StoredKey CommandDraws::RecentState(const std::string& key) {
  const Timeline& timeline = context_.oracle.timeline();
  const size_t age = random_.Chance(4, 5) ? 0 : random_.Below(30);
  const KeyState state =
      timeline.At(NameIn(database_, key), timeline.size() - std::min(age, timeline.size()));
  return state == nullptr ? StoredKey() : *state;
}

v1::Condition CommandDraws::Condition() {
  v1::Condition condition;
  condition.set_key(AnyKey());
  const StoredKey state = RecentState(condition.key());
  const uint64_t choice = random_.Below(11);
  if (choice < 3) {
    v1::Comparison& comparison = *condition.mutable_compare();
    comparison.set_relation(static_cast<v1::Comparison::Relation>(random_.Between(1, 6)));
    if (choice == 0) comparison.set_version(state.version);
    if (choice == 1) comparison.set_value(random_.Chance(1, 2) ? state.value : Value());
    if (choice == 2) comparison.set_number(random_.Chance(1, 2) ? 0 : Amount());
  } else if (choice == 3) {
    condition.set_value(state.value);
  } else if (choice < 6 && state.version != 0) {
    condition.set_created_version(state.created_version);
  } else if (choice < 9) {
    condition.set_version(state.version);
  } else if (state.version == 0) {
    condition.set_absent(true);
  } else {
    condition.set_exists(true);
  }
  return condition;
}

void CommandDraws::SimpleWrite(auto& write) {
  const uint64_t choice = random_.Below(9);
  if (choice < 2) {
    write.mutable_delete_()->set_key(AnyKey());
  } else if (choice == 2) {
    write.mutable_append()->set_key(Key(0));
    write.mutable_append()->set_value(Value());
  } else if (choice == 3) {
    write.mutable_increment()->set_key(Key(0));
    write.mutable_increment()->set_delta(Amount());
  } else if (choice == 4) {
    write.mutable_expire()->set_key(AnyKey());
    write.mutable_expire()->set_ttl_ms(NativeTtl());
  } else {
    write.mutable_put()->set_key(Key(2 * random_.Below(2)));
    write.mutable_put()->set_value(Value());
    write.mutable_put()->set_ttl_ms(NativeTtl());
  }
}

v1::PipelineOperation CommandDraws::Write() {
  v1::PipelineOperation operation;
  if (random_.Chance(3, 4)) {
    SimpleWrite(operation);
  } else if (random_.Chance(1, 3)) {
    *operation.mutable_compare_and_delete()->mutable_condition() = Condition();
  } else {
    *operation.mutable_compare_and_swap()->mutable_condition() = Condition();
    operation.mutable_compare_and_swap()->set_value(Value());
    operation.mutable_compare_and_swap()->set_ttl_ms(NativeTtl());
  }
  return operation;
}

v1::WriteOperation CommandDraws::WriteOfBatch() {
  v1::WriteOperation write;
  if (random_.Chance(2, 3)) {
    SimpleWrite(write);
  } else if (random_.Chance(2, 3)) {
    write.mutable_get()->set_key(AnyKey());
  } else {
    write.mutable_set_value()->set_key(AnyKey());
    write.mutable_set_value()->set_value(Value());
  }
  return write;
}

v1::PipelineOperation CommandDraws::Transaction(bool may_cross_slots) {
  const auto fill = [this, may_cross_slots](auto& writes) {
    for (uint64_t left = random_.Between(may_cross_slots ? 2 : 1, 4); left > 0; --left)
      *writes.Add() = WriteOfBatch();
  };
  v1::PipelineOperation operation;
  if (random_.Chance(1, 3)) {
    fill(*operation.mutable_batch()->mutable_operations());
    return operation;
  }
  v1::TxnRequest& txn = *operation.mutable_txn();
  fill(*txn.mutable_then());
  if (!may_cross_slots) fill(*txn.mutable_otherwise());
  for (uint64_t left = random_.Between(1, 2); left > 0; --left) *txn.add_conditions() = Condition();
  if (!may_cross_slots || random_.Chance(2, 3)) return operation;
  const KeyRange range = Range();
  v1::Condition::RangeCount& count = *(*txn.mutable_conditions(0) = {}).mutable_range_count();
  count.set_start_key(range.from);
  count.set_end_key(range.to);
  count.set_count(std::ranges::count_if(context_.options.all_keys, [&](const std::string& key) {
    return range.Contains(key) && NewestState(key) != nullptr;
  }));
  return operation;
}

}  // namespace flotilla::simulation::store
