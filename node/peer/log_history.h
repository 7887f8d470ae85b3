// Where each term begins in a replica's log. It outlasts the entries, so that two replicas can tell
// whether they have committed the same ones (decision 55). In Raft they always have, unless a disk
// has gone back in time and so let a leader be elected that lacks committed entries.
#ifndef FLOTILLA_NODE_PEER_LOG_HISTORY_H_
#define FLOTILLA_NODE_PEER_LOG_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/ids.h"
#include "raft/types.h"

namespace flotilla::node {

enum class Agreement : uint8_t { kUnknown, kSame, kDifferent };

// A history is empty before kv::kVersionWithKeptReplicas, and says nothing about the entries before
// its first term.
class LogHistory {
 public:
  static constexpr size_t kTermsMax = 128;

  // These two return whether the history has changed. The entries replace the log from the first of
  // them on.
  bool Append(std::span<const raft::Entry> entries);
  bool TruncateFrom(LogIndex index);
  // A crash may have kept a change of the history and lost the entries that caused it. `entries` is
  // the recovered log, which ends at `last`.
  void Reconcile(std::span<const raft::Entry> entries, LogIndex last);

  bool empty() const { return terms_.empty(); }
  LogHistory Newest(size_t terms) const;
  // The log must reach `index`. Returns none before the first term.
  Term TermAt(LogIndex index) const;
  // Compares the entries up to `index`, which both logs must reach.
  Agreement Compare(const LogHistory& other, LogIndex index) const;
  // Whether a term has had one leader in this log and another in that one. Raft would take their
  // entries for the same, committed or not.
  bool ShowsRivalLeaders(const LogHistory& other) const;
  // Orders two logs that differ, in a way that both sides agree on. Mostly the first is the one
  // that went on in the old term.
  bool Precedes(const LogHistory& other) const;
  // Whether the newest term's checksum is of this entry.
  bool HasChecksumOf(LogIndex index) const {
    return !empty() && index == terms_.back().index.next();
  }

  static void Fields(auto& self, auto& codec) {
    codec.AtMost(kTermsMax, self.terms_);
    codec.Require(self.IsSorted());
  }
  friend bool operator==(const LogHistory&, const LogHistory&) = default;

 private:
  struct TermStart {
    Term term;
    LogIndex index;
    // The checksum of the term's second entry, once there is one. A node that has forgotten its
    // vote can give a term a second leader, whose no-op is the same but whose next entry is not.
    std::optional<uint32_t> checksum{};

    bool HasOtherSecondEntry(const TermStart& other) const {
      return index == other.index && checksum && other.checksum && checksum != other.checksum;
    }
    static void Fields(auto& self, auto& codec) { codec(self.term, self.index, self.checksum); }
    friend bool operator==(const TermStart&, const TermStart&) = default;
  };

  bool IsSorted() const;
  // Returns null before the first term.
  const TermStart* Covering(LogIndex index) const;
  bool ContradictsUpTo(const LogHistory& other, LogIndex index) const;

  std::vector<TermStart> terms_;
};

// What a replica has committed.
struct CommittedLog {
  LogHistory history{};
  LogIndex commit{};

  Agreement Compare(const CommittedLog& other) const;
  static void Fields(auto& self, auto& codec) { codec(self.history, self.commit); }
};

// Precedes each vote request, each message of a leader to a member whose log it does not know, and
// the entry that gives a term its checksum.
struct HistoryReport {
  ShardId group;
  raft::Member from;
  raft::Member to;
  Term term;
  CommittedLog log;
  LogIndex leader_last_index;  // none unless the sender leads
  // The receiver has told this leader of committed entries beyond the end of the leader's log.
  bool is_receiver_ahead = false;
  // Chooses the channel, and is not encoded.
  bool precedes_append = false;

  static constexpr uint8_t kTags[] = {60};
  static void Fields(auto& self, auto& codec) {
    codec(self.group, self.from, self.to, self.term, self.log, self.leader_last_index,
          self.is_receiver_ahead);
  }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_LOG_HISTORY_H_
