// Turns text in the encodings of other programs into UTF-8.
#ifndef FLOTILLA_CLI_IO_TEXT_DECODER_H_
#define FLOTILLA_CLI_IO_TEXT_DECODER_H_

#include <iconv.h>

#include <optional>
#include <string>
#include <string_view>

namespace flotilla::cli {

inline constexpr std::string_view kUtf8 = "UTF-8";
inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

// Returns the encoding that a text's first bytes prove, by a byte order mark or by the zeros of
// UTF-16.
std::optional<std::string> DetectEncoding(std::string_view start);

class TextDecoder {
 public:
  // `encoding` is a name that iconv knows, or "binary". UTF-8 and binary pass unchecked.
  explicit TextDecoder(std::string_view encoding);
  ~TextDecoder();
  TextDecoder(const TextDecoder&) = delete;
  TextDecoder& operator=(const TextDecoder&) = delete;

  bool knows_encoding() const { return passes_ || converter_.has_value(); }
  // Appends to `text`. Stops and returns false at bytes that the encoding lacks. Empty `bytes` mark
  // the end.
  bool Decode(std::string_view bytes, std::string& text);
  bool is_within_character() const { return !rest_.empty(); }

 private:
  const bool passes_;
  std::optional<iconv_t> converter_;
  std::string rest_;  // the start of a character that the next bytes complete
};

// Decodes a whole text by DetectEncoding. Returns nullopt unless the result is UTF-8.
std::optional<std::string> DecodeText(std::string_view bytes);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_TEXT_DECODER_H_
