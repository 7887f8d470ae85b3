#include "bench/load/value_pool.h"

#include <iterator>

#include "absl/strings/str_cat.h"

namespace flotilla::bench {

namespace {

constexpr size_t kPoolBytes = 1 << 20;
constexpr uint64_t kPoolSeed = 1;

std::string Letters(Random& random) {
  std::string letters(random.Between(4, 10), 'a');
  for (char& letter : letters) letter = static_cast<char>('a' + random.Below(26));
  return letters;
}

// One draw for each statement, because compilers order the arguments of a call differently.
void AppendJsonRecord(Random& random, std::string& out) {
  static constexpr const char* kStates[] = {"active", "pending", "suspended", "closed"};
  constexpr uint64_t kSomeDayMs = 1'700'000'000'000;
  absl::StrAppend(&out, R"({"id":)", random.Below(1'000'000'000));
  absl::StrAppend(&out, R"(,"session":")", absl::Hex(random.Next(), absl::kZeroPad16));
  absl::StrAppend(&out, R"(","name":")", Letters(random));
  absl::StrAppend(&out, R"(","email":")", Letters(random), "@example.com");
  absl::StrAppend(&out, R"(","state":")", kStates[random.Below(std::size(kStates))]);
  absl::StrAppend(&out, R"(","updated_at":)", kSomeDayMs + random.Below(10'000'000'000));
  absl::StrAppend(&out, R"(,"cart":{"items":)", random.Below(20));
  absl::StrAppend(&out, R"(,"total_cents":)", random.Below(100'000), "}},");
}

}  // namespace

ValuePool::ValuePool(ValueKind kind, size_t value_bytes) : value_bytes_(value_bytes) {
  Random random(kPoolSeed);
  while (bytes_.size() < kPoolBytes + value_bytes) {
    if (kind == ValueKind::kJson) {
      AppendJsonRecord(random, bytes_);
    } else {
      bytes_.push_back(static_cast<char>(random.Next()));
    }
  }
}

std::string ValuePool::Draw(Random& random) const {
  return bytes_.substr(random.Below(kPoolBytes), value_bytes_);
}

}  // namespace flotilla::bench
