// The digest by which Redis names scripts.
#ifndef FLOTILLA_SERVER_CORE_LUA_SHA1_H_
#define FLOTILLA_SERVER_CORE_LUA_SHA1_H_

#include <openssl/sha.h>

#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "base/check.h"

namespace flotilla::server::lua {

inline std::string Sha1Hex(std::string_view text) {
  unsigned char digest[SHA_DIGEST_LENGTH];
  const auto* bytes = reinterpret_cast<const unsigned char*>(text.data());
  FLOTILLA_CHECK(SHA1(bytes, text.size(), digest) != nullptr);
  return absl::BytesToHexString({reinterpret_cast<const char*>(digest), sizeof digest});
}

}  // namespace flotilla::server::lua

#endif  // FLOTILLA_SERVER_CORE_LUA_SHA1_H_
