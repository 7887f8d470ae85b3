#include "tests/simulation/store/model/redis_model.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <set>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "base/check.h"
#include "sharding/slot.h"
#include "tests/simulation/store/model/command_model.h"

namespace flotilla::simulation::store {

namespace {

// --- Numbers and options. -----------------------------------------------------------------------

std::optional<std::string> IntegerSum(const std::string& text, int64_t amount) {
  const std::optional<int64_t> number = StrictInteger(text);
  int64_t sum = 0;
  if (!number.has_value() || __builtin_add_overflow(*number, amount, &sum)) return std::nullopt;
  return std::to_string(sum);
}

std::optional<long double> FiniteFloat(const std::string& text) {
  char* end = nullptr;
  const long double number = std::strtold(text.c_str(), &end);
  const bool is_whole = !text.empty() && !absl::ascii_isspace(static_cast<uint8_t>(text[0])) &&
                        end == text.data() + text.size();
  return is_whole && std::isfinite(number) ? std::optional(number) : std::nullopt;
}

std::optional<std::string> FloatSum(const std::string& text, const std::string& amount) {
  const std::optional<long double> a = FiniteFloat(text);
  const std::optional<long double> b = FiniteFloat(amount);
  if (!a.has_value() || !b.has_value()) return std::nullopt;
  if (*a + *b == 0) return "0";
  std::string sum = absl::StrFormat("%.17f", *a + *b);
  sum.erase(sum.find_last_not_of('0') + 1);
  if (sum.ends_with('.')) sum.pop_back();
  return sum;
}

struct NamedTime {
  int64_t ms = 0;
  bool is_absolute = false;
};

// `unit` is the name of a command or an option, such as "pexpireat" or "ex".
std::optional<NamedTime> TimeIn(std::string_view unit, const std::string& text) {
  const std::optional<int64_t> time = StrictInteger(text);
  if (!time.has_value() || *time == INT64_MAX) return std::nullopt;
  return NamedTime{*time * (unit.starts_with('p') ? 1 : 1000), unit.ends_with("at")};
}

struct GivenOptions {
  GivenOptions(const Words& words, size_t first) {
    for (size_t i = first; i < words.size(); ++i) {
      const std::string word = absl::AsciiStrToLower(words[i]);
      if (word == "ex" || word == "px" || word == "exat" || word == "pxat") {
        has_time = true;
        time = TimeIn(word, words[++i]);
      } else {
        flags.insert(word);
      }
    }
  }
  bool Has(const std::string& flag) const { return flags.contains(flag); }
  bool HasBadTime() const { return has_time && (!time.has_value() || time->ms <= 0); }

