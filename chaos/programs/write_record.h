// Writes whose outcome is known from the record alone: puts of keys that nobody else writes, and
// increments of a counter of its own. Reading them back in the end shows every acknowledged put
// that is lost and every increment that was lost or happened twice.
#ifndef FLOTILLA_CHAOS_PROGRAMS_WRITE_RECORD_H_
#define FLOTILLA_CHAOS_PROGRAMS_WRITE_RECORD_H_

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "chaos/programs/call_window.h"
#include "flotilla/kv_client.h"

namespace flotilla::chaos {

// How long a caller waits after a failed write, so that it does not flood a failing store.
inline constexpr std::chrono::milliseconds kPauseAfterFailure{10};

// What reading back has shown.
struct WriteVerdict {
  uint64_t acked = 0;     // writes that were acknowledged
  uint64_t unknown = 0;   // writes of which the client could not tell
  uint64_t lost = 0;      // acknowledged ones that are missing
  uint64_t repeated = 0;  // writes that happened more than once, or although they were refused
};

// What a record writes. No other record may use the same keys.
struct WritePattern {
  // The key of a put is one of these, in turn, followed by the put's number. Not empty.
  std::vector<std::string> put_prefixes;
  std::string counter_key;
};

// One thread writes; the answers come on any.
class WriteRecord {
 public:
  explicit WriteRecord(WritePattern pattern) : pattern_(std::move(pattern)) {}

  bool NextIsIncrement() const;
  std::string NextKey() const { return NextIsIncrement() ? pattern_.counter_key : PutKey(puts()); }
  // Sends the next write. The result is the counter's new value for an increment, and 0 for a put.
  // The record must outlive the answer.
  Future<StatusOr<int64_t>> WriteNext(KvClient& client);

  // Adds to `verdict` what the store holds of this. All writes must be answered. What `window`
  // says afterwards is whether all could be read.
  void Verify(KvClient& client, CallWindow& window, WriteVerdict& verdict);

 private:
  static constexpr uint64_t kWritesPerIncrement = 4;
  enum class Fate : uint8_t { kPending, kAcknowledged, kRefused, kUnknown };

  uint64_t puts() const { return writes_ - writes_ / kWritesPerIncrement; }
  std::string PutKey(uint64_t number) const;
  static std::string PutValue(uint64_t number) { return "written as " + std::to_string(number); }
  Future<StatusOr<int64_t>> Put(KvClient& client);
  Future<StatusOr<int64_t>> Increment(KvClient& client);
  void VerifyPuts(KvClient& client, CallWindow& window);
  void VerifyCounter(KvClient& client, CallWindow& window);

  const WritePattern pattern_;
  uint64_t writes_ = 0;  // of the writing thread

  Mutex mu_;
  std::vector<Fate> puts_ ABSL_GUARDED_BY(mu_);
  uint64_t increments_acknowledged_ ABSL_GUARDED_BY(mu_) = 0;
  std::set<int64_t> counter_values_ ABSL_GUARDED_BY(mu_);  // that increments have returned
  uint64_t increments_unknown_ ABSL_GUARDED_BY(mu_) = 0;
  WriteVerdict verdict_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_CHAOS_PROGRAMS_WRITE_RECORD_H_
