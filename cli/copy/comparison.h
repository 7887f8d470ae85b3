// Compares all keys of a following copy, and writes nothing. A key may differ because its change
// is on the way, so it counts only if the source then reports no change of it.
#ifndef FLOTILLA_CLI_COPY_COMPARISON_H_
#define FLOTILLA_CLI_COPY_COMPARISON_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/copy/key_sync.h"
#include "cli/copy/skipped_keys.h"

namespace flotilla::cli::copy {

class Comparison {
 public:
  struct Findings {
    std::map<std::string, KeyResult> different;
    ReasonsByKey skipped;
  };

  // `excluded` outlives the comparison. Unless it has found a difference, it lists no keys after
  // `deadline`.
  Comparison(const Sides& sides, const Prefixes& excluded, MonoTime deadline);

  // Does a bounded amount of work, and may be repeated after an error. Precondition: all changes
  // that OnChanges has seen are applied.
  absl::StatusOr<Findings> Step();
  void OnChanges(const Changes& changes);

  // Whether Step has nothing to do until more changes are reported.
  bool awaits_changes() const;
  bool is_done() const { return !lists_more() && unread_.empty() && suspects_.empty(); }
  bool has_deadline() const { return deadline_ != MonoTime::max(); }
  MonoTime began() const { return began_; }
  uint64_t compared_keys() const { return compared_keys_; }

 private:
  struct Suspect {
    KeyResult result;
    MonoTime read_at;
    bool is_repeated = false;
  };

  bool lists_more() const { return !is_listed_ && sides_.clock.Now() < deadline_; }
  absl::Status ListPage();
  // Returns the count of the leading keys that it has compared.
  absl::StatusOr<size_t> Compare(Keys keys, Findings& findings);

  const Sides sides_;
  const Prefixes& excluded_;
  const MonoTime began_;
  MonoTime deadline_;
  KeySync sync_;
  bool lists_target_ = false;
  bool is_listed_ = false;
  std::string cursor_;
  std::vector<std::string> unread_;
  uint64_t compared_keys_ = 0;
  std::map<std::string, Suspect> suspects_;
  MonoTime reported_until_;
};

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_COMPARISON_H_
