// Redis's patterns, which have *, ?, [a-z], [^a] and the backslash. Replicas match them when they
// apply a command, so the results are part of the log's meaning.
#ifndef FLOTILLA_KV_REDIS_GLOB_H_
#define FLOTILLA_KV_REDIS_GLOB_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace flotilla::kv::redis {

// The part before the first character that has a special meaning.
inline std::string_view LiteralPrefixOf(std::string_view pattern) {
  return pattern.substr(0, pattern.find_first_of("*?[\\"));
}

// Reads a text once and never goes back, so no pattern takes quadratic time. Construct it once for
// many texts.
//
// Behind its literal prefix, a pattern is a row of places that each take one byte, with stars
// between them. Bit n of the state says that the text so far can fill n places (Shift-And).
class Glob {
 public:
  explicit Glob(std::string_view pattern);

  bool Matches(std::string_view text) const;
  // The most work that a byte of text causes: one step for each 64 places.
  size_t steps_per_byte() const { return stars_.size(); }

 private:
  void StoreRows(const std::vector<uint64_t>& table);

  std::string prefix_;
  size_t places_ = 0;
  std::vector<uint64_t> stars_;  // bit n: a star follows n places
  // For each byte, a row with the places that take it. Most bytes share their rows.
  std::array<uint8_t, 256> row_of_{};
  std::vector<uint64_t> rows_;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_GLOB_H_
