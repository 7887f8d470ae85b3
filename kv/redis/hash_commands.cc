// Hashes. Each field is a row of its own.
#include <algorithm>
#include <cmath>
#include <utility>

#include "base/decimal.h"
#include "base/limit.h"
#include "kv/redis/arguments.h"
#include "kv/redis/commands.h"
#include "kv/redis/scan_filter.h"
#include "kv/redis/size_errors.h"

namespace flotilla::kv::redis {

namespace {

// The hash at a request's key. An absent key is an empty hash.
class Hash {
 public:
  explicit Hash(const Request& request)
      : request_(request),
        store_(request.store),
        item_(store_.Find(request.key()).value_or(Item{.collection = CollectionHead()})),
        head_(item_.collection.value_or(CollectionHead())) {}

  bool has_wrong_type() const { return item_.type() != ValueType::kHash; }
  const CollectionHead& head() const { return head_; }
  uint64_t size() const { return head_.fields; }

  std::optional<std::string> Find(std::string_view name) const {
    return size() == 0 ? std::nullopt : store_.FindField(head_, name);
  }
  void Walk(uint64_t cursor, absl::FunctionRef<bool(const Field&)> visit) const {
    if (size() > 0) store_.WalkFields(head_, cursor, visit);
  }
  void Write(std::string_view name, std::string_view value) {
    if (head_.id == 0) head_ = store_.NewCollection();
    store_.WriteField(head_, name, value);
  }
  void Erase(std::string_view name) { store_.EraseField(head_, name); }
  void Save() {
    if (size() == 0) return store_.Erase(request_.key(), head_.id);
    item_.collection = head_;
    store_.Write(request_.key(), item_);
  }

 private:
  const Request& request_;
  Store& store_;
  Item item_;
  CollectionHead head_;
};

// Redis lists a small hash in the order in which its fields were added, and programs rely on that.
class Listing {
 public:
  void Add(const Field& field, Reply reply) { items_.emplace_back(field.order, std::move(reply)); }
  size_t size() const { return items_.size(); }
  Reply Join() {
    std::ranges::sort(items_);
    Reply joined;
    for (const auto& [order, reply] : items_) joined += reply;
    return joined;
  }

