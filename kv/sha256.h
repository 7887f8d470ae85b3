// SHA-256, for names and comparisons that must never collide.
#ifndef FLOTILLA_KV_SHA256_H_
#define FLOTILLA_KV_SHA256_H_

#include <string>
#include <string_view>

namespace flotilla::kv {

// Returns 32 bytes.
std::string Sha256(std::string_view bytes);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_SHA256_H_
