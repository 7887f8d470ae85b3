// Sets.
#include <limits>
#include <utility>

#include "base/decimal.h"
#include "base/limit.h"
#include "kv/redis/collections/command_steps.h"
#include "kv/redis/collections/members.h"
#include "kv/redis/collections/pop_arguments.h"
#include "kv/redis/collections/random_members.h"
#include "kv/redis/collections/rebuild.h"
#include "kv/redis/collections/set_algebra.h"

namespace flotilla::kv::redis {

namespace {

// Both return whether the set has changed.
bool AddToSet(Collection& set, std::string_view member) {
  const std::string element = SetElement(member);
  if (set.RankOf(element).has_value()) return false;
  set.Insert(set.LowerBound(element), element);
  return true;
}

bool RemoveFromSet(Collection& set, std::string_view member) {
  const std::optional<uint64_t> rank = set.RankOf(SetElement(member));
  if (rank.has_value()) set.Erase(*rank);
  return rank.has_value();
}

template <bool (*kChange)(Collection&, std::string_view)>
Reply ChangeSet(const Request& request, Collection& set) {
  uint64_t changes = 0;
  for (size_t i = 2; i < request.words.size(); ++i)
    changes += kChange(set, request.words[i]) ? 1 : 0;
  if (changes > 0) set.Save();
  return Count(changes);
}

Reply SetContains(const Request& request, Collection& set) {
  Reply reply = request.name() == "smismember" ? ArrayHead(request.words.size() - 2) : "";
  for (size_t i = 2; i < request.words.size(); ++i)
    reply += Count(set.RankOf(SetElement(request.words[i])).has_value() ? 1 : 0);
  return reply;
}

Reply SetMembers(const Request& request, Collection& set) {
  return ListWholeSet(set, SetHead(set.size(), request.resp3));
}

Reply SetMove(const Request& request, Collection& source) {
  const Words& words = request.words;
  if (source.empty()) return Count(0);
  Collection destination(request.store, words[2], ValueType::kSet);
  if (destination.has_wrong_type()) return kWrongType;
  if (!RemoveFromSet(source, words[3])) return Count(0);
  if (words[1] != words[2]) {
    source.Save();
    if (AddToSet(destination, words[3])) destination.Save();
  }
  return Count(1);
}

Reply SetPop(const Request& request) {
  if (request.words.size() > 3) return kSyntaxError;
  const bool is_single = request.words.size() == 2;
  const int64_t count = is_single ? 1 : ParseDecimal(request.words[2]).value_or(-1);
  if (count < 0) return kNotPositive;
  Collection set(request.store, request.key(), ValueType::kSet);
  if (set.has_wrong_type()) return kWrongType;
  if (set.empty() || count == 0) return is_single ? Null(request.resp3) : SetHead(0, request.resp3);
  Reply reply = is_single ? "" : SetHead(std::min<uint64_t>(count, set.size()), request.resp3);
  if (std::cmp_greater_equal(count, set.size())) {
    reply = ListWholeSet(set, std::move(reply));
    if (!is_single && (IsError(reply) || reply.size() > kPoppedBytesMax)) return kPopTooLarge;
    set.Erase(0, set.size());
  } else {
    Words removal = {"srem", request.key()};
    for (int64_t i = 0; i < count; ++i) {
      const uint64_t rank = request.store.NextRandom() % set.size();
      reply += Bulk(removal.emplace_back(MemberOf(ValueType::kSet, set.At(rank))));
      if (!is_single && reply.size() > kPoppedBytesMax) return kPopTooLarge;
      set.Erase(rank);
    }
    if (request.effect != nullptr) *request.effect = std::move(removal);
  }
  set.Save();
  return reply;
}

// A page ends only between two checksums, because the cursor is one.
Reply SetScan(const Collection& set, const ScanOptions& options, const ScanFilter& filter) {
  FLOTILLA_LIMIT(size_t, kSetScannedWhole, kSmallSet, 1);
  FLOTILLA_LIMIT(size_t, kSetScanBytes, 256 << 10, 16 << 10);
  if (options.cursor > std::numeric_limits<uint32_t>::max()) return ScanReply(0, 0, "");
  const uint64_t count = set.size() <= kSetScannedWhole ? kSetScannedWhole : options.count;
  SetListing listing;
  uint64_t seen = 0;
  size_t bytes = 0;
  uint32_t last = 0;
  uint32_t next = 0;
  const uint64_t first = set.LowerBound(ChecksumPrefix(static_cast<uint32_t>(options.cursor)));
  set.Walk(first, Direction::kForward, [&](std::string_view element) {
    const uint32_t checksum = ChecksumOfElement(element);
    if ((seen >= count || bytes >= kSetScanBytes) && checksum != last) {
      next = checksum;
      return false;
    }
    ++seen;
    bytes += element.size();
    last = checksum;
    const std::string_view member = MemberOf(ValueType::kSet, element);
    return !filter.Matches(member) || listing.Add(member);
  });
  return listing.AppendTo(ScanReply(next, listing.size(), ""));
}

template <auto kRun>
constexpr auto kOnSet = OnCollection<ValueType::kSet, kRun>;

constexpr Command kSetCommands[] = {
    {"sadd", -3, kOnSet<ChangeSet<AddToSet>>, kGrows | kBlind},
    {"srem", -3, kOnSet<ChangeSet<RemoveFromSet>>, kWrites | kBlind},
    {"scard", 2, kOnSet<CountElements>},
    {"sismember", 3, kOnSet<SetContains>},
    {"smismember", -3, kOnSet<SetContains>, kWalks},
    {"smembers", 2, kOnSet<SetMembers>, kWalks},
    {"smove", 4, kOnSet<SetMove>, kWrites, Keys::kFirstTwo},
    {"spop", -2, SetPop, kWrites},
    {"srandmember", -2, DrawMembers, kWalks},
    {"hrandfield", -2, DrawMembers, kWalks},
    {"SEEDED", -4, DrawMembersWithSeed, kWalks},
    {"sscan", -3, OnScannedCollection<ValueType::kSet, SetScan>, kWalks},
    {"sunion", -2, CombineSets, kWalks, Keys::kAll},
    {"sinter", -2, CombineSets, kWalks, Keys::kAll},
    {"sdiff", -2, CombineSets, kWalks, Keys::kAll},
    {"sintercard", -3, CombineSets, kWalks, Keys::kCounted},
    {"sunionstore", -3, CombineSets, kGrows | kWalks, Keys::kStoreAll},
    {"sinterstore", -3, CombineSets, kGrows | kWalks, Keys::kStoreAll},
    {"sdiffstore", -3, CombineSets, kGrows | kWalks, Keys::kStoreAll},
};

}  // namespace

std::span<const Command> SetCommands() { return kSetCommands; }

void RebuildSet(Store& store, const Item& item, const std::string& key, EmitCommand emit) {
  RebuildInBatches(store, item, {"sadd", key}, emit, [](std::string_view element, Words& words) {
    words.emplace_back(MemberOf(ValueType::kSet, element));
  });
}

}  // namespace flotilla::kv::redis
