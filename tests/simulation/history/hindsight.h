// What later answers tell of earlier writes. Whoever wants a history judged quickly has its clients
// put a mark into what they write: "<", a name that is never used again, ">". Where a mark is read,
// its write has happened, and what stands up to it is what that write left behind. So most writes
// whose end is unknown have one place where they can have been, or were never seen.
#ifndef FLOTILLA_TESTS_SIMULATION_HISTORY_HINDSIGHT_H_
#define FLOTILLA_TESTS_SIMULATION_HISTORY_HINDSIGHT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/clock.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/history/text_digest.h"

namespace flotilla::simulation {

class Hindsight {
 public:
  // Of one slot. The calls outlive it.
  explicit Hindsight(const History::Calls& calls);

  struct Write {
    TextDigest becomes;    // the whole value
    uint64_t version = 0;  // 0: unknown
  };
  // Null: nobody saw what the operation wrote, or it has no mark.
  const Write* Find(const Operation* op) const;
  // When the first answer that shows something of the call was there; none: there is no such one.
  std::optional<Duration> HappenedBy(size_t call) const;
  // Whether some answer had this mark, or some condition named it.
  bool IsKnown(std::string_view mark) const { return known_marks_.contains(mark); }

  // With its brackets; empty: there is none.
  static std::string_view MarkIn(std::string_view value);

 private:
  struct Author {
    const Operation* op = nullptr;
    size_t call = 0;
    bool unique = true;
  };
  using Place = std::pair<std::string_view, std::string_view>;  // key and mark

  void NoteAuthors(const HistoryCall& call, size_t number);
  void NoteAnswers(const HistoryCall& call);
  void NoteConditions(const HistoryCall& call);
  void NoteValue(const Operation& seen, Duration completed);
  // Null when there is none, or several.
  const Author* AuthorOf(std::string_view key, std::string_view mark) const;

  absl::flat_hash_map<Place, Author> authors_;
  absl::flat_hash_map<const Operation*, Write> writes_;
  std::map<size_t, Duration> happened_by_;
  std::set<std::string, std::less<>> known_marks_;
  // Versions of writes that have answers, and keys to which something empty may have been appended:
  // that gives a row a new version and leaves the last mark where it is.
  std::set<uint64_t> answered_versions_;
  std::set<std::string_view> with_empty_appends_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_HISTORY_HINDSIGHT_H_
