#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {

KeyRange KeyRange::Prefix(std::string_view prefix) {
  // The range ends at the first key after all keys with the prefix: drop trailing 0xff bytes and
  // increment the last byte.
  std::string end(prefix);
  while (!end.empty() && static_cast<unsigned char>(end.back()) == 0xff) end.pop_back();
  if (!end.empty()) end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
  return {std::string(prefix), std::move(end)};
}

}  // namespace client_v1
}  // namespace flotilla
