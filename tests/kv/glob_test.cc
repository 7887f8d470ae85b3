#include "kv/redis/glob.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/random.h"
#include "gtest/gtest.h"

namespace flotilla::kv::redis {
namespace {

// The matcher of release 0.4.0, whose replicas must get the same results from a log.
class ReleasedGlob {
 public:
  explicit ReleasedGlob(std::string_view pattern) : pattern_(pattern) {}

  bool Matches(std::string_view text) {
    at_ = 0;
    size_t behind_star = 0;
    size_t star_covers = 0;
    for (size_t i = 0; i < text.size();) {
      if (at_ < pattern_.size() && pattern_[at_] == '*') {
        behind_star = ++at_;
        star_covers = i;
      } else if (at_ < pattern_.size() && MatchesByte(text[i])) {
        ++i;
      } else if (behind_star > 0) {
        at_ = behind_star;
        i = ++star_covers;
      } else {
        return false;
      }
    }
    return pattern_.find_first_not_of('*', at_) == std::string_view::npos;
  }

 private:
  bool MatchesByte(char c) {
    const char wanted = pattern_[at_++];
    if (wanted == '[') return MatchesClass(c);
    if (wanted == '\\' && at_ < pattern_.size()) return pattern_[at_++] == c;
    return wanted == '?' || wanted == c;
  }

  bool MatchesClass(char c) {
    const bool negated = pattern_.substr(at_).starts_with('^');
    bool found = false;
    for (at_ += negated ? 1 : 0; at_ < pattern_.size() && pattern_[at_] != ']'; ++at_) {
      if (pattern_[at_] == '\\' && at_ + 1 < pattern_.size()) {
        found |= pattern_[++at_] == c;
      } else if (at_ + 2 < pattern_.size() && pattern_[at_ + 1] == '-') {
        found |= std::min(pattern_[at_], pattern_[at_ + 2]) <= c &&
                 c <= std::max(pattern_[at_], pattern_[at_ + 2]);
        at_ += 2;
      } else {
        found |= pattern_[at_] == c;
      }
    }
    at_ = std::min(at_ + 1, pattern_.size());
    return found != negated;
  }

  const std::string_view pattern_;
  size_t at_ = 0;
};

std::string DrawGlobText(Random& random, std::string_view alphabet, uint64_t size) {
  std::string text;
  while (text.size() < size) text += alphabet[random.Below(alphabet.size())];
  return text;
}

TEST(Glob, ShortPatternsMatchAsInTheLastRelease) {
  using std::string_view_literals::operator""sv;
  constexpr std::string_view kAlphabet = "aab**?[[]]^-\\\x80\xff\0"sv;
  Random random(1);
  int matches = 0;
  for (int i = 0; i < 50'000; ++i) {
    const std::string pattern = DrawGlobText(random, kAlphabet, random.Below(9));
    const Glob glob(pattern);
    for (int j = 0; j < 20; ++j) {
      const std::string text = DrawGlobText(random, kAlphabet, random.Below(5));
      ASSERT_EQ(glob.Matches(text), ReleasedGlob(pattern).Matches(text)) << pattern << " " << text;
      matches += glob.Matches(text) ? 1 : 0;
    }
  }
  EXPECT_GT(matches, 10'000);
}

TEST(Glob, LongPatternsMatchAsInTheLastRelease) {
  Random random(2);
  int matches = 0;
  for (int i = 0; i < 3'000; ++i) {
    std::string text = DrawGlobText(random, "aaab", random.Between(50, 300));
    std::string pattern;
    for (const char c : text) pattern += random.Chance(1, 10) ? "*?"[random.Below(2)] : c;
    if (random.Chance(1, 2)) text.insert(random.Below(text.size()), "b");
    ASSERT_EQ(Glob(pattern).Matches(text), ReleasedGlob(pattern).Matches(text)) << pattern;
    matches += Glob(pattern).Matches(text) ? 1 : 0;
  }
  EXPECT_GT(matches, 1'500);
  EXPECT_LT(matches, 2'900);
}

TEST(Glob, APatternThatSeparatesAllBytesFitsIntoItsRows) {
  std::string pattern;
  std::string text;
  for (int byte = 0; byte < 256; ++byte) {
    text += static_cast<char>(byte);
    pattern += {'\\', text.back()};
  }
  EXPECT_TRUE(Glob(pattern).Matches(text));
  std::swap(text[254], text[255]);
  EXPECT_FALSE(Glob(pattern).Matches(text));
}

}  // namespace
}  // namespace flotilla::kv::redis
