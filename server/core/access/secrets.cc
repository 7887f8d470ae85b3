#include "server/core/access/secrets.h"

#include <argon2.h>

#include <array>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "openssl/crypto.h"
#include "openssl/hmac.h"
#include "openssl/rand.h"
#include "openssl/sha.h"

namespace flotilla::server {

namespace {

unsigned char* Raw(std::string& bytes) { return reinterpret_cast<unsigned char*>(bytes.data()); }
const unsigned char* Raw(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

}  // namespace

std::string RandomBytes(size_t count) {
  std::string bytes(count, '\0');
  FLOTILLA_CHECK_EQ(RAND_bytes(Raw(bytes), static_cast<int>(count)), 1);
  return bytes;
}

std::string Sign(std::string_view key, std::string_view bytes) {
  std::string signature(SHA256_DIGEST_LENGTH, '\0');
  FLOTILLA_CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), Raw(bytes),
                      bytes.size(), Raw(signature), nullptr) != nullptr);
  return signature;
}

bool AreSameSecret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

std::string NewTokenSecret(const RandomSource& random) {
  return std::string(kTokenPrefix) + absl::WebSafeBase64Escape(random(30));
}

std::string HashPassword(std::string_view password, const SecretOptions& options) {
  constexpr uint32_t kPasses = 2;
  constexpr size_t kHashBytes = 32;
  const std::string salt = options.random(16);
  std::array<char, 128> hash{};
  FLOTILLA_CHECK(argon2id_hash_encoded(kPasses, options.hash_kibibytes, /*parallelism=*/1,
                                       password.data(), password.size(), salt.data(), salt.size(),
                                       kHashBytes, hash.data(), hash.size()) == ARGON2_OK);
  return hash.data();
}

bool MatchesHash(std::string_view password, const std::string& hash, const SecretOptions& options) {
  if (!hash.empty())
    return argon2id_verify(hash.c_str(), password.data(), password.size()) == ARGON2_OK;
  HashPassword(password, options);
  return false;
}

}  // namespace flotilla::server
