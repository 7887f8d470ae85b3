// The cryptography of access control, all of it from OpenSSL and libargon2. Thread-safe.
#ifndef FLOTILLA_SERVER_ACCESS_SECRETS_H_
#define FLOTILLA_SERVER_ACCESS_SECRETS_H_

#include <functional>
#include <string>
#include <string_view>

namespace flotilla::server {

std::string RandomBytes(size_t count);
// RandomBytes, unless a simulation must repeat its run.
using RandomSource = std::function<std::string(size_t count)>;

std::string Sha256(std::string_view bytes);
// HMAC with SHA-256.
std::string Sign(std::string_view key, std::string_view bytes);
// Takes the same time wherever they differ.
bool AreSameSecret(std::string_view a, std::string_view b);

// The prefix lets scanners find a token that has leaked.
inline constexpr std::string_view kTokenPrefix = "flt_";
std::string NewTokenSecret(const RandomSource& random);

// These two take tens of milliseconds, and 19 MiB. An empty hash takes as long and matches nothing.
std::string HashPassword(std::string_view password);
bool MatchesHash(std::string_view password, const std::string& hash);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_ACCESS_SECRETS_H_
