// Takes the result of one kind of operation out of the variant.
#ifndef FLOTILLA_CLIENT_CALLS_RESULT_AS_H_
#define FLOTILLA_CLIENT_CALLS_RESULT_AS_H_

#include <type_traits>
#include <utility>
#include <variant>

#include "client/calls/operation.h"
#include "flotilla/status.h"

namespace flotilla::client {

// A Get of an absent key becomes NOT_FOUND.
template <typename T>
StatusOr<T> ResultAs(StatusOr<Result> result) {
  if (!result.ok()) return std::move(result).status();
  T* answer = std::get_if<T>(&*result);
  if (answer == nullptr) {
    return Status(StatusCode::kInternal, "the server answered another kind of call", "INTERNAL");
  }
  if constexpr (std::is_same_v<T, GetResult>) {
    if (answer->version == 0) {
      return Status(StatusCode::kNotFound, "there is no such key", reason::kKeyNotFound);
    }
  }
  return std::move(*answer);
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_RESULT_AS_H_
