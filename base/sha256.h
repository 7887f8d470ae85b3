// SHA-256. It is inline, so that only the libraries that use it link OpenSSL.
#ifndef FLOTILLA_BASE_SHA256_H_
#define FLOTILLA_BASE_SHA256_H_

#include <openssl/sha.h>

#include <string>
#include <string_view>

#include "base/check.h"

namespace flotilla {

// Returns 32 bytes.
inline std::string Sha256(std::string_view bytes) {
  unsigned char digest[SHA256_DIGEST_LENGTH];
  const auto* const input = reinterpret_cast<const unsigned char*>(bytes.data());
  FLOTILLA_CHECK(SHA256(input, bytes.size(), digest) != nullptr);
  return {digest, digest + sizeof(digest)};
}

}  // namespace flotilla

#endif  // FLOTILLA_BASE_SHA256_H_
