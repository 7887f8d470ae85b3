// Commands on keys of any type.
#include <map>
#include <string>
#include <utility>

#include "kv/redis/arguments.h"
#include "kv/redis/commands.h"
#include "kv/redis/lifetimes.h"
#include "kv/redis/size_errors.h"
#include "kv/redis/tree_pages.h"

namespace flotilla::kv::redis {

namespace {

Reply Exists(const Request& request) {
  uint64_t found = 0;
  for (size_t i = 1; i < request.words.size(); ++i) {
    if (request.store.Find(request.words[i]).has_value()) ++found;
  }
  return Count(found);
}

Reply Delete(const Request& request) {
  uint64_t deleted = 0;
  for (size_t i = 1; i < request.words.size(); ++i) {
    if (!request.store.Find(request.words[i]).has_value()) continue;
    request.store.Erase(request.words[i], 0);
    ++deleted;
  }
  return Count(deleted);
}

Reply Type(const Request& request) {
  const std::optional<Item> item = request.store.Find(request.key());
  if (!item.has_value()) return "+none\r\n";
  return "+" + std::string(RedisName(item->type())) + "\r\n";
}

// The head of a collection has its size, so SAMPLES is checked but not needed.
Reply MemoryUsage(const Request& request) {
  constexpr uint64_t kRowOverheadBytes = 32;
  const Words& words = request.words;
  if (!Is(words[1], "usage"))
    return Error("ERR unknown subcommand '" + words[1].substr(0, 128) + "'. Try MEMORY HELP.");
  if (words.size() < 3) return WrongArity("memory|usage");
  for (size_t i = 3; i < words.size(); i += 2) {
    if (!Is(words[i], "samples") || i + 1 == words.size()) return kSyntaxError;
    const std::optional<int64_t> samples = ParseDecimal(words[i + 1]);
    if (!samples.has_value()) return kNotAnInteger;
    if (*samples < 0) return kSyntaxError;
  }
  const std::optional<Item> item = request.store.Find(words[2]);
  if (!item.has_value()) return Null(request.resp3);
  return Count(kRowOverheadBytes + words[2].size() + item->value.size() +
               item->collection.value_or(CollectionHead()).bytes);
}

Reply Rename(const Request& request) {
  std::optional<Item> item = request.store.Find(request.key());
  if (!item.has_value()) return Error("ERR no such key");
  const std::string& target = request.words[2];
  const bool only_new = request.name() == "renamenx";
  if (only_new && request.store.Find(target).has_value()) return Count(0);
  if (target == request.key()) return kOk;
  request.store.Erase(request.key(), item->collection.value_or(CollectionHead()).id);
  item->created_version = 0;
  request.store.Write(target, *item);
  return only_new ? Count(1) : kOk;
}

CollectionHead CopyOfHash(const CollectionHead& source, Store& store) {
  std::multimap<uint64_t, std::pair<std::string, std::string>> in_order;
  store.WalkFields(source, 0, [&in_order](const Field& field) {
    in_order.emplace(field.order, std::pair(field.name, field.value));
    return true;
  });
  CollectionHead copy = store.NewCollection();
  for (const auto& [order, field] : in_order) store.WriteField(copy, field.first, field.second);
  return copy;
}

// The pages keep their numbers, so the root stays valid.
CollectionHead CopyOfTree(const Item& source, Store& store) {
  CollectionHead copy = *source.collection;
  copy.id = store.NewCollection().id;
  const auto find = [&](std::string_view name) {
    return store.FindField(*source.collection, name);
  };
  const auto put = [&](std::string_view name, std::string_view value) {
    store.PutTreeField(copy, name, value);
  };
  if (!ForEachTreeField(copy, source.value, find, put)) store.NoteDamage();
  return copy;
}

Reply CopyKey(const Request& request) {
  constexpr uint64_t kCopiedBytesMax = 32 << 20;
  const Words& words = request.words;
  for (size_t i = 3; i < words.size(); ++i) {
    if (Is(words[i], "replace")) continue;
    if (!Is(words[i], "db") || i + 1 == words.size()) return kSyntaxError;
    if (!ParseDecimal(words[i + 1]).has_value()) return kNotAnInteger;
    return Error("ERR Copying to another database is not allowed in cluster mode");
  }
  if (words[1] == words[2]) return Error("ERR source and destination objects are the same");
  std::optional<Item> item = request.store.Find(words[1]);
  const bool replaces = words.size() > 3;
  if (!item.has_value() || (!replaces && request.store.Find(words[2]).has_value())) return Count(0);
  if (item->collection.has_value()) {
    if (item->collection->bytes > kCopiedBytesMax) return kCopyTooLarge;
    item->collection = IsTreeType(item->type()) ? CopyOfTree(*item, request.store)
                                                : CopyOfHash(*item->collection, request.store);
  }
  item->created_version = 0;
  request.store.Write(words[2], *item);
  return Count(1);
}

struct ExpireConditions {
  bool nx = false;
  bool xx = false;
  bool gt = false;
  bool lt = false;

