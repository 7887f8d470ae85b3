#include "server/core/lua/pattern.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "server/core/lua/budget.h"
#include "server/core/lua/libraries.h"

namespace flotilla::server::lua {

namespace {

// `name` is the character after a %.
bool IsInClass(unsigned char name, unsigned char c) {
  const bool wanted = !absl::ascii_isupper(name);
  switch (absl::ascii_tolower(name)) {
    case 'a':
      return absl::ascii_isalpha(c) == wanted;
    case 'c':
      return absl::ascii_iscntrl(c) == wanted;
    case 'd':
      return absl::ascii_isdigit(c) == wanted;
    case 'l':
      return absl::ascii_islower(c) == wanted;
    case 'p':
      return absl::ascii_ispunct(c) == wanted;
    case 's':
      return absl::ascii_isspace(c) == wanted;
    case 'u':
      return absl::ascii_isupper(c) == wanted;
    case 'w':
      return absl::ascii_isalnum(c) == wanted;
    case 'x':
      return absl::ascii_isxdigit(c) == wanted;
    case 'z':
      return (c == 0) == wanted;
    default:
      return name == c;
  }
}

// `set` includes its brackets.
bool IsInSet(std::string_view set, unsigned char c) {
  const bool is_negated = set[1] == '^';
  set.remove_prefix(is_negated ? 2 : 1);
  bool is_listed = false;
  while (set.size() > 1 && !is_listed) {
    const unsigned char first = set[0];
    if (first == '%') {
      is_listed = IsInClass(set[1], c);
      set.remove_prefix(2);
    } else if (set.size() > 3 && set[1] == '-') {
      is_listed = first <= c && c <= static_cast<unsigned char>(set[2]);
      set.remove_prefix(3);
    } else {
      is_listed = first == c;
      set.remove_prefix(1);
    }
  }
  return is_listed != is_negated;
}

bool IsQuantifier(char c) { return c == '*' || c == '+' || c == '-' || c == '?'; }

}  // namespace

PatternMatcher::PatternMatcher(lua_State* vm, std::string_view text, std::string_view pattern,
                               bool may_anchor)
    : vm_(vm),
      text_(text),
      pattern_(pattern.substr(0, pattern.find('\0'))),  // as in Lua 5.1
      is_anchored_(may_anchor && pattern.starts_with('^')) {
  CountSteps(pattern_.size());
  if (is_anchored_) pattern_.remove_prefix(1);
}

bool PatternMatcher::Find(size_t from) {
  const size_t last = is_anchored_ ? std::min(from, text_.size()) : text_.size();
  capture_count_ = 0;
  begin_ = from;
  while (begin_ <= last && !Match(begin_, pattern_)) ++begin_;
  Charge(vm_, 4 + std::exchange(uncharged_steps_, 0));
  return begin_ <= last;
}

void PatternMatcher::PushCapture(int index) const {
  if (index > 0 && index >= capture_count_) luaL_error(vm_, "invalid capture index");
  const Capture capture = has_captures() ? captures_[index] : Capture{begin_, end_, false};
  if (capture.end == kNone) luaL_error(vm_, "unfinished capture");
  Charge(vm_, 4, capture.end - capture.begin);
  if (capture.is_position) return lua_pushinteger(vm_, capture.begin + 1);
  PushString(vm_, text_.substr(capture.begin, capture.end - capture.begin));
}

int PatternMatcher::PushCaptures() const {
  const int count = std::max(capture_count_, 1);
  luaL_checkstack(vm_, count, "too many captures");
  for (int i = 0; i < count; ++i) PushCapture(i);
  return count;
}

bool PatternMatcher::Match(size_t at, std::string_view rest) {
  while (at != kNone && !rest.empty() && rest != "$") {
    if (rest[0] == '(') return MatchOpening(at, rest.substr(1));
    if (rest[0] == ')') return MatchClosing(at, rest.substr(1));
    const char escaped = rest[0] == '%' && rest.size() > 1 ? rest[1] : '\0';
    if (escaped == 'b') {
      at = SkipBalanced(at, rest);
    } else if (escaped == 'f') {
      at = SkipFrontier(at, rest);
    } else if (absl::ascii_isdigit(escaped)) {
      at = SkipBackReference(at, rest);
    } else {
      const std::string_view item = TakeItem(rest);
      if (!rest.empty() && IsQuantifier(rest[0])) return MatchRepeated(at, item, rest);
      at = Accepts(item, at) ? at + 1 : kNone;
    }
  }
  CountSteps(1);
  end_ = at;
  return at != kNone && (rest.empty() || at == text_.size());
}

bool PatternMatcher::MatchOpening(size_t at, std::string_view rest) {
  if (capture_count_ == LUA_MAXCAPTURES) luaL_error(vm_, "too many captures");
  CountSteps(1);
  const bool is_position = rest.starts_with(')');
  captures_[capture_count_++] = {at, is_position ? at : kNone, is_position};
  if (Match(at, rest.substr(is_position ? 1 : 0))) return true;
  --capture_count_;
  return false;
}

bool PatternMatcher::MatchClosing(size_t at, std::string_view rest) {
  for (int i = capture_count_ - 1; i >= 0; --i) {
    if (captures_[i].end != kNone) continue;
    captures_[i].end = at;
    if (Match(at, rest)) return true;
    captures_[i].end = kNone;
    return false;
  }
  luaL_error(vm_, "invalid pattern capture");
  return false;
}

bool PatternMatcher::MatchRepeated(size_t at, std::string_view item, std::string_view rest) {
  const char quantifier = rest[0];
  rest.remove_prefix(1);
  if (quantifier == '-') {
    CountSteps(item.size());
    while (!Match(at, rest)) {
      if (!Accepts(item, at++)) return false;
    }
    return true;
  }
  const size_t most = quantifier == '?' ? 1 : kNone;
  size_t count = 0;
  while (count < most && Accepts(item, at + count)) ++count;
  for (; count > 0; --count) {
    if (Match(at + count, rest)) return true;
  }
  return quantifier != '+' && Match(at, rest);
}

size_t PatternMatcher::SkipBalanced(size_t at, std::string_view& rest) {
  if (rest.size() < 4) luaL_error(vm_, "unbalanced pattern");
  const char opening = rest[2];
  const char closing = rest[3];
  rest.remove_prefix(4);
  if (!text_.substr(at).starts_with(opening)) return kNone;
  size_t depth = 1;
  for (++at; at < text_.size() && depth > 0; ++at) {
    CountSteps(1);
    if (text_[at] == closing) {
      --depth;
    } else if (text_[at] == opening) {
      ++depth;
    }
  }
  return depth == 0 ? at : kNone;
}

size_t PatternMatcher::SkipFrontier(size_t at, std::string_view& rest) {
  rest.remove_prefix(2);
  if (!rest.starts_with('[')) luaL_error(vm_, "missing '[' after '%%f' in pattern");
  const std::string_view set = TakeItem(rest);
  CountSteps(set.size());
  const char before = at > 0 ? text_[at - 1] : '\0';
  const char after = at < text_.size() ? text_[at] : '\0';
  return !IsInSet(set, before) && IsInSet(set, after) ? at : kNone;
}

size_t PatternMatcher::SkipBackReference(size_t at, std::string_view& rest) {
  const int index = rest[1] - '1';
  rest.remove_prefix(2);
  if (index < 0 || index >= capture_count_ || captures_[index].end == kNone) {
    luaL_error(vm_, "invalid capture index");
    return kNone;
  }
  const Capture& capture = captures_[index];
  const std::string_view wanted = text_.substr(capture.begin, capture.end - capture.begin);
  CountSteps(1 + wanted.size() / kBytesPerInstruction);
  return !capture.is_position && text_.substr(at).starts_with(wanted) ? at + wanted.size() : kNone;
}

std::string_view PatternMatcher::TakeItem(std::string_view& rest) {
  size_t size = rest[0] == '%' ? 2 : 1;
  if (size > rest.size()) luaL_error(vm_, "malformed pattern (ends with '%%')");
  if (rest[0] == '[') {
    // A bracket in the first place is a member of the set.
    const size_t first = rest.starts_with("[^") ? 2 : 1;
    size = first;
    while (size < rest.size() && (size == first || rest[size] != ']'))
      size += rest[size] == '%' ? 2 : 1;
    if (++size > rest.size()) luaL_error(vm_, "malformed pattern (missing ']')");
  }
  return std::exchange(rest, rest.substr(size)).substr(0, size);
}

bool PatternMatcher::Accepts(std::string_view item, size_t at) {
  CountSteps(1 + item.size() / kBytesPerInstruction);
  if (at >= text_.size()) return false;
  if (item.size() == 1) return item[0] == '.' || item[0] == text_[at];
  return item[0] == '%' ? IsInClass(item[1], text_[at]) : IsInSet(item, text_[at]);
}

// Charge also checks the depth of the stack, so every recursion counts a step.
void PatternMatcher::CountSteps(size_t steps) {
  uncharged_steps_ += steps;
  if (uncharged_steps_ >= 128) Charge(vm_, std::exchange(uncharged_steps_, 0));
}

}  // namespace flotilla::server::lua
