#include "cli/io/terminal_filter.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/utf8.h"

namespace flotilla::cli {

namespace {

// The length of the UTF-8 sequence that begins with `first`, or 1 if none does.
size_t SequenceLength(char first) {
  const int ones = std::countl_one(static_cast<unsigned char>(first));
  return ones >= 2 && ones <= 4 ? static_cast<size_t>(ones) : 1;
}

uint32_t CodePointOf(std::string_view sequence) {
  uint32_t code = static_cast<unsigned char>(sequence.front());
  if (sequence.size() > 1) code &= 0x7fU >> sequence.size();
  for (const char c : sequence.substr(1))
    code = code << 6 | (static_cast<unsigned char>(c) & 0x3fU);
  return code;
}

// Joiners and the marks of direction are left out: ordinary Persian, Hebrew and emoji need them.
bool ControlsTerminal(uint32_t code) {
  if (code < 0x20) return code != '\t' && code != '\n';
  return (code >= 0x7f && code <= 0x9f) ||      // DEL and C1
         (code >= 0x2028 && code <= 0x202e) ||  // separators, embeddings and overrides
         (code >= 0x2066 && code <= 0x206f);    // isolates and deprecated format characters
}

void AppendEscape(std::string_view prefix, uint32_t number, int digits, std::string& text) {
  text += prefix;
  while (digits-- > 0) text += "0123456789abcdef"[number >> (4 * digits) & 0xf];
}

// Counts the last bytes that may be the start of a character or of "\r\n".
size_t UnfinishedBytes(std::string_view bytes) {
  if (bytes.ends_with('\r')) return 1;
  for (size_t count = 1; count <= std::min<size_t>(3, bytes.size()); ++count) {
    const char c = bytes[bytes.size() - count];
    const bool continues = (static_cast<unsigned char>(c) & 0xc0) == 0x80;
    if (!continues) return SequenceLength(c) > count ? count : 0;
  }
  return 0;
}

// Setting a stream's buffer clears its errors, which the exit code depends on.
void ReplaceBuffer(std::ostream& stream, std::streambuf& buffer) {
  const std::ios::iostate state = stream.rdstate();
  stream.rdbuf(&buffer);
  stream.setstate(state);
}

}  // namespace

std::string EscapeForTerminal(std::string_view bytes) {
  std::string text;
  text.reserve(bytes.size());
  while (!bytes.empty()) {
    std::string_view sequence = bytes.substr(0, SequenceLength(bytes.front()));
    if (!IsUtf8(sequence)) {
      sequence = sequence.substr(0, 1);
      AppendEscape("\\x", static_cast<unsigned char>(sequence.front()), 2, text);
    } else if (ControlsTerminal(CodePointOf(sequence)) && !bytes.starts_with("\r\n")) {
      AppendEscape("\\u", CodePointOf(sequence), 4, text);
    } else {
      text += sequence;
    }
    bytes.remove_prefix(sequence.size());
  }
  return text;
}

TerminalFilter::TerminalFilter(std::ostream& stream) : stream_(stream), terminal_(*stream.rdbuf()) {
  ReplaceBuffer(stream_, *this);
}

TerminalFilter::~TerminalFilter() {
  if (!SendHeld()) stream_.setstate(std::ios::badbit);
  ReplaceBuffer(stream_, terminal_);
}

void TerminalFilter::WriteVerbatim(std::ostream& stream, std::string_view bytes) {
  auto* const filter = dynamic_cast<TerminalFilter*>(stream.rdbuf());
  if (filter == nullptr) {
    stream << bytes;
  } else if (const std::ostream::sentry ready(stream); ready) {
    if (!filter->SendHeld() || !filter->Send(bytes)) stream.setstate(std::ios::badbit);
  }
}

std::streamsize TerminalFilter::xsputn(const char* bytes, std::streamsize count) {
  held_.append(bytes, static_cast<size_t>(count));
  const size_t finished = held_.size() - UnfinishedBytes(held_);
  const bool sent = Send(EscapeForTerminal(std::string_view(held_).substr(0, finished)));
  held_.erase(0, finished);
  return sent ? count : 0;
}

TerminalFilter::int_type TerminalFilter::overflow(int_type c) {
  if (c == traits_type::eof()) return traits_type::not_eof(c);
  const char byte = traits_type::to_char_type(c);
  return xsputn(&byte, 1) == 1 ? c : traits_type::eof();
}

bool TerminalFilter::Send(std::string_view bytes) {
  const auto count = static_cast<std::streamsize>(bytes.size());
  return terminal_.sputn(bytes.data(), count) == count;
}

bool TerminalFilter::SendHeld() { return Send(EscapeForTerminal(std::exchange(held_, {}))); }

}  // namespace flotilla::cli
