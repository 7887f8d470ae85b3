// Finds what separates the fields of a table.
#ifndef FLOTILLA_CLI_RECORDS_DELIMITER_H_
#define FLOTILLA_CLI_RECORDS_DELIMITER_H_

#include <string>
#include <string_view>

namespace flotilla::cli {

// How one candidate occurs in the first rows, outside of quotes.
struct DelimiterUse {
  size_t rows = 0;
  bool space_always_follows = true;
};

DelimiterUse UseOf(char delimiter, std::string_view start);

// Returns the candidates that split the most rows, in their order. Returns none if each row is
// whole.
std::string LikeliestDelimiters(std::string_view candidates, std::string_view start);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_RECORDS_DELIMITER_H_