  // Returns the error, if there is one.
  std::optional<Reply> Parse(std::span<const std::string> words) {
    for (const std::string& word : words) {
      const auto takes = [&](std::string_view name, bool& flag) {
        flag |= Is(word, name);
        return Is(word, name);
      };
      if (takes("nx", nx) || takes("xx", xx) || takes("gt", gt) || takes("lt", lt)) continue;
      return Error("ERR Unsupported option " + word);
    }
    if (nx && (xx || gt || lt))
      return Error("ERR NX and XX, GT or LT options at the same time are not compatible");
    if (gt && lt) return Error("ERR GT and LT options at the same time are not compatible");
    return std::nullopt;
  }

  // Only an absolute time is compared by the wall clock.
  bool Allow(const std::optional<Lifetime>& old, const Lifetime& wanted, TimeUnit unit) const {
    if (!old.has_value()) return !xx && !gt;
    const auto order = unit.is_absolute ? wanted.end_unix_ms <=> old->end_unix_ms
                                        : wanted.left_ms <=> old->left_ms;
    return !nx && (!gt || std::is_gt(order)) && (!lt || std::is_lt(order));
  }
};

Reply Expire(const Request& request) {
  ExpireConditions conditions;
  if (auto error = conditions.Parse(std::span(request.words).subspan(3))) return *error;
  const std::optional<int64_t> time = ParseDecimal(request.words[2]);
  if (!time.has_value()) return kNotAnInteger;
  const TimeUnit unit{request.name().starts_with('p') ? 1 : 1000, request.name().ends_with("at")};
  const std::optional<Lifetime> lifetime = LifetimeOf(*time, unit, request.store);
  if (!lifetime.has_value()) return InvalidExpireTime(request);
  std::optional<Item> item = request.store.Find(request.key());
  if (!item.has_value() || !conditions.Allow(item->lifetime, *lifetime, unit)) return Count(0);
  WriteWithLifetime(request, *item, lifetime);
  return Count(1);
}

Reply Persist(const Request& request) {
  std::optional<Item> item = request.store.Find(request.key());
  if (!item.has_value() || !item->lifetime.has_value()) return Count(0);
  WriteWithLifetime(request, *item, std::nullopt);
  return Count(1);
}

Reply SetLifetime(const Request& request) {
  std::optional<Item> item = request.store.Find(request.key());
  const Lifetime lifetime{ParseDecimal(request.words[2]).value_or(0),
                          ParseDecimal(request.words[3]).value_or(0)};
  if (!item.has_value() || lifetime.left_ms <= 0 || lifetime.end_unix_ms <= 0) return kSyntaxError;
  WriteWithLifetime(request, *item, lifetime);
  return kOk;
}

Reply ShowLifetime(const Request& request) {
  const std::optional<Item> item = request.store.Find(request.key());
  if (!item.has_value()) return Integer(-2);
  if (!item->lifetime.has_value()) return Integer(-1);
  const uint64_t ms =
      request.name().ends_with("ttl") ? item->lifetime->left_ms : item->lifetime->end_unix_ms;
  return Count(request.name().starts_with('p') ? ms : (ms + 500) / 1000);
}

constexpr Command kKeyCommands[] = {
    {"del", -2, Delete, kWrites | kBlind | kDivides, Keys::kAll},
    {"unlink", -2, Delete, kWrites | kBlind | kDivides, Keys::kAll},
    {"exists", -2, Exists, kDivides, Keys::kAll},
    {"touch", -2, Exists, kDivides, Keys::kAll},
    {"type", 2, Type},
    {"memory", -2, MemoryUsage, kSinceVersion4, Keys::kSecond},
    {"rename", 3, Rename, kGrows, Keys::kAll},
    {"renamenx", 3, Rename, kGrows, Keys::kAll},
    {"copy", -3, CopyKey, kGrows | kSinceVersion4, Keys::kCopy},
    {"expire", -3, Expire, kSetsExpiry},
    {"pexpire", -3, Expire, kSetsExpiry},
    {"expireat", -3, Expire, kSetsExpiry},
    {"pexpireat", -3, Expire, kSetsExpiry},
    {"persist", 2, Persist, kGrows},
    {"ttl", 2, ShowLifetime},
    {"pttl", 2, ShowLifetime},
    {"expiretime", 2, ShowLifetime},
    {"pexpiretime", 2, ShowLifetime},
};
constexpr Command kLifetimeCommand = {"LIFETIME", 4, SetLifetime, kGrows};

}  // namespace

std::span<const Command> KeyCommands() { return kKeyCommands; }
const Command& LifetimeCommand() { return kLifetimeCommand; }

}  // namespace flotilla::kv::redis
