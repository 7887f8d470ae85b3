// The members of sets and sorted sets: how they are stored, parsed and put into replies.
//
// An element of the tree is a big-endian number and then the member, so that the elements are in
// byte order. In a set the number is the member's CRC-32C, which is also the cursor of SSCAN. In a
// sorted set it is the ScoreOrder.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_MEMBERS_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_MEMBERS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/commands/value_type.h"
#include "kv/redis/collections/tree.h"
#include "kv/redis/reply.h"

namespace flotilla::kv::redis {

// Redis keeps a set of up to this many integers in order, and scans it in one call.
inline constexpr size_t kSmallSet = 512;

std::string ChecksumPrefix(uint32_t checksum);
uint32_t ChecksumOfElement(std::string_view element);
std::string SetElement(std::string_view member);

// Ascends with the score, and is the same for -0 and 0.
uint64_t ScoreOrder(double score);
double ScoreOf(std::string_view element);
std::string ScoredElement(double score, std::string_view member);

// Also takes an element of a list, which it returns whole.
std::string_view MemberOf(ValueType type, std::string_view element);

std::optional<double> ParseScore(const std::string& text);
// As in the bounds of a range: it may be empty, begin with spaces, or overflow to infinity.
std::optional<double> ParseLenientScore(const char* text);

// The items of a reply that lists members of a set.
class SetListing {
 public:
  // Returns whether the reply is still within its limit.
  bool Add(std::string_view member);
  size_t size() const { return size_; }
  Reply AppendTo(Reply head);

 private:
  size_t size_ = 0;
  Reply items_;
  std::vector<int64_t> integers_;
};

Reply ListWholeSet(const Tree& set, Reply head);

// A reply that lists members, alone or with their scores, or fields and their values.
class PairListing {
 public:
  enum class Shape : uint8_t { kNamesOnly, kFlat, kNested };

  PairListing(Shape shape, bool resp3) : shape_(shape), resp3_(resp3) {}
  // Most commands nest the pairs only in RESP3.
  PairListing(bool with_values, bool resp3) : PairListing(Shape::kNamesOnly, resp3) {
    if (with_values) shape_ = resp3 ? Shape::kNested : Shape::kFlat;
  }

  // These return whether the reply is still within its limit.
  bool Add(std::string_view member, double score);
  bool Add(std::string_view field, std::string_view value);
  bool AddElement(std::string_view element) {
    return Add(MemberOf(ValueType::kSortedSet, element), ScoreOf(element));
  }

  const Reply& items() const { return items_; }
  Reply Finish() const;

 private:
  // Returns whether a value has to follow.
  bool AddName(std::string_view name);

  Shape shape_;
  bool resp3_;
  size_t size_ = 0;
  Reply items_;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_MEMBERS_H_
