// The fake client refuses the requests that a cluster refuses.
#ifndef FLOTILLA_CLIENT_SHELL_FAKE_FAKE_CHECKS_H_
#define FLOTILLA_CLIENT_SHELL_FAKE_FAKE_CHECKS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/kv_client.h"

namespace flotilla::client::fake {

// The limits of a real cluster (docs/limitations.md).
inline constexpr size_t kMaxKeyBytes = 4 << 10;
inline constexpr size_t kMaxValueBytes = 1 << 20;
inline constexpr size_t kMaxReadBytes = 4 << 20;
inline constexpr size_t kMaxOperations = 256;
inline constexpr size_t kMaxBatchGetKeys = 1000;
inline constexpr uint32_t kMaxPageSize = 1000;

inline Status Invalid(std::string message) {
  return Status(StatusCode::kInvalidArgument, std::move(message), reason::kInvalidRequest);
}

inline Status CheckKey(const std::string& key) {
  if (key.empty()) return Invalid("a key has at least one byte");
  if (key.size() <= kMaxKeyBytes) return Status();
  return Invalid("a key has at most " + std::to_string(kMaxKeyBytes) + " bytes, not " +
                 std::to_string(key.size()));
}

inline Status CheckValue(const std::string& value) {
  if (value.size() <= kMaxValueBytes) return Status();
  return Invalid("a value has at most " + std::to_string(kMaxValueBytes) + " bytes, not " +
                 std::to_string(value.size()));
}

// Keys and values within limits, and all keys in one hash slot.
class AtomicCheck {
 public:
  void Add(const std::string& key, const std::string& value) {
    if (status_.ok()) status_ = CheckKey(key);
    if (status_.ok()) status_ = CheckValue(value);
    if (!status_.ok()) return;
    const uint16_t slot = HashSlot(key);
    if (slot_.value_or(slot) != slot) {
      status_ = Invalid("all keys must share a hash slot: give them one {hash tag}");
    }
    slot_ = slot;
  }
  void Add(const std::vector<Mutation>& mutations) {
    operations_ += mutations.size();
    for (const Mutation& mutation : mutations) Add(mutation.key, mutation.value);
  }
  Status Finish() const {
    if (status_.ok() && operations_ > kMaxOperations) {
      return Invalid("at most " + std::to_string(kMaxOperations) + " operations, not " +
                     std::to_string(operations_));
    }
    return status_;
  }

 private:
  Status status_;
  std::optional<uint16_t> slot_;
  size_t operations_ = 0;
};

}  // namespace flotilla::client::fake

#endif  // FLOTILLA_CLIENT_SHELL_FAKE_FAKE_CHECKS_H_
