#include "kv/redis/collections/random_members.h"

#include <algorithm>
#include <cstdlib>
#include <limits>
#include <map>
#include <utility>

#include "base/decimal.h"
#include "base/limit.h"
#include "base/random.h"
#include "kv/redis/collections/command_steps.h"
#include "kv/redis/collections/members.h"

namespace flotilla::kv::redis {

namespace {

struct SampleOptions {
  uint64_t count = 1;
  bool may_repeat = false;
  bool with_values = false;
};

std::optional<Reply> ParseSample(const Words& words, std::string_view values_option,
                                 SampleOptions& sample) {
  constexpr int64_t kLargest = std::numeric_limits<int64_t>::max();
  if (words.size() == 2) return std::nullopt;
  const std::optional<int64_t> count = ParseDecimal(words[2]);
  if (!count.has_value()) return kNotAnInteger;
  if (*count < -kLargest) {
    return Error("ERR value is out of range, value must between " + std::to_string(-kLargest) +
                 " and " + std::to_string(kLargest));
  }
  sample = {static_cast<uint64_t>(std::abs(*count)), *count<0, words.size()> 3};
  if (!sample.with_values) return std::nullopt;
  if (words.size() > 4 || !Is(words[3], values_option)) return kSyntaxError;
  if (sample.count > kLargest / 2) return Error("ERR value is out of range");
  return std::nullopt;
}

// Has `add` list ranks below `size`: all in order if the sample covers them, or else random ones.
Reply ListSample(const Request& request, Random& random, const SampleOptions& sample, uint64_t size,
                 absl::FunctionRef<bool(uint64_t rank, PairListing& listing)> add) {
  const bool is_single = request.words.size() == 2;
  if (size == 0) return is_single ? Null(request.resp3) : ArrayHead(0);
  const uint64_t count = sample.may_repeat ? sample.count : std::min(sample.count, size);
  if (count > kReplyBytesMax / Bulk("").size()) return kReplyTooLarge;
  // A Fisher-Yates shuffle that records only the positions that it has changed.
  std::map<uint64_t, uint64_t> moved;
  const auto at = [&](uint64_t i) -> uint64_t& { return moved.try_emplace(i, i).first->second; };
  const auto draw = [&](uint64_t i) {
    if (sample.may_repeat) return random.Next() % size;
    if (count == size) return i;
    return std::exchange(at(i + random.Next() % (size - i)), at(i));
  };
  PairListing listing(sample.with_values, request.resp3);
  for (uint64_t i = 0; i < count; ++i) {
    if (!add(draw(i), listing)) break;
  }
  // With repeats, the reply can be far larger than what was read.
  request.store.Spend(listing.items().size());
  return is_single ? listing.items() : listing.Finish();
}

Reply RandomMembers(const Request& request, Random& random) {
  const bool is_sorted = request.name() == "zrandmember";
  if (!is_sorted && request.words.size() > 3) return kSyntaxError;
  SampleOptions sample;
  if (std::optional<Reply> error = ParseSample(request.words, "withscores", sample)) return *error;
  const Collection set(request.store, request.key(),
                       is_sorted ? ValueType::kSortedSet : ValueType::kSet);
  if (set.has_wrong_type()) return kWrongType;
  if (!is_sorted && request.words.size() == 3 && !sample.may_repeat && sample.count >= set.size())
    return ListWholeSet(set, ArrayHead(set.size()));
  return ListSample(request, random, sample, set.size(), [&](uint64_t rank, PairListing& listing) {
    // Redis lists a whole sorted set from its end.
    const std::string element = set.At(set.size() - 1 - rank);
    return is_sorted ? listing.AddElement(element)
                     : listing.Add(MemberOf(ValueType::kSet, element), "");
  });
}

// Fields have no ranks, so the sample is drawn from those that follow a random cursor.
Reply RandomFields(const Request& request, Random& random) {
  FLOTILLA_LIMIT(size_t, kCandidateFields, 128, 1);
  FLOTILLA_LIMIT(size_t, kCandidateBytes, 256 << 10, 1);
  struct Candidate {
    uint64_t order;
    std::string name;
    std::string value;
  };
  SampleOptions sample;
  if (std::optional<Reply> error = ParseSample(request.words, "withvalues", sample)) return *error;
  const Item item =
      request.store.Find(request.key()).value_or(Item{.collection = CollectionHead()});
  if (item.type() != ValueType::kHash) return kWrongType;
  const CollectionHead& hash = *item.collection;
  std::vector<Candidate> fields;
  size_t bytes = 0;
  WorkLimit work;
  const auto needs_more = [&] {
    if (fields.size() == hash.fields || work.is_exceeded()) return false;
    return fields.size() < sample.count ||
           (fields.size() < kCandidateFields && bytes < kCandidateBytes);
  };
  for (const uint32_t cursor : {static_cast<uint32_t>(random.Next()), 0U}) {
    if (!needs_more()) break;
    request.store.WalkFields(hash, cursor, [&](const Field& field) {
      fields.push_back({field.order, std::string(field.name), std::string(field.value)});
      bytes += field.name.size() + field.value.size();
      return work.Admit(field.name.size() + field.value.size()) && needs_more();
    });
  }
  if (work.is_exceeded()) return WorkLimit::kError;
  std::ranges::sort(fields, {}, &Candidate::order);
  // A part of the hash would give many more repeats than the whole.
  if (fields.size() < hash.fields) sample.may_repeat = false;
  const auto add = [&](uint64_t rank, PairListing& listing) {
    return listing.Add(fields[rank].name, fields[rank].value);
  };
  return ListSample(request, random, sample, fields.size(), add);
}

Reply Draw(const Request& request, uint64_t seed) {
  Random random(request.store.NextRandom() + seed);
  return (request.name() == "hrandfield" ? RandomFields : RandomMembers)(request, random);
}

}  // namespace

Reply DrawMembers(const Request& request) { return Draw(request, 0); }

void SeedDraws(Call& call, uint64_t seed) {
  for (Words& words : call.commands) {
    if (words.size() < 2) continue;
    const std::string_view name = words[0];
    if (name != "srandmember" && name != "zrandmember" && name != "hrandfield") continue;
    words.push_back(std::exchange(words[0], "SEEDED"));
    words.push_back(std::to_string(seed));
  }
}

Reply DrawMembersWithSeed(const Request& request) {
  Words words(request.words.begin(), request.words.end() - 2);
  words[0] = request.words[words.size()];
  return Draw({words, request.store, request.resp3},
              ParseNumber<uint64_t>(request.words.back()).value_or(0));
}

}  // namespace flotilla::kv::redis