  std::set<std::string> flags;
  bool has_time = false;
  std::optional<NamedTime> time;
};

// --- Strings. -----------------------------------------------------------------------------------

std::string OnGet(const Asked& asked) {
  if (asked.FindsCollection()) return kRespWrongType;
  return asked.Find() == nullptr ? asked.Nil() : RespBulk(asked.Find()->value);
}

std::string OnSet(const Asked& asked) {
  const GivenOptions options(asked.words, 3);
  if (options.HasBadTime() || (options.Has("nx") && options.Has("xx")) ||
      (options.Has("keepttl") && options.has_time)) {
    return kRespError;
  }
  std::string reply = options.Has("get") ? OnGet(asked) : kRespOk;
  if (reply == kRespWrongType) return reply;
  const ModelKey* const old = options.flags.empty() ? nullptr : asked.Find();
  if (options.Has(old == nullptr ? "xx" : "nx")) return options.Has("get") ? reply : asked.Nil();
  const auto kept = old != nullptr && options.Has("keepttl") ? old->deadline : std::nullopt;
  const bool keeps_lease = old != nullptr && options.Has("keepttl") && !old->lease.empty();
  ModelKey& key = keeps_lease ? asked.run.Change(asked.key()) : asked.run.Create(asked.key());
  key.value = asked.words[2];
  key.deadline = kept;
  if (options.time.has_value())
    asked.run.SetDeadline(asked.key(), options.time->ms, options.time->is_absolute);
  return reply;
}

std::string OnShortSet(const Asked& asked) {
  const Words& words = asked.words;
  Words set{"set", asked.key(), words.back()};
  if (words.size() == 4) set.insert(set.end(), {asked.name() == "setex" ? "ex" : "px", words[2]});
  if (words.size() == 3) set.emplace_back(asked.name() == "setnx" ? "nx" : "get");
  const std::string reply = OnSet({asked.run, set, "", asked.dialect});
  return asked.name() == "setnx" ? Flag(reply == kRespOk) : reply;
}

std::string OnGetDel(const Asked& asked) {
  std::string reply = OnGet(asked);
  if (asked.FindsString()) asked.run.Erase(asked.key());
  return reply;
}

std::string OnGetEx(const Asked& asked) {
  std::string reply = OnGet(asked);
  if (!asked.FindsString()) return reply;
  const GivenOptions options(asked.words, 2);
  if (options.HasBadTime()) return kRespError;
  if (options.time.has_value()) {
    asked.run.Change(asked.key());
    asked.run.SetDeadline(asked.key(), options.time->ms, options.time->is_absolute);
  } else if (options.Has("persist") && asked.Find()->deadline.has_value()) {
    asked.run.Change(asked.key()).deadline.reset();
  }
  return reply;
}

std::string OnMultiGet(const Asked& asked) {
  std::string reply = RespLine('*', std::ssize(asked.words) - 1);
  for (size_t i = 1; i < asked.words.size(); ++i) {
    const ModelKey* const key = asked.run.Find(asked.words[i]);
    reply += key == nullptr || key->is_collection() ? asked.Nil() : RespBulk(key->value);
  }
  return reply;
}

std::string OnMultiSet(const Asked& asked) {
  const Words& words = asked.words;
  for (size_t i = 1; asked.name() == "msetnx" && i < words.size(); i += 2) {
    if (asked.run.Find(words[i]) != nullptr) return Int(0);
  }
  for (size_t i = 1; i < words.size(); i += 2) asked.run.Create(words[i]).value = words[i + 1];
  return asked.name() == "mset" ? kRespOk : Int(1);
}

std::string StoreAndCount(const Asked& asked, const std::string& value) {
  if (value.size() > kModelValueBytesMax) return kRespError;
  asked.run.Change(asked.key()).value = value;
  return Int(std::ssize(value));
}

std::string OnAppend(const Asked& asked) {
  if (asked.FindsCollection()) return kRespWrongType;
  return StoreAndCount(asked, asked.ValueOr("") + asked.words[2]);
}

std::string OnStringLength(const Asked& asked) {
  return asked.FindsCollection() ? kRespWrongType : Int(std::ssize(asked.ValueOr("")));
}

std::string OnGetRange(const Asked& asked) {
  if (asked.FindsCollection()) return kRespWrongType;
  const std::string value = asked.ValueOr("");
  int64_t first = StrictInteger(asked.words[2]).value_or(0);
  int64_t last = StrictInteger(asked.words[3]).value_or(0);
  if (first < 0 && last < 0 && first > last) return RespBulk("");
  if (first < 0) first = std::max<int64_t>(0, first + std::ssize(value));
  if (last < 0) last = std::max<int64_t>(0, last + std::ssize(value));
  std::string part;
  for (int64_t i = first; i <= last && i < std::ssize(value); ++i) part += value[i];
  return RespBulk(part);
}

std::string OnSetRange(const Asked& asked) {
  const int64_t offset = StrictInteger(asked.words[2]).value_or(-1);
  const std::string& patch = asked.words[3];
  if (offset < 0) return kRespError;
  if (patch.empty() || asked.FindsCollection()) return OnStringLength(asked);
  std::string value = asked.ValueOr("");
  if (std::ssize(value) < offset) value.resize(offset, '\0');
  return StoreAndCount(asked, value.replace(offset, patch.size(), patch));
}

std::string OnIncrement(const Asked& asked) {
  const std::optional<int64_t> amount = asked.words.size() == 2 ? 1 : StrictInteger(asked.words[2]);
  const bool is_down = asked.name().starts_with('d');
  if (!amount.has_value() || (is_down && *amount == INT64_MIN)) return kRespError;
  if (asked.FindsCollection()) return kRespWrongType;
  const auto sum = IntegerSum(asked.ValueOr("0"), is_down ? -*amount : *amount);
  if (!sum.has_value()) return kRespError;
  asked.run.Change(asked.key()).value = *sum;
  return ":" + *sum + "\r\n";
}

std::string OnIncrementFloat(const Asked& asked) {
  if (asked.FindsCollection()) return kRespWrongType;
  const std::optional<std::string> sum = FloatSum(asked.ValueOr("0"), asked.words[2]);
  if (!sum.has_value()) return kRespError;
  asked.run.Change(asked.key()).value = *sum;
  return RespBulk(*sum);
}

// --- Keys of any type. --------------------------------------------------------------------------

std::string OnCountKeys(const Asked& asked) {
  int64_t found = 0;
  for (size_t i = 1; i < asked.words.size(); ++i) {
    if (asked.run.Find(asked.words[i]) == nullptr) continue;
    ++found;
    asked.run.Count(1);
    if (asked.name() == "del" || asked.name() == "unlink") asked.run.Erase(asked.words[i]);
  }
  return Int(found);
}

std::string OnType(const Asked& asked) {
  if (asked.Find() == nullptr) return "+none\r\n";
  constexpr const char* kNames[] = {"string", "hash", "list", "set", "zset", "stream"};
  return absl::StrFormat("+%s\r\n", kNames[static_cast<size_t>(asked.Find()->fields.type)]);
}

// The reply is an estimate, so the model knows only a lower bound.
std::string OnMemoryUsage(const Asked& asked) {
  const ModelKey* const key = asked.run.Find(asked.words[2]);
  if (key == nullptr) return asked.Nil();
  const int64_t least = key->is_collection() ? 1 : std::ssize(key->value) + 1;
  return Int(std::max(least, RespInteger(asked.seen).value_or(0)));
}

void CopyToTarget(const Asked& asked) {
  const std::string& target = asked.words[2];
  const ModelKey& source = *asked.Find();
  ModelKey& key = asked.run.Create(target);
  key.value = source.value;
  key.fields = source.fields;
  key.deadline = source.deadline;
  if (key.deadline.has_value() && sharding::SlotOf(target) != sharding::SlotOf(asked.key()))
    asked.run.RestartDeadline(target);
}

std::string OnRename(const Asked& asked) {
  const std::string& target = asked.words[2];
  const bool replaces = asked.name() == "rename";
  if (asked.Find() == nullptr) return kRespError;
  if (!replaces && asked.run.Find(target) != nullptr) return Int(0);
  if (target == asked.key()) return kRespOk;
  CopyToTarget(asked);
  asked.run.Erase(asked.key());
  return replaces ? kRespOk : Int(1);
}

std::string OnCopy(const Asked& asked) {
  if (asked.words[2] == asked.key()) return kRespError;
  if (asked.Find() == nullptr) return Int(0);
  if (!asked.Has("replace") && asked.run.Find(asked.words[2]) != nullptr) return Int(0);
  CopyToTarget(asked);
  return Int(1);
}

// A key without a deadline counts as one that lives for ever.
bool AllowsExpiry(StepRun& run, const GivenOptions& options, const ModelKey& key, NamedTime time) {
  if (!key.deadline.has_value()) return !options.Has("xx") && !options.Has("gt");
  const NumberRange old = time.is_absolute ? key.deadline->unix_ms : key.deadline->left_ms;
  if (options.Has("gt")) return run.Choose(time.ms > old.min, time.ms <= old.max);
  if (options.Has("lt"))
    return run.Choose(time.ms < old.max, std::max<int64_t>(time.ms, 0) >= old.min);
  return !options.Has("nx");
}

std::string OnExpire(const Asked& asked) {
  const GivenOptions options(asked.words, 3);
  const std::optional<NamedTime> time = TimeIn(asked.name(), asked.words[2]);
  if (!time.has_value() || (options.Has("nx") && options.flags.size() > 1) ||
      (options.Has("gt") && options.Has("lt"))) {
    return kRespError;
  }
  const ModelKey* const key = asked.Find();
  if (key == nullptr || !AllowsExpiry(asked.run, options, *key, *time)) return Int(0);
  asked.run.Change(asked.key());
  asked.run.SetDeadline(asked.key(), time->ms, time->is_absolute);
  return Int(1);
}

std::string OnPersist(const Asked& asked) {
  if (asked.Find() == nullptr || !asked.Find()->deadline.has_value()) return Int(0);
  asked.run.Change(asked.key()).deadline.reset();
  return Int(1);
}

std::string OnShowDeadline(const Asked& asked) {
  ModelKey* const key = asked.Find();
  if (key == nullptr) return Int(-2);
  if (!key->deadline.has_value()) return Int(-1);
  const int64_t shown = RespInteger(asked.seen).value_or(-1);
  if (shown < 0 || shown > INT64_MAX / 2000) return Int(0);
  const NumberRange ms = asked.name().starts_with('p')
                             ? NumberRange{shown, shown}
                             : NumberRange{shown * 1000 - 500, shown * 1000 + 499};
  if (asked.name().ends_with("ttl")) {
    asked.run.SeeWithin(key->deadline->left_ms, ms);
  } else {
    asked.run.SeeWithin(key->deadline->unix_ms, ms);
  }
  return Int(shown);
}

std::string OnEcho(const Asked& asked) { return RespBulk(asked.words[1]); }

std::string OnPublish(const Asked& asked) { return Int(RespInteger(asked.seen).value_or(0)); }

// --- Hashes. ------------------------------------------------------------------------------------

std::string OnHashSet(const Asked& asked) {
  const Words& words = asked.words;
  if (words.size() % 2 != 0) return kRespError;
  if (asked.FindsOtherThan(kv::ValueType::kHash, asked.key())) return kRespWrongType;
  if (asked.name() == "hsetnx" && asked.FieldOf(words[2]).has_value()) return Int(0);
  ModelFields::List fields = asked.Fields();
  int64_t added = 0;
  for (size_t i = 2; i < words.size(); i += 2) {
    if (const auto found = std::ranges::find(fields, words[i], &Elements::value_type::first);
        found != fields.end()) {
      found->second = words[i + 1];
    } else {
      fields.emplace_back(words[i], words[i + 1]);
      ++added;
    }
  }
  asked.Store(asked.key(), kv::ValueType::kHash, std::move(fields));
  return asked.name() == "hmset" ? kRespOk : Int(added);
}

std::string OnHashIncrement(const Asked& asked) {
  const std::string& amount = asked.words[3];
  const bool is_float = asked.name() == "hincrbyfloat";
  const auto add_to = [&](const std::string& text) -> std::optional<std::string> {
    if (is_float) return FloatSum(text, amount);
    const std::optional<int64_t> number = StrictInteger(amount);
    return number.has_value() ? IntegerSum(text, *number) : std::nullopt;
  };
  if (!add_to("0").has_value()) return kRespError;
  if (asked.FindsOtherThan(kv::ValueType::kHash, asked.key())) return kRespWrongType;
  const std::optional<std::string> sum = add_to(asked.FieldOf(asked.words[2]).value_or("0"));
  if (!sum.has_value()) return kRespError;
  OnHashSet({asked.run, {"hset", asked.key(), asked.words[2], *sum}, ""});
  return is_float ? RespBulk(*sum) : ":" + *sum + "\r\n";
}

std::string OnHashGet(const Asked& asked) {
  std::string reply = asked.name() == "hmget" ? RespLine('*', std::ssize(asked.words) - 2) : "";
  for (size_t i = 2; i < asked.words.size(); ++i) {
    const std::optional<std::string> value = asked.FieldOf(asked.words[i]);
    if (asked.name() == "hexists") return Flag(value.has_value());
    if (asked.name() == "hstrlen") return Int(std::ssize(value.value_or("")));
    reply += value.has_value() ? RespBulk(*value) : asked.Nil();
  }
  return reply;
}

// The callers give HSCAN a count above the size of any hash, and perhaps a prefix as its pattern.
std::string OnHashList(const Asked& asked) {
  std::string_view prefix = asked.words.size() == 7 ? std::string_view(asked.words[6]) : "*";
  prefix.remove_suffix(1);
  std::string items;
  int64_t count = 0;
  for (const auto& [name, value] : asked.Fields()) {
    if (!name.starts_with(prefix)) continue;
    ++count;
    if (asked.name() != "hvals") items += RespBulk(name);
    if (asked.name() != "hkeys") items += RespBulk(value);
  }
  if (asked.name() == "hscan") return "*2\r\n" + RespBulk("0") + RespLine('*', 2 * count) + items;
  if (asked.name() != "hgetall") return RespLine('*', count) + items;
  return (asked.is_resp3() ? RespLine('%', count) : RespLine('*', 2 * count)) + items;
}

// --- The table. ---------------------------------------------------------------------------------

std::vector<ModelCommand> StringAndHashModels() {
  using enum Effect;
  using enum KeyWords;
  return {
      {{"get"}, OnGet},
      {{"set"}, OnSet, kWrites},
      {{"setnx", "setex", "psetex", "getset"}, OnShortSet, kWrites},
      {{"getdel"}, OnGetDel, kWrites},
      {{"getex"}, OnGetEx, kWrites},
      {{"mget"}, OnMultiGet, kReads, {}, kAll},
      {{"mset", "msetnx"}, OnMultiSet, kWrites, {}, kPairs},
      {{"append"}, OnAppend, kWrites},
      {{"strlen"}, OnStringLength},
      {{"getrange", "substr"}, OnGetRange},
      {{"setrange"}, OnSetRange, kWrites},
      {{"incr", "decr", "incrby", "decrby"}, OnIncrement, kWrites},
      {{"incrbyfloat"}, OnIncrementFloat, kWrites},
      {{"del", "unlink"}, OnCountKeys, kRemoves, {}, kAll},
      {{"exists", "touch"}, OnCountKeys, kReads, {}, kAll},
      {{"type"}, OnType},
      {{"memory"}, OnMemoryUsage, kReads, {}, kAllButFirst},
      {{"rename", "renamenx"}, OnRename, kWrites, {}, kAll},
      {{"copy"}, OnCopy, kStores, {}, kFirstTwo},
      {{"expire", "pexpire", "expireat", "pexpireat"}, OnExpire, kWrites},
      {{"persist"}, OnPersist, kWrites},
      {{"ttl", "pttl", "expiretime", "pexpiretime"}, OnShowDeadline},
      {{"echo"}, OnEcho, kReads, {}, kNone},
      {{"publish"}, OnPublish, kReads, {}, kNone},
      {{"hset", "hmset", "hsetnx"}, OnHashSet, kWrites},
      {{"hincrby", "hincrbyfloat"}, OnHashIncrement, kWrites},
      {{"hget", "hmget", "hexists", "hstrlen"}, OnHashGet, kReads, kv::ValueType::kHash},
      {{"hgetall", "hkeys", "hvals", "hscan"}, OnHashList, kReads, kv::ValueType::kHash},
  };
}

const ModelCommand& ModelOf(const std::string& name) {
  static const std::map<std::string, ModelCommand> kCommands = [] {
    std::map<std::string, ModelCommand> commands;
    for (const auto& table : {StringAndHashModels(), BitModels(), ListModels(), SetModels(),
                              SortedSetModels(), StreamModels()}) {
      for (const ModelCommand& command : table) {
        for (const std::string& one : command.names) commands.emplace(one, command);
      }
    }
    return commands;
  }();
  const auto found = kCommands.find(name);
  FLOTILLA_CHECK_MSG(found != kCommands.end(), "the model lacks a command");
  return found->second;
}

bool IsRoundedByLua(const std::string& reply) {
  constexpr int64_t kLargestExact = int64_t{1} << 53;
  const int64_t number = RespInteger(reply).value_or(0);
  return number > kLargestExact || number < -kLargestExact;
}

}  // namespace

void RunRedisCommand(StepRun& run, const Words& words, std::string_view seen,
                     RedisDialect dialect) {
  const ModelCommand& model = ModelOf(words[0]);
  const Asked asked{run, words, seen, dialect};
  const bool has_wrong_type =
      model.type.has_value() && asked.FindsOtherThan(*model.type, asked.key());
  const std::string reply = has_wrong_type ? kRespWrongType : model.run(asked);
  if (seen.empty()) return;
  run.Expect(RespMatches(reply, seen) || (dialect.is_script && IsRoundedByLua(reply)));
}

bool CommandWrites(const Words& words) { return ModelOf(words[0]).effect != Effect::kReads; }

bool CommandOnlyRemoves(const Words& words) { return ModelOf(words[0]).effect == Effect::kRemoves; }

std::optional<size_t> DestinationOfCommand(const Words& words) {
  if (ModelOf(words[0]).effect != Effect::kStores) return std::nullopt;
  return words[0] == "copy" || words[0] == "sort" ? 1 : 0;
}

bool CommandReveals(const Words& words) {
  static const std::set<std::string> kBlind = {
      "append", "del",   "hdel",  "hmset",  "hset",   "mset",  "psetex", "setex",
      "unlink", "lpush", "rpush", "lpushx", "rpushx", "lset",  "ltrim",  "linsert",
      "lrem",   "sadd",  "srem",  "zrem",   "xadd",   "xtrim", "xdel",   "xsetid"};
  if (words[0] != "set") return !kBlind.contains(words[0]);
  const GivenOptions options(words, 3);
  return options.Has("get") || options.Has("nx") || options.Has("xx");
}

std::vector<std::string> KeysOfCommand(const Words& words) {
  using enum KeyWords;
  Words keys;
  const auto take = [&](size_t first, size_t end, size_t step = 1) {
    for (size_t i = first; i < end; i += step) keys.push_back(words[i]);
    return keys;
  };
  const auto take_counted = [&](size_t at) { return take(at + 1, at + 1 + std::stoul(words[at])); };
  const auto after = [&words](const char* option) {
    size_t at = 1;
    while (at < words.size() && absl::AsciiStrToLower(words[at - 1]) != option) ++at;
    return at;
  };
  switch (ModelOf(words[0]).keys) {
    case kFirst:
      return take(1, 2);
    case kNone:
      break;
    case kAll:
      return take(1, words.size());
    case kPairs:
      return take(1, words.size(), 2);
    case kFirstTwo:
      return take(1, 3);
    case kAllButFirst:
      return take(2, words.size());
    case kAllButLast:
      return take(1, words.size() - 1);
    case kCounted:
      return take_counted(1);
    case kCountedAfterTimeout:
      return take_counted(2);
    case kFirstAndCounted:
      take(1, 2);
      return take_counted(2);
    case kFirstAndStore:
      take(1, 2);
      return take(after("store"), words.size());
    case kStreams:
      return take(after("streams"), (after("streams") + words.size()) / 2);
  }
  return keys;
}

}  // namespace flotilla::simulation::store
