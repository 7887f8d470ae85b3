// The rules of name resolution: what is remembered of each name, and when the system is asked for
// it. A look-up takes as long as it takes, and its answer is never thrown away; nobody waits for
// one who has an older answer.
#ifndef FLOTILLA_BASE_NET_NAME_BOOK_H_
#define FLOTILLA_BASE_NET_NAME_BOOK_H_

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/net/name_resolver.h"

namespace flotilla {

// The system's look-up of names, as a port.
class NameLookup {
 public:
  enum class Family { kAny, kIPv4 };

  virtual ~NameLookup() = default;
  // Whether it has begun. If so it ends in NameBook::OnAnswer, once, later than this call.
  virtual bool Begin(const std::string& name, Family family) = 0;
};

// Not thread-safe: its owner guards it.
class NameBook {
 public:
  using Addresses = std::vector<std::string>;

  // Older answers are asked for again when they are used.
  static constexpr Duration kFresh = std::chrono::seconds(10);
  // Name servers that ignore questions for IPv6 delay the common answer by many seconds. So after
  // this time IPv4 is asked for alone, too.
  static constexpr Duration kIPv4Alone = std::chrono::milliseconds(250);
  // An answer that takes longer is complained of.
  static constexpr Duration kSlow = std::chrono::seconds(2);
  // Between two look-ups of a name that does not resolve: doubling from the least to the most.
  static constexpr Duration kPauseLeast = std::chrono::milliseconds(100);
  static constexpr Duration kPauseMost = std::chrono::seconds(2);
  // Between two look-ups of a host that does not answer where it was.
  static constexpr Duration kMoved = std::chrono::seconds(1);
  // Whoever wanted to know a name has lost interest.
  static constexpr Duration kForgotten = std::chrono::seconds(30);
  static constexpr size_t kNamesMax = 1000;

  // Both outlive the book.
  NameBook(const Clock& clock, NameLookup& lookup) : clock_(clock), lookup_(lookup) {}

  HostAddresses Find(const std::string& name);
  void OnAnswer(const std::string& name, NameLookup::Family family,
                absl::StatusOr<Addresses> answer);
  void ReportUnreachable(const std::string& name, const std::string& address);
  std::vector<UnresolvedName> Unresolved() const;

 private:
  struct Entry {
    Addresses addresses;       // of the last good answer
    std::string failure;       // of the last look-up that ended; empty when that was good
    int failures = 0;          // in a row
    bool asking = false;       // for any family
    bool asking_ipv4 = false;  // alone, because the other takes long
    bool answered = false;     // by anything good, since begun_at
    MonoTime begun_at{};       // the last question for any family
    MonoTime asked_at{};       // the last question
    MonoTime ask_at{};         // the next one, if somebody wants to know then
    MonoTime used_at{};
  };

  // Null when the book is full of names that are being looked up.
  Entry* FindOrAdd(const std::string& name);
  void AskIfDue(const std::string& name, Entry& entry);
  void Ask(const std::string& name, NameLookup::Family family, Entry& entry);
  void NoteFailure(Entry& entry, std::string why);
  std::string ComplaintOf(const Entry& entry) const;

  const Clock& clock_;
  NameLookup& lookup_;
  std::map<std::string, Entry> entries_;
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_NET_NAME_BOOK_H_
