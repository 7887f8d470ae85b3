#include "cli/io/text_decoder.h"

#include <array>
#include <cerrno>
#include <cstdint>
#include <utility>

#include "base/utf8.h"

namespace flotilla::cli {

std::optional<std::string> DetectEncoding(std::string_view start) {
  using std::string_view_literals::operator""sv;
  // The mark of UTF-32LE begins with that of UTF-16LE.
  constexpr std::pair<std::string_view, std::string_view> kMarks[] = {
      {kByteOrderMark, kUtf8},
      {"\xff\xfe\0\0"sv, "UTF-32LE"},
      {"\0\0\xfe\xff"sv, "UTF-32BE"},
      {"\xff\xfe", "UTF-16LE"},
      {"\xfe\xff", "UTF-16BE"}};
  // A line end or a separator brings a zero into UTF-16. A binary key may merely look like a mark.
  const bool may_cross_slots = start.size() == 2 || start.find('\0') != std::string_view::npos;
  for (const auto& [mark, encoding] : kMarks) {
    if (start.starts_with(mark) && (encoding == kUtf8 || may_cross_slots))
      return std::string(encoding);
  }
  start = start.substr(0, 4096);
  std::array<size_t, 2> zeros{};  // at even and at odd offsets
  for (size_t i = 0; i < start.size(); ++i) zeros[i % 2] += start[i] == '\0' ? 1 : 0;
  const auto prevails = [&](size_t side) {
    return 4 * zeros[side] > start.size() && zeros[side] > 8 * zeros[1 - side];
  };
  if (prevails(1) && start[1] != '\t') return "UTF-16LE";
  if (prevails(0) && start[0] == '\0') return "UTF-16BE";
  return std::nullopt;
}

TextDecoder::TextDecoder(std::string_view encoding)
    : passes_(encoding == kUtf8 || encoding == "binary") {
  // iconv takes an empty name for the locale's encoding, and drops bytes after "//IGNORE".
  if (passes_ || encoding.empty() || encoding.find('/') != std::string_view::npos) return;
  std::string compact(encoding);  // it knows "latin1", and people write "latin-1"
  std::erase(compact, '-');
  for (const std::string& name : {std::string(encoding), compact}) {
    iconv_t converter = iconv_open("UTF-8", name.c_str());
    if (reinterpret_cast<intptr_t>(converter) == -1) continue;
    converter_ = converter;
    return;
  }
}

TextDecoder::~TextDecoder() {
  if (converter_.has_value()) iconv_close(*converter_);
}

bool TextDecoder::Decode(std::string_view bytes, std::string& text) {
  if (!converter_.has_value()) {
    if (passes_) text += bytes;
    return passes_;
  }
  rest_ += bytes;
  char* from = rest_.data();
  size_t left = rest_.size();
  int error = E2BIG;
  while (error == E2BIG) {
    std::array<char, 16 << 10> piece;
    char* to = piece.data();
    size_t room = piece.size();
    // Empty input releases a last letter that waits for its accent.
    const size_t result = iconv(*converter_, bytes.empty() ? nullptr : &from, &left, &to, &room);
    error = result == static_cast<size_t>(-1) ? errno : 0;
    text.append(piece.data(), to);
  }
  rest_.erase(0, rest_.size() - left);
  return error != EILSEQ;
}

std::optional<std::string> DecodeText(std::string_view bytes) {
  TextDecoder decoder(DetectEncoding(bytes).value_or(std::string(kUtf8)));
  std::string text;
  if (!decoder.Decode(bytes, text) || decoder.is_within_character() || !IsUtf8(text))
    return std::nullopt;
  return text;
}

}  // namespace flotilla::cli
