// Where a page of a range begins, for the parts of a call that have no token of their own.
#ifndef FLOTILLA_CLIENT_SPREAD_PAGE_POSITION_H_
#define FLOTILLA_CLIENT_SPREAD_PAGE_POSITION_H_

#include <cstdint>
#include <string>

#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla::client {

// Narrows `range` to the keys that remain at the token; an empty token means the start. Returns the
// fingerprint that binds tokens to the range. kInvalidArgument: the token is malformed or belongs
// to another range.
StatusOr<uint32_t> ResumeAt(const std::string& page_token, bool reverse, KeyRange& range);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SPREAD_PAGE_POSITION_H_
