// Matches the patterns of Lua 5.1. Lua's own matcher can take exponential time and overflow the
// stack, and nothing can interrupt it. This one charges the script for each step.
#ifndef FLOTILLA_SERVER_CORE_LUA_PATTERN_H_
#define FLOTILLA_SERVER_CORE_LUA_PATTERN_H_

#include <array>
#include <cstddef>
#include <lua.hpp>
#include <string_view>

namespace flotilla::server::lua {

// It lives within one call from Lua, and raises a Lua error for a malformed pattern.
class PatternMatcher {
 public:
  // Without `may_anchor`, a leading ^ is an ordinary character, as in string.gmatch.
  PatternMatcher(lua_State* vm, std::string_view text, std::string_view pattern, bool may_anchor);

  // Finds the first match that begins at or after `from`.
  bool Find(size_t from);
  bool is_anchored() const { return is_anchored_; }

  // These describe the last match. If the pattern has no captures, capture 0 is the whole match.
  size_t begin() const { return begin_; }
  size_t end() const { return end_; }
  size_t next_start() const { return end_ > begin_ ? end_ : end_ + 1; }
  std::string_view matched() const { return text_.substr(begin_, end_ - begin_); }
  bool has_captures() const { return capture_count_ > 0; }
  void PushCapture(int index) const;
  int PushCaptures() const;

 private:
  static constexpr size_t kNone = std::string_view::npos;

  struct Capture {
    size_t begin;
    size_t end;  // kNone while it is open
    bool is_position;
  };

  // These match all of `rest`, a suffix of the pattern, at an offset of the text.
  bool Match(size_t at, std::string_view rest);
  bool MatchOpening(size_t at, std::string_view rest);
  bool MatchClosing(size_t at, std::string_view rest);
  bool MatchRepeated(size_t at, std::string_view item, std::string_view rest);

  // These consume one item of `rest`, and return the offset after its match, or kNone.
  size_t SkipBalanced(size_t at, std::string_view& rest);
  size_t SkipFrontier(size_t at, std::string_view& rest);
  size_t SkipBackReference(size_t at, std::string_view& rest);

  // Consumes an item that matches one character.
  std::string_view TakeItem(std::string_view& rest);
  bool Accepts(std::string_view item, size_t at);
  void CountSteps(size_t steps);

  lua_State* vm_;
  std::string_view text_;
  std::string_view pattern_;
  bool is_anchored_;
  size_t begin_ = 0;
  size_t end_ = 0;
  size_t uncharged_steps_ = 0;
  int capture_count_ = 0;
  std::array<Capture, LUA_MAXCAPTURES> captures_;
};

}  // namespace flotilla::server::lua

#endif  // FLOTILLA_SERVER_CORE_LUA_PATTERN_H_