 private:
  std::vector<std::pair<uint64_t, Reply>> items_;
};

template <Reply (*kRun)(const Request&, Hash&)>
Reply OnHash(const Request& request) {
  Hash hash(request);
  return hash.has_wrong_type() ? kWrongType : kRun(request, hash);
}

Reply HashSet(const Request& request) {
  const Words& words = request.words;
  if (words.size() % 2 == 1) return WrongArity(request.name());
  Hash hash(request);
  if (hash.has_wrong_type()) return kWrongType;
  if (request.name() == "hsetnx" && hash.Find(words[2]).has_value()) return Count(0);
  const uint64_t before = hash.size();
  for (size_t i = 2; i < words.size(); i += 2) hash.Write(words[i], words[i + 1]);
  hash.Save();
  return request.name() == "hmset" ? kOk : Count(hash.size() - before);
}

Reply HashGet(const Request& request, Hash& hash) {
  Reply reply = request.name() == "hmget" ? ArrayHead(request.words.size() - 2) : "";
  for (size_t i = 2; i < request.words.size(); ++i) {
    const std::optional<std::string> value = hash.Find(request.words[i]);
    reply += value.has_value() ? Bulk(*value) : Null(request.resp3);
    if (reply.size() > kReplyBytesMax) return kReplyTooLarge;
  }
  return reply;
}

Reply HashDelete(const Request& request, Hash& hash) {
  const uint64_t before = hash.size();
  for (size_t i = 2; i < request.words.size() && hash.size() > 0; ++i) hash.Erase(request.words[i]);
  if (hash.size() < before) hash.Save();
  return Count(before - hash.size());
}

Reply HashExists(const Request& request, Hash& hash) {
  return Count(hash.Find(request.words[2]).has_value() ? 1 : 0);
}
Reply Size(const Request& /*request*/, Hash& hash) { return Count(hash.size()); }
Reply HashLength(const Request& request, Hash& hash) {
  return Count(hash.Find(request.words[2]).value_or("").size());
}

Reply List(const Request& request, Hash& hash) {
  if (hash.head().bytes > kReplyBytesMax) return kHashTooLarge;
  const bool names = request.name() != "hvals";
  const bool values = request.name() != "hkeys";
  Listing listing;
  hash.Walk(0, [&](const Field& field) {
    listing.Add(field, (names ? Bulk(field.name) : "") + (values ? Bulk(field.value) : ""));
    return true;
  });
  return (names && values ? MapHead(listing.size(), request.resp3) : ArrayHead(listing.size())) +
         listing.Join();
}

Reply Scan(const Request& request) {
  constexpr uint64_t kSmallHash = 128;  // Redis returns such a one whole
  FLOTILLA_LIMIT(size_t, kPageBytes, 256 << 10, 16 << 10);
  ScanOptions options;
  const std::optional<Reply> error = ParseScanOptions(std::span(request.words).subspan(2), options);
  if (error == kInvalidCursor) return kInvalidCursor;
  const Hash hash(request);
  if (hash.has_wrong_type()) return kWrongType;
  if (hash.size() > 0 && options.type.has_value()) return kSyntaxError;
  if (hash.size() > 0 && error.has_value()) return *error;
  if (hash.size() <= kSmallHash) options.count = kSmallHash;
  Listing listing;
  uint64_t seen = 0;
  size_t bytes = 0;
  uint64_t last = 0;
  uint64_t next = 0;
  const ScanFilter filter(options.pattern, request.store);
  hash.Walk(options.cursor, [&](const Field& field) {
    if ((seen >= options.count || bytes >= kPageBytes) && field.cursor != last) {
      next = field.cursor;
      return false;
    }
    ++seen;
    bytes += field.name.size() + field.value.size();
    last = field.cursor;
    if (filter.Matches(field.name)) listing.Add(field, Bulk(field.name) + Bulk(field.value));
    return true;
  });
  return ScanReply(next, 2 * listing.size(), listing.Join());
}

Reply HashIncrement(const Request& request) {
  const std::optional<int64_t> amount = ParseDecimal(request.words[3]);
  if (!amount.has_value()) return kNotAnInteger;
  Hash hash(request);
  if (hash.has_wrong_type()) return kWrongType;
  const std::optional<int64_t> number = ParseDecimal(hash.Find(request.words[2]).value_or("0"));
  if (!number.has_value()) return Error("ERR hash value is not an integer");
  const std::optional<int64_t> sum = AddExactly(*number, *amount);
  if (!sum.has_value()) return Error("ERR increment or decrement would overflow");
  hash.Write(request.words[2], std::to_string(*sum));
  hash.Save();
  return Integer(*sum);
}

Reply HashIncrementFloat(const Request& request) {
  const std::optional<long double> amount = ParseFloat(request.words[3]);
  if (!amount.has_value()) return Error("ERR value is not a valid float");
  if (!std::isfinite(*amount)) return Error("ERR value is NaN or Infinity");
  Hash hash(request);
  if (hash.has_wrong_type()) return kWrongType;
  const std::optional<long double> number = ParseFloat(hash.Find(request.words[2]).value_or("0"));
  if (!number.has_value()) return Error("ERR hash value is not a float");
  if (!std::isfinite(*number + *amount))
    return Error("ERR increment would produce NaN or Infinity");
  const std::string sum = FormatFloat(*number + *amount);
  hash.Write(request.words[2], sum);
  hash.Save();
  return Bulk(sum);
}

constexpr Command kHashCommands[] = {
    {"hset", -4, HashSet, kGrows | kBlind},
    {"hmset", -4, HashSet, kGrows | kBlind},
    {"hsetnx", 4, HashSet, kGrows},
    {"hget", 3, OnHash<HashGet>},
    {"hmget", -3, OnHash<HashGet>},
    {"hdel", -3, OnHash<HashDelete>, kWrites | kBlind},
    {"hexists", 3, OnHash<HashExists>},
    {"hlen", 2, OnHash<Size>},
    {"hstrlen", 3, OnHash<HashLength>},
    {"hgetall", 2, OnHash<List>, kWalks},
    {"hkeys", 2, OnHash<List>, kWalks},
    {"hvals", 2, OnHash<List>, kWalks},
    {"hscan", -3, Scan, kWalks},
    {"hincrby", 4, HashIncrement, kGrows},
    {"hincrbyfloat", 4, HashIncrementFloat, kGrows},
};

}  // namespace

std::span<const Command> HashCommands() { return kHashCommands; }

}  // namespace flotilla::kv::redis
