#include "tests/simulation/history/text_digest.h"

#include <charconv>

namespace flotilla::simulation {

namespace {

constexpr uint64_t kPrime = (uint64_t{1} << 61) - 1;
constexpr std::array<uint64_t, 2> kBases = {0x0f1b3c5d7e9a2468, 0x12f7a6b5c4d3e291};
// Of the longest number, with its sign.
constexpr size_t kNumberBytesMax = 20;

uint64_t Times(uint64_t a, uint64_t b) {
  __extension__ using Wide = unsigned __int128;
  return static_cast<uint64_t>(static_cast<Wide>(a) * b % kPrime);
}

}  // namespace

TextDigest::TextDigest(std::string_view bytes) : size_(bytes.size()) {
  for (size_t i = 0; i < kBases.size(); ++i) {
    for (const char byte : bytes) {
      // No byte counts as nothing, or leading ones would not show.
      hashes_[i] = (Times(hashes_[i], kBases[i]) + static_cast<uint8_t>(byte) + 1) % kPrime;
      shifts_[i] = Times(shifts_[i], kBases[i]);
    }
  }
  if (size_ <= kNumberBytesMax) start_ = bytes;
}

TextDigest operator+(const TextDigest& a, const TextDigest& b) {
  TextDigest both;
  for (size_t i = 0; i < kBases.size(); ++i) {
    both.hashes_[i] = (Times(a.hashes_[i], b.shifts_[i]) + b.hashes_[i]) % kPrime;
    both.shifts_[i] = Times(a.shifts_[i], b.shifts_[i]);
  }
  both.size_ = a.size_ + b.size_;
  if (both.size_ <= kNumberBytesMax) both.start_ = a.start_ + b.start_;
  return both;
}

std::optional<int64_t> TextDigest::number() const {
  int64_t number = 0;
  if (size_ > kNumberBytesMax) return std::nullopt;
  const char* const end = start_.data() + start_.size();
  const auto [stopped, error] = std::from_chars(start_.data(), end, number);
  if (error != std::errc() || std::to_string(number) != start_) return std::nullopt;
  return number;
}

}  // namespace flotilla::simulation
