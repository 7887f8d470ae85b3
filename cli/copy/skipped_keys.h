// Counts the source's keys that cannot be copied, in bounded memory.
#ifndef FLOTILLA_CLI_COPY_SKIPPED_KEYS_H_
#define FLOTILLA_CLI_COPY_SKIPPED_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace flotilla::cli::copy {

using ReasonsByKey = std::map<std::string, std::string>;
using CountsByReason = std::map<std::string, uint64_t>;

// The counts are exact while all names fit into memory. A further key counts only when a scan finds
// it, because it would otherwise count again with each of its changes.
class SkippedKeys {
 public:
  // An empty reason says that the key is gone, or can be copied now. Returns whether to report it.
  bool Update(const std::string& key, const std::string& reason, bool is_scan);

  const CountsByReason& counts() const { return counts_; }
  // Returns all keys, if they are few enough for a checkpoint.
  std::optional<ReasonsByKey> AllIfFew() const;

 private:
  ReasonsByKey reasons_;
  size_t bytes_ = 0;
  bool has_overflowed_ = false;
  CountsByReason counts_;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_SKIPPED_KEYS_H_
