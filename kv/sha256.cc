#include "kv/sha256.h"

#include <openssl/evp.h>

#include "base/check.h"

namespace flotilla::kv {

std::string Sha256(std::string_view bytes) {
  unsigned char hash[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  FLOTILLA_CHECK(EVP_Digest(bytes.data(), bytes.size(), hash, &size, EVP_sha256(), nullptr) == 1);
  return {hash, hash + size};
}

}  // namespace flotilla::kv
