// Strings and counters.
#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "kv/redis/arguments.h"
#include "kv/redis/commands.h"
#include "kv/redis/lifetimes.h"

namespace flotilla::kv::redis {

namespace {

Reply ValueOf(const std::optional<Item>& item, const Request& request) {
  if (!item.has_value()) return Null(request.resp3);
  return item->collection.has_value() ? kWrongType : Bulk(item->value);
}

// The options of SET and GETEX. One may be repeated, and excludes the others of its group.
struct Options {
  std::string_view condition;  // nx or xx
  std::string_view expiry;     // ex, px, exat, pxat, keepttl or persist
  std::optional<std::string_view> time;
  bool get = false;
};

std::optional<Options> ParseOptions(const Words& words, size_t first) {
  Options options;
  const bool is_set = words[0] == "set";
  for (size_t i = first; i < words.size(); ++i) {
    const auto takes = [&](std::string_view& group, std::initializer_list<std::string_view> names) {
      for (const std::string_view name : names) {
        if (!Is(words[i], name) || (!group.empty() && group != name)) continue;
        group = name;
        return true;
      }
      return false;
    };
    if (is_set && Is(words[i], "get")) {
      options.get = true;
    } else if (i + 1 < words.size() && takes(options.expiry, {"ex", "px", "exat", "pxat"})) {
      options.time = words[++i];
    } else if (!takes(options.expiry, {is_set ? "keepttl" : "persist"}) &&
               !(is_set && takes(options.condition, {"nx", "xx"}))) {
      return std::nullopt;
    }
  }
  return options;
}

// Returns the error, if there is one.
std::optional<Reply> ReadLifetime(const Request& request, const Options& options,
                                  std::optional<Lifetime>& lifetime) {
  if (!options.time.has_value()) return std::nullopt;
  const std::optional<int64_t> time = ParseDecimal(*options.time);
  if (!time.has_value()) return kNotAnInteger;
  const TimeUnit unit{options.expiry.starts_with('p') ? 1 : 1000, options.expiry.ends_with("at")};
  lifetime = LifetimeOf(*time, unit, request.store);
  if (*time <= 0 || !lifetime.has_value()) return InvalidExpireTime(request);
  return std::nullopt;
}

Reply SetWith(const Request& request, const std::string& value, const Options& options) {
  std::optional<Lifetime> lifetime;
  if (auto error = ReadLifetime(request, options, lifetime)) return *error;
  const bool keeps = options.expiry == "keepttl";
  std::optional<Item> old;
  if (options.get || keeps || !options.condition.empty()) old = request.store.Find(request.key());
  Reply reply = options.get ? ValueOf(old, request) : kOk;
  if (IsError(reply)) return reply;
  if (options.condition == (old.has_value() ? "nx" : "xx"))
    return options.get ? reply : Null(request.resp3);
  Item item{.value = value};
  if (keeps && old.has_value()) {
    item.lifetime = old->lifetime;
    if (old->lease != 0 && request.store.KeepsLeaseWithTtl()) {
      item.lease = old->lease;
      item.created_version = old->created_version;
    }
    request.store.Write(request.key(), item);
  } else {
    WriteWithLifetime(request, item, lifetime);
  }
  return reply;
}

Reply Set(const Request& request) {
  const std::optional<Options> options = ParseOptions(request.words, 3);
  return options.has_value() ? SetWith(request, request.words[2], *options) : kSyntaxError;
}

Reply SetNx(const Request& request) {
  return Count(SetWith(request, request.words[2], {.condition = "nx"}) == kOk ? 1 : 0);
}

Reply SetEx(const Request& request) {
  return SetWith(request, request.words[3],
                 {.expiry = request.name() == "setex" ? "ex" : "px", .time = request.words[2]});
}

Reply GetSet(const Request& request) { return SetWith(request, request.words[2], {.get = true}); }

Reply Get(const Request& request) { return ValueOf(request.store.Find(request.key()), request); }

Reply GetDel(const Request& request) {
  const std::optional<Item> item = request.store.Find(request.key());
  if (item.has_value() && !item->collection.has_value()) request.store.Erase(request.key(), 0);
  return ValueOf(item, request);
}

Reply GetEx(const Request& request) {
  const std::optional<Options> options = ParseOptions(request.words, 2);
  if (!options.has_value()) return kSyntaxError;
  std::optional<Item> item = request.store.Find(request.key());
  if (!item.has_value() || item->collection.has_value()) return ValueOf(item, request);
  std::optional<Lifetime> lifetime;
  if (auto error = ReadLifetime(request, *options, lifetime)) return *error;
  if (lifetime.has_value() || (options->expiry == "persist" && item->lifetime.has_value()))
    WriteWithLifetime(request, *item, lifetime);
  return Bulk(item->value);
}

Reply MultiGet(const Request& request) {
  Reply reply = ArrayHead(request.words.size() - 1);
  for (size_t i = 1; i < request.words.size(); ++i) {
    const std::optional<Item> item = request.store.Find(request.words[i]);
    reply +=
        item.has_value() && !item->collection.has_value() ? Bulk(item->value) : Null(request.resp3);
    if (reply.size() > kReplyBytesMax) return kReplyTooLarge;
  }
  return reply;
}

Reply MultiSet(const Request& request) {
  const Words& words = request.words;
  if (words.size() % 2 == 0) return WrongArity(request.name());
  const bool only_new = request.name() == "msetnx";
  for (size_t i = 1; only_new && i < words.size(); i += 2) {
    if (request.store.Find(words[i]).has_value()) return Count(0);
  }
  for (size_t i = 1; i < words.size(); i += 2)
    request.store.Write(words[i], {.value = words[i + 1]});
  return only_new ? Count(1) : kOk;
}

Reply Append(const Request& request) {
  Item item = request.store.Find(request.key()).value_or(Item());
  if (item.collection.has_value()) return kWrongType;
  item.value += request.words[2];
  if (item.value.size() > request.store.max_value_bytes()) return kTooLong;
  request.store.Write(request.key(), item);
  return Count(item.value.size());
}

Reply Length(const Request& request) {
  const Item item = request.store.Find(request.key()).value_or(Item());
  return item.collection.has_value() ? kWrongType : Count(item.value.size());
}

Reply GetRange(const Request& request) {
  const std::optional<int64_t> first = ParseDecimal(request.words[2]);
  const std::optional<int64_t> last = ParseDecimal(request.words[3]);
  if (!first.has_value() || !last.has_value()) return kNotAnInteger;
  const Item item = request.store.Find(request.key()).value_or(Item());
  if (item.collection.has_value()) return kWrongType;
  const int64_t size = std::ssize(item.value);
  const auto from_start = [size](int64_t at) {
    return at < 0 ? std::max<int64_t>(size + at, 0) : at;
  };
  const int64_t begin = from_start(*first);
  const int64_t end = std::min(from_start(*last), size - 1) + 1;
  if (begin >= end || (*first < 0 && *last < *first)) return Bulk("");
  return Bulk(std::string_view(item.value).substr(begin, end - begin));
}

Reply SetRange(const Request& request) {
  const std::optional<int64_t> offset = ParseDecimal(request.words[2]);
  if (!offset.has_value()) return kNotAnInteger;
  if (*offset < 0) return Error("ERR offset is out of range");
  Item item = request.store.Find(request.key()).value_or(Item());
  if (item.collection.has_value()) return kWrongType;
  const std::string& patch = request.words[3];
  if (patch.empty()) return Count(item.value.size());
  const size_t end = static_cast<size_t>(*offset) + patch.size();
  if (end > request.store.max_value_bytes()) return kTooLong;
  item.value.resize(std::max(item.value.size(), end));
  std::ranges::copy(patch, item.value.begin() + *offset);
  request.store.Write(request.key(), item);
  return Count(item.value.size());
}

Reply Increment(const Request& request) {
  const std::optional<int64_t> amount =
      request.words.size() == 2 ? 1 : ParseDecimal(request.words[2]);
  if (!amount.has_value()) return kNotAnInteger;
  const bool down = request.name().starts_with("decr");
  if (down && amount == std::numeric_limits<int64_t>::min())
    return Error("ERR decrement would overflow");
  Item item = request.store.Find(request.key()).value_or(Item{.value = "0"});
  if (item.collection.has_value()) return kWrongType;
  const std::optional<int64_t> number = ParseDecimal(item.value);
  if (!number.has_value()) return kNotAnInteger;
  const std::optional<int64_t> sum = AddExactly(*number, down ? -*amount : *amount);
  if (!sum.has_value()) return Error("ERR increment or decrement would overflow");
  item.value = std::to_string(*sum);
  request.store.Write(request.key(), item);
  return Integer(*sum);
}

Reply IncrementFloat(const Request& request) {
  Item item = request.store.Find(request.key()).value_or(Item{.value = "0"});
  if (item.collection.has_value()) return kWrongType;
  const std::optional<long double> number = ParseFloat(item.value);
  const std::optional<long double> amount = ParseFloat(request.words[2]);
  if (!number.has_value() || !amount.has_value()) return Error("ERR value is not a valid float");
  if (!std::isfinite(*number + *amount))
    return Error("ERR increment would produce NaN or Infinity");
  item.value = FormatFloat(*number + *amount);
  request.store.Write(request.key(), item);
  return Bulk(item.value);
}

constexpr Command kStringCommands[] = {
    {"get", 2, Get},
    {"set", -3, Set, kGrows | kBlind},
    {"setnx", 3, SetNx, kGrows},
    {"setex", 4, SetEx, kGrows | kBlind},
    {"psetex", 4, SetEx, kGrows | kBlind},
    {"getset", 3, GetSet, kGrows},
    {"getdel", 2, GetDel, kWrites},
    {"getex", -2, GetEx, kSetsExpiry},
    {"mget", -2, MultiGet, kDivides, Keys::kAll},
    {"mset", -3, MultiSet, kGrows | kBlind | kDivides, Keys::kPairs},
    {"msetnx", -3, MultiSet, kGrows, Keys::kPairs},
    {"append", 3, Append, kGrows | kBlind},
    {"strlen", 2, Length},
    {"getrange", 4, GetRange},
    {"substr", 4, GetRange},
    {"setrange", 4, SetRange, kGrows},
    {"incr", 2, Increment, kGrows},
    {"decr", 2, Increment, kGrows},
    {"incrby", 3, Increment, kGrows},
    {"decrby", 3, Increment, kGrows},
    {"incrbyfloat", 3, IncrementFloat, kGrows},
};

}  // namespace

std::span<const Command> StringCommands() { return kStringCommands; }

}  // namespace flotilla::kv::redis
