// Which calls take which time to live. The client and its fake share these checks, and each fails
// with INVALID_ARGUMENT. They are inline because the fake sees only the library's exported names.
#ifndef FLOTILLA_CLIENT_SHELL_TTL_CHECKS_H_
#define FLOTILLA_CLIENT_SHELL_TTL_CHECKS_H_

#include <chrono>
#include <string>
#include <vector>

#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla::client {

inline Status CheckTtl(std::chrono::milliseconds ttl) {
  if (ttl.count() >= 0) return Status();
  return Status(StatusCode::kInvalidArgument,
                "a TTL must not be negative, but is " + std::to_string(ttl.count()) + " ms",
                reason::kInvalidRequest);
}

inline Status CheckNoTtl(std::chrono::milliseconds ttl) {
  if (ttl.count() == 0) return Status();
  return Status(StatusCode::kInvalidArgument,
                "this call does not take a ttl option; Put, CompareAndSwap and Update do",
                reason::kInvalidRequest);
}

inline Status CheckTtls(const std::vector<Mutation>& mutations, const WriteOptions& options) {
  for (const Mutation& mutation : mutations) {
    const bool takes_ttl =
        mutation.kind == Mutation::Kind::kPut || mutation.kind == Mutation::Kind::kExpire;
    Status status = takes_ttl ? CheckTtl(mutation.ttl) : CheckNoTtl(mutation.ttl);
    if (!status.ok()) return status;
  }
  return CheckNoTtl(options.ttl);
}

inline Status CheckTtls(const Transaction& transaction, const WriteOptions& options) {
  if (Status bad = CheckTtls(transaction.then, options); !bad.ok()) return bad;
  return CheckTtls(transaction.otherwise, options);
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_TTL_CHECKS_H_
