// Writes and reads RESP for the callers and their model, without the store's code.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_MODEL_RESP_TEXT_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_MODEL_RESP_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace flotilla::simulation::store {

inline constexpr const char* kRespOk = "+OK\r\n";

std::string RespLine(char type, int64_t number);
std::string RespBulk(std::string_view text);

// Returns the size of the first reply, or 0 while it is incomplete.
size_t RespSize(std::string_view bytes);
// These take one whole reply. For one of another type they return nothing.
std::vector<std::string> RespItems(std::string_view reply);
std::string RespText(std::string_view reply);
std::optional<int64_t> RespInteger(std::string_view reply);
// Returns one string, or every `step`th item of an array, or the first part of each pair in it.
std::vector<std::string> RespTexts(std::string_view reply, size_t step = 1);

// Of an error, only the code counts.
bool RespMatches(std::string_view expected, std::string_view reply);

// Accepts only the shortest form of a number, as Redis does.
std::optional<int64_t> StrictInteger(std::string_view text);

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_MODEL_RESP_TEXT_H_
