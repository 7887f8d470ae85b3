#include "base/utf8.h"

#include <cstddef>
#include <cstdint>

namespace flotilla {

namespace {

// How many bytes follow a lead byte, and the least code point that needs so many (an overlong form
// is malformed, RFC 3629); length 0: not a lead byte.
struct Utf8Lead {
  int length;
  uint32_t bits;
  uint32_t least;
};
Utf8Lead LeadOf(unsigned char byte) {
  if (byte < 0x80) return {1, byte, 0};
  if ((byte & 0xe0) == 0xc0) return {2, byte & 0x1fu, 0x80};
  if ((byte & 0xf0) == 0xe0) return {3, byte & 0x0fu, 0x800};
  if ((byte & 0xf8) == 0xf0) return {4, byte & 0x07u, 0x10000};
  return {0, 0, 0};
}

}  // namespace

bool IsUtf8(std::string_view bytes) {
  for (size_t i = 0; i < bytes.size();) {
    const Utf8Lead lead = LeadOf(static_cast<unsigned char>(bytes[i]));
    if (lead.length == 0 || i + static_cast<size_t>(lead.length) > bytes.size()) return false;
    uint32_t code = lead.bits;
    for (int k = 1; k < lead.length; ++k) {
      const auto next = static_cast<unsigned char>(bytes[i + static_cast<size_t>(k)]);
      if ((next & 0xc0) != 0x80) return false;
      code = code << 6 | (next & 0x3fu);
    }
    const bool surrogate = code >= 0xd800 && code <= 0xdfff;
    if (code < lead.least || code > 0x10ffff || surrogate) return false;
    i += static_cast<size_t>(lead.length);
  }
  return true;
}

}  // namespace flotilla
