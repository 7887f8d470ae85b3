#include "tests/fuzz/driver.h"

#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "base/check.h"
#include "base/coding.h"
#include <gtest/gtest.h>

namespace flotilla::fuzz {
namespace {

constexpr uint64_t kDefaultRounds = 2000;
constexpr size_t kInputBytesMax = 16 << 10;
constexpr size_t kKeptInputsMax = 256;
// This is processor time, so a busy machine fails no test.
constexpr itimerval kTimePerInput = {.it_value = {.tv_sec = 20}};

// Lives in shared memory, where the parent finds it however the child has ended.
struct Progress {
  uint64_t tried;
  uint64_t accepted;
  size_t input_bytes;
  std::array<char, kInputBytesMax> input;
};

uint64_t Setting(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  uint64_t number = otherwise;
  FLOTILLA_CHECK(text == nullptr || absl::SimpleAtoi(text, &number));
  return number;
}

// Returns the first run of `letters` from `from` on, or the empty end of the text.
std::string_view RunOf(std::string_view letters, std::string_view text, size_t from) {
  text.remove_prefix(std::min(text.find_first_of(letters, from), text.size()));
  return text.substr(0, text.find_first_not_of(letters));
}

void MutateText(std::string& input, std::string_view other, Random& random) {
  constexpr std::string_view kWord = "abcdefghijklmnopqrstuvwxyz0123456789_-";
  constexpr std::string_view kSyntax = "\r\n\t \"'\\,:=*?[]{}-.$#&%";
  const size_t at = random.Below(input.size() + 1);
  const auto replace = [&](std::string_view letters, std::string_view with) {
    const std::string_view run = RunOf(letters, input, at);
    input.replace(run.data() - input.data(), run.size(), with);
  };
  switch (random.Below(4)) {
    case 0:
      return replace("0123456789", std::to_string(EdgeNumber(random)));
    case 1:
      return replace("0123456789", "-" + std::to_string(EdgeNumber(random)));
    case 2:
      return replace(kWord, RunOf(kWord, other, other.find(' ', random.Below(other.size() + 1))));
    default:
      input.insert(at, 1, kSyntax[random.Below(kSyntax.size())]);
  }
}

void MutateBytes(std::string& input, std::string_view other, Random& random) {
  const size_t at = random.Below(input.size() + 1);
  const size_t length = random.Between(1, 16);
  size_t removed = 1;
  std::string added;
  switch (random.Below(8)) {
    case 0:
      added += static_cast<char>(input[at] ^ (1 << random.Below(8)));
      break;
    case 1:
      added += static_cast<char>(random.Next());
      break;
    case 2:
      added += static_cast<char>(random.Below(20));  // a kind, a count or a length
      break;
    case 3:
      PutVarint(added, EdgeNumber(random));
      break;
    case 4:
      PutFixed32(added, static_cast<uint32_t>(EdgeNumber(random)));
      removed = added.size();
      break;
    case 5:
      removed = random.Chance(1, 4) ? std::string::npos : length;
      break;
    case 6:
      added = other.substr(random.Below(other.size() + 1), 4 * length);
      break;
    default:
      removed = 0;
      for (uint64_t i = random.Chance(1, 32) ? 300 : 1; i > 0; --i) added.append(input, at, length);
  }
  input.replace(at, removed, added);
}

std::string Mutated(const Samples& inputs, const Options& options, Random& random) {
  std::string input = random.Pick(inputs);
  do {
    if (options.mutate && random.Chance(3, 4)) {
      options.mutate(input, random);
    } else if (random.Chance(1, 3)) {
      MutateText(input, random.Pick(inputs), random);
    } else {
      MutateBytes(input, random.Pick(inputs), random);
    }
  } while (random.Chance(1, 2));
  return input.substr(0, kInputBytesMax);
}

bool Try(const Parser& parser, const std::string& input, Progress& progress) {
  ++progress.tried;
  progress.input_bytes = input.copy(progress.input.data(), kInputBytesMax);
  setitimer(ITIMER_VIRTUAL, &kTimePerInput, nullptr);
  // A string's spare capacity would hide a read behind the end from AddressSanitizer.
  const std::vector<char> exact(input.begin(), input.end());
  const bool accepted = parser({exact.empty() ? "" : exact.data(), exact.size()});
  progress.accepted += accepted ? 1 : 0;
  return accepted;
}

void RunRounds(const Samples& samples, const Parser& parser, const Options& options, Random random,
               Progress& progress) {
  for (const std::string& sample : samples) {
    EXPECT_TRUE(Try(parser, sample, progress)) << "a sample must be valid";
    if (::testing::Test::HasFailure()) return;
  }
  // Accepted inputs are mutated further, so that changes add up.
  Samples kept = samples;
  const uint64_t rounds = Setting("FLOTILLA_FUZZ_ROUNDS", kDefaultRounds) / options.cost;
  for (uint64_t round = 0; round < rounds && !::testing::Test::HasFailure(); ++round) {
    std::string input = Mutated(random.Chance(1, 2) ? samples : kept, options, random);
    if (!Try(parser, input, progress)) continue;
    (kept.size() < kKeptInputsMax ? kept.emplace_back() : kept[random.Below(kept.size())]) =
        std::move(input);
  }
}

}  // namespace

uint64_t EdgeNumber(Random& random) {
  constexpr std::array<int, 10> kBits = {0, 1, 7, 8, 14, 16, 31, 32, 63, 63};
  if (random.Chance(1, 8)) return UINT64_MAX - random.Below(2);
  const uint64_t bit = random.Chance(1, 4) ? random.Below(64) : kBits[random.Below(kBits.size())];
  return (uint64_t{1} << bit) - 1 + random.Below(3);
}

void ExpectSameBytes(std::string_view actual, std::string_view expected) {
  EXPECT_EQ(actual, expected);
}

void Fuzz(const Samples& samples, const Parser& parser, const Options& options) {
  if (::testing::Test::HasFailure()) return;  // the child would blame its first input
  const uint64_t seed = Setting("FLOTILLA_FUZZ_SEED", 1);
  void* shared =
      mmap(nullptr, sizeof(Progress), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  ASSERT_TRUE(shared != MAP_FAILED);  // NOLINT(performance-no-int-to-ptr)
  Progress& progress = *static_cast<Progress*>(shared);
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child == 0) {
    // An exception ends the process, as in the programs, before GoogleTest can catch it.
    [&]() noexcept { RunRounds(samples, parser, options, Random(seed), progress); }();
    std::exit(::testing::Test::HasFailure() ? 1 : 0);
  }
  int status = 0;
  EXPECT_TRUE(child > 0 && waitpid(child, &status, 0) == child);
  const char* target = ::testing::UnitTest::GetInstance()->current_test_info()->name();
  if (status != 0) {
    ADD_FAILURE() << target << ": "
                  << (WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "failed") << "\ninput: \""
                  << absl::CEscape({progress.input.data(), progress.input_bytes})
                  << "\"\nagain: make fuzz ONLY=" << target << " SEED=" << seed
                  << " ROUNDS=" << progress.tried * options.cost;
  } else if (!GTEST_FLAG_GET(brief)) {
    std::cout << target << " accepted " << progress.accepted << " of " << progress.tried << "\n";
  }
  munmap(shared, sizeof(Progress));
}

}  // namespace flotilla::fuzz
