// The answers to calls of the chaos suite as JSON, with the fields of Reply in chaos/calls.py.
#ifndef FLOTILLA_CHAOS_PROGRAMS_ANSWERS_H_
#define FLOTILLA_CHAOS_PROGRAMS_ANSWERS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "flotilla/status.h"
#include "flotilla/types.h"
#include <nlohmann/json.hpp>

namespace flotilla::chaos {

using Json = nlohmann::ordered_json;

// As in chaos/clients/client.py: what ends an element of a list.
inline constexpr char kListEnd = ',';
Json ElementsOf(const std::string& list);

Json Ok(Json value, uint64_t version = 0);
// Of what was written together.
Json Ok(Json value, const std::vector<MutationResult>& results);
// Of what was read together.
Json Ok(Json value, const std::vector<std::optional<Entry>>& rows);

Json Failure(std::string error);
// Of a read.
Json FailureOf(const Status& status);
// An "info", unless the write was certainly not applied.
Json FailureOfWrite(const Status& status);

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_ANSWERS_H_
