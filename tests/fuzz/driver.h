// Feeds a parser with mutations of valid inputs. A fuzz target is a TEST that calls Fuzz.
//
// The inputs depend only on FLOTILLA_FUZZ_SEED (default 1) and FLOTILLA_FUZZ_ROUNDS.
#ifndef FLOTILLA_TESTS_FUZZ_DRIVER_H_
#define FLOTILLA_TESTS_FUZZ_DRIVER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace flotilla::fuzz {

using Samples = std::vector<std::string>;
// Returns whether the input was accepted, and checks properties with EXPECT.
using Parser = std::function<bool(std::string_view input)>;

struct Options {
  // A slow target divides the number of rounds by this.
  uint64_t cost = 1;
  // Makes three of four mutations, for a format in which most changed bytes break the framing.
  std::function<void(std::string& input, Random& random)> mutate;
};

// The test fails if `parser` refuses a sample, fails an EXPECT, crashes or spins. It runs in a
// child process, so the caller's variables stay as they were.
void Fuzz(const Samples& samples, const Parser& parser, const Options& options = {});

// Returns a number at which arithmetic tends to go wrong.
uint64_t EdgeNumber(Random& random);

void ExpectSameBytes(std::string_view actual, std::string_view expected);

// Decoders accept several spellings of a value. So the property is that the encoder's own spelling
// is accepted and stays the same. `decode` returns a StatusOr.
template <typename Decode, typename Encode>
Parser RoundTrip(Decode decode, Encode encode) {
  return [=](std::string_view input) {
    const auto first = decode(input);
    if (!first.ok()) return false;
    const std::string& encoded = encode(*first);
    const auto second = decode(encoded);
    ExpectSameBytes(second.ok() ? encode(*second) : second.status().ToString(), encoded);
    return true;
  };
}

}  // namespace flotilla::fuzz

#endif  // FLOTILLA_TESTS_FUZZ_DRIVER_H_
