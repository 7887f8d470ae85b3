#include "cli/records/text_reader.h"

#include <algorithm>
#include <utility>

namespace flotilla::cli {

TextReader::TextReader(const TextSource& source, ByteSource::Pass pass)
    : bytes_(source.bytes), encoding_(source.encoding), decoder_(source.encoding) {
  bytes_.Rewind(pass);
  while (encoding_ != "binary" && Peek(kByteOrderMark.size()) == kByteOrderMark) {
    position_ += kByteOrderMark.size();
  }
  Line skipped;
  while (line_ <= source.skip_lines && ReadLine(skipped)) {
  }
}

bool TextReader::Fill() {
  buffer_.erase(0, std::exchange(position_, 0));
  const size_t had = buffer_.size();
  while (buffer_.size() == had && !ended_ && !undecodable_) {
    const std::string_view bytes = bytes_.Read();
    ended_ = bytes.empty();
    undecodable_ =
        !decoder_.Decode(bytes, buffer_) || (has_read_all() && decoder_.is_within_character());
  }
  return buffer_.size() > had;
}

bool TextReader::HasText() {
  if (flaw_.has_value()) return false;
  if (position_ < buffer_.size() || Fill()) return true;
  if (bytes_.failed()) return Refuse({0, "the input cannot be read", "check the file or pipe"});
  return undecodable_ && RefuseEncoding(line_);
}

std::string_view TextReader::Peek(size_t bytes) {
  while (buffer_.size() - position_ < bytes && Fill()) {
  }
  return std::string_view(buffer_).substr(position_, bytes);
}

bool TextReader::ReadByte(char& byte) {
  if (!HasText()) return false;
  byte = buffer_[position_++];
  if (byte == '\n' || (byte == '\r' && Peek(1) != "\n")) ++line_;
  return true;
}

bool TextReader::ReadLine(Line& line, size_t bytes_max) {
  line.text.clear();
  line.end = "";
  line.number = line_;
  while (HasText()) {
    const std::string_view ahead = std::string_view(buffer_).substr(position_);
    const auto length = static_cast<size_t>(
        std::ranges::find_if(ahead, [](char c) { return c == '\n' || c == '\r'; }) - ahead.begin());
    if (line.text.size() + length > bytes_max) return RefuseLength(line_, bytes_max);
    line.text += ahead.substr(0, length);
    position_ += length;
    if (length == ahead.size()) continue;
    line.end = "\n";
    if (ahead[length] == '\r') line.end = Peek(2) == "\r\n" ? "\r\n" : "\r";
    position_ += line.end.size();
    ++line_;
    return true;
  }
  return has_read_all() && !line.text.empty();
}

bool TextReader::Refuse(Flaw flaw) {
  if (!flaw_.has_value()) flaw_ = std::move(flaw);
  return false;
}

bool TextReader::RefuseLength(uint64_t line, size_t bytes_max) {
  return Refuse({line,
                 "the record is too long: it exceeds the limit of " +
                     std::to_string(bytes_max >> 20) + " MiB",
                 "look for a missing line end or closing quote; a value has at most 8 MiB"});
}

bool TextReader::RefuseEncoding(uint64_t line) {
  return Refuse(
      {line, "the text is not in the encoding " + encoding_,
       "name it, as in --encoding windows-1252; --format tab reads an export with binary data"});
}

std::string_view Trimmed(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n\x1a";
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

}  // namespace flotilla::cli
