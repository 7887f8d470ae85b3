// What clients did and saw. A call is what a client asked for at once. What is judged are its
// parts: each concerns keys of one hash slot, and happened at one moment.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"

namespace flotilla::simulation {

enum class OpKind : uint8_t {
  kRead,
  kWrite,
  kDelete,
  kCas,
  kIncrement,
  kAppend,
  // Of the keys from `key` up to `argument` (empty: to the last), all of one slot.
  kCount,
  kDeleteRange,
};

// What the client knows when the operation is over.
enum class OpFate : uint8_t {
  kOk,    // it happened, with this result
  kFail,  // it did not happen
  kInfo,  // nobody knows: it may happen at any later time, or never
  kOver,  // it happened by its end, or never will
};

// What a row must be for a conditional write to happen.
struct RowCondition {
  enum class Kind : uint8_t { kAbsent, kExists, kVersion, kValue };
  Kind kind = Kind::kAbsent;
  std::string key;
  uint64_t version = 0;  // 0: absent
  std::string value;

  // That it is as somebody saw it.
  static RowCondition Unchanged(std::string key, const std::optional<std::string>& seen) {
    if (!seen.has_value()) return {.kind = Kind::kAbsent, .key = std::move(key)};
    return {.kind = Kind::kValue, .key = std::move(key), .value = *seen};
  }
};

struct Operation {
  uint32_t process = 0;  // the logical client; does one call at a time
  std::string key;
  OpKind kind = OpKind::kRead;
  // Of kWrite, kAppend and kCas: what is written. Of kIncrement: the delta, as text.
  std::string argument;
  // Of kCas, and of the same key.
  RowCondition condition;
  Duration invoked{};
  Duration completed{};  // of an info, when the client gave up
  OpFate fate = OpFate::kInfo;

  // With kOk. Of kRead: what was there. Of kIncrement: the new number. Of a kCas that did not hold
  // and saw why: what was there instead. Of kCount and kDeleteRange: how many, as text.
  std::optional<std::string> value;
  // Of kCas and kDelete: whether the condition held (the key was there).
  bool held = true;
  // Of kDelete: whether the key was there is not known.
  bool blind = false;
  bool saw = false;
  // Of kRead: only whether there is a row, and which, was asked for; `value` is empty if there is.
  bool keys_only = false;
  // Of the row that was written or read; 0 when absent or unknown.
  uint64_t version = 0;
  // Of the write that made the row that was read; 0 when absent or unknown.
  uint64_t created_version = 0;
  // Of kDeleteRange: the first key that was left; empty: none was.
  std::string next;
  std::string error;  // with kFail and kInfo

  // A stale read: by the replica's word no more than `lag` behind, on its own clock.
  bool stale = false;
  Duration lag{};
  // Of a scan: the page that told it. What one page tells of keys that share a slot is of one
  // state.
  uint32_t view = 0;
};

// Why a write that was understood, and found nothing wrong with its conditions, did nothing.
enum class Refusal : uint8_t { kNone, kNotANumber, kOverflow, kTooLarge };

// What a page that counts keys, of any slots, has told of those from `from` up to `to`.
struct RangeCount {
  std::string from;
  std::string to;  // empty: to the last
  uint64_t count = 0;
  Duration invoked{};
  Duration completed{};
  // Of states that are as old as they like, each for itself: it tells nothing.
  bool stale = false;
};

enum class CallKind : uint8_t { kSingle, kBatch, kTransaction, kReadMany, kScan };

struct HistoryCall {
  CallKind kind = CallKind::kSingle;
  uint32_t process = 0;
  size_t recorded = 0;  // of one that was read from a file: its number there (recording.h)
  Duration invoked{};
  Duration completed{};
  OpFate fate = OpFate::kInfo;
  std::string error;
  // Of a transaction: all must hold for `operations` to happen, else `otherwise` does.
  std::vector<RowCondition> conditions;
  std::vector<Operation> operations;
  std::vector<Operation> otherwise;

  // Of what shares a slot: the hash tag.
  std::string tag;
  // Of a transaction: whether its conditions held.
  bool held = true;
  // With kOk: nothing happened, because of the operation at this place, of whichever side.
  Refusal refusal = Refusal::kNone;
  size_t refused_operation = 0;
  // Of a scan: the range that was looked at, and what came, in order.
  std::string from;
  std::string to;
  bool reverse = false;
  std::vector<std::pair<std::string, std::string>> rows;
  std::vector<RangeCount> counts;

  // What ran, of a call that was answered and not refused.
  std::vector<Operation>& ran() { return held ? operations : otherwise; }
  const std::vector<Operation>& ran() const { return held ? operations : otherwise; }
  // Says of all that belongs to it when it was and what became of it, unless a part knows that
  // better (kOver).
  void Stamp(OpFate fate, Duration invoked, Duration completed);
  // Whether operations of this side may have run.
  bool MayHaveRun(const std::vector<Operation>& side) const {
    return fate != OpFate::kFail && (fate != OpFate::kOk || &side == &ran());
  }
};

// What decides in which slot a key is: what stands in its first braces, or all of it.
std::string_view TagOf(std::string_view key);

class History {
 public:
  using Calls = std::vector<HistoryCall>;

  void Add(HistoryCall call);

  // In the order of their ends.
  const Calls& calls() const { return calls_; }
  // What happened in one slot each, by tag. Of a scan, what it saw of that slot at one moment.
  const std::map<std::string, Calls>& slots() const { return slots_; }

  // How many calls may or may not have happened of which no later answer would tell: their values
  // have no marks (hindsight.h).
  size_t obscure_writes(const std::string& tag) const;

  // What somebody saw who looks into the store at any time, and asks nobody: reads of one slot.
  void AddWitness(HistoryCall call);
  const std::map<std::string, Calls>& witnessed() const { return witnessed_; }
  // Of a slot, with what clients did there.
  Calls WithWitness(const std::string& tag) const;

 private:
  void AddPages(const HistoryCall& scan);

  Calls calls_;
  std::map<std::string, Calls> slots_;
  std::map<std::string, Calls> witnessed_;
  std::map<std::string, size_t> obscure_writes_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_HISTORY_H_
