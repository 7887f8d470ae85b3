// A value as far as it matters to who judges a history: whether it is the same as another, how long
// it is, and which number it stands for. It takes the same little space however long the value, and
// two can be put together without a look at their bytes.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_TEXT_DIGEST_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_TEXT_DIGEST_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace flotilla::simulation {

class TextDigest {
 public:
  TextDigest() = default;
  explicit TextDigest(std::string_view bytes);
  // One behind the other.
  friend TextDigest operator+(const TextDigest& a, const TextDigest& b);

  size_t size() const { return size_; }
  // Exactly as a number of 64 bits is written, without a sign or zeros that it does not need.
  std::optional<int64_t> number() const;
  uint64_t hash() const { return hashes_[0]; }

  // Different values are taken for equal with a chance of one in 2^100 or so.
  friend bool operator==(const TextDigest& a, const TextDigest& b) {
    return a.size_ == b.size_ && a.hashes_ == b.hashes_;
  }

 private:
  // The bytes as digits of a number to two bases, modulo a prime; and the bases to the power of the
  // size.
  std::array<uint64_t, 2> hashes_{0, 0};
  std::array<uint64_t, 2> shifts_{1, 1};
  size_t size_ = 0;
  // All of it while it may be a number.
  std::string start_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_TEXT_DIGEST_H_
