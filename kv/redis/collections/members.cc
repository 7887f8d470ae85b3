#include "kv/redis/collections/members.h"

#include <algorithm>
#include <bit>
#include <cctype>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/decimal.h"
#include "kv/redis/tree_pages.h"

namespace flotilla::kv::redis {

namespace {

constexpr size_t kMemberChecksumBytes = 4;
constexpr uint64_t kSignBit = uint64_t{1} << 63;

}  // namespace

std::string ChecksumPrefix(uint32_t checksum) {
  std::string bytes;
  PutFixed32(bytes, __builtin_bswap32(checksum));
  return bytes;
}

uint32_t ChecksumOfElement(std::string_view element) {
  return __builtin_bswap32(Decoder(element).Fixed32());
}

std::string SetElement(std::string_view member) {
  return ChecksumPrefix(Crc32c(member)).append(member);
}

uint64_t ScoreOrder(double score) {
  const auto bits = std::bit_cast<uint64_t>(score);
  return score < 0 ? ~bits : bits | kSignBit;
}

double ScoreOf(std::string_view element) {
  const uint64_t order = Decoder(element).Ordered64();
  return std::bit_cast<double>(order < kSignBit ? ~order : order - kSignBit);
}

std::string ScoredElement(double score, std::string_view member) {
  std::string element;
  PutOrdered64(element, ScoreOrder(score));
  element += member;
  return element;
}

std::string_view MemberOf(ValueType type, std::string_view element) {
  if (type == ValueType::kList) return element;
  const size_t prefix = type == ValueType::kSet ? kMemberChecksumBytes : kStoredScoreBytes;
  return element.substr(std::min(prefix, element.size()));
}

std::optional<double> ParseScore(const std::string& text) {
  if (text.empty() || std::isspace(static_cast<unsigned char>(text[0])) != 0 ||
      text.find('\0') != std::string::npos)
    return std::nullopt;
  errno = 0;
  const std::optional<double> score = ParseLenientScore(text.c_str());
  if (score.has_value() && errno == ERANGE && (std::isinf(*score) || *score == 0))
    return std::nullopt;
  return score;
}

std::optional<double> ParseLenientScore(const char* text) {
  char* end = nullptr;
  const double score = std::strtod(text, &end);
  if (*end != '\0' || std::isnan(score)) return std::nullopt;
  return score;
}

bool SetListing::Add(std::string_view member) {
  if (integers_.size() == size_ && size_ < kSmallSet) {
    if (const std::optional<int64_t> number = ParseDecimal(member)) integers_.push_back(*number);
  }
  ++size_;
  items_ += Bulk(member);
  return items_.size() <= kReplyBytesMax;
}

Reply SetListing::AppendTo(Reply head) {
  if (items_.size() > kReplyBytesMax) return kReplyTooLarge;
  if (integers_.size() < size_) return head + items_;
  std::ranges::sort(integers_);
  for (const int64_t number : integers_) head += Bulk(std::to_string(number));
  return head;
}

Reply ListWholeSet(const Tree& set, Reply head) {
  SetListing listing;
  set.Walk(0, Direction::kForward, [&](std::string_view element) {
    return listing.Add(MemberOf(ValueType::kSet, element));
  });
  return listing.AppendTo(std::move(head));
}

bool PairListing::AddName(std::string_view name) {
  size_ += shape_ == Shape::kFlat ? 2 : 1;
  if (shape_ == Shape::kNested) items_ += ArrayHead(2);
  items_ += Bulk(name);
  return shape_ != Shape::kNamesOnly;
}

bool PairListing::Add(std::string_view member, double score) {
  if (AddName(member)) items_ += Double(score, resp3_);
  return items_.size() <= kReplyBytesMax;
}

bool PairListing::Add(std::string_view field, std::string_view value) {
  if (AddName(field)) items_ += Bulk(value);
  return items_.size() <= kReplyBytesMax;
}

Reply PairListing::Finish() const {
  return items_.size() > kReplyBytesMax ? kReplyTooLarge : ArrayHead(size_) + items_;
}

}  // namespace flotilla::kv::redis
