// The cryptography of access control, all of it from OpenSSL and libargon2. Thread-safe.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_SECRETS_H_
#define FLOTILLA_SERVER_CORE_ACCESS_SECRETS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace flotilla::server {

std::string RandomBytes(size_t count);
using RandomSource = std::function<std::string(size_t count)>;

// HMAC with SHA-256.
std::string Sign(std::string_view key, std::string_view bytes);
// Takes the same time wherever they differ.
bool AreSameSecret(std::string_view a, std::string_view b);

// The prefix lets scanners find a token that has leaked.
inline constexpr std::string_view kTokenPrefix = "flt_";
std::string NewTokenSecret(const RandomSource& random);

// The simulator draws its secrets from a seed, and makes hashing cheap.
struct SecretOptions {
  RandomSource random = RandomBytes;
  uint32_t hash_kibibytes = 19 << 10;  // at least 8; the default takes tens of milliseconds
};

std::string HashPassword(std::string_view password, const SecretOptions& options = {});
// An empty hash takes as long as a real one, and matches nothing.
bool MatchesHash(std::string_view password, const std::string& hash, const SecretOptions& options);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_SECRETS_H_
