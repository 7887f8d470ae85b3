// Exactly-once sessions (Raft dissertation 6.3, generalized to many writes in flight): their
// registration, their recorded answers, and their expiry and eviction.
//
// Memory holds only an index that is derived from the session rows, so a restarted replica decides
// as the others do. Answers stay in their rows until a retry asks for one.
//
// Every entry that uses a session writes one row, keyed by (session, entry), with the answers that
// it gave. The newest row also holds the session's last use and its acknowledged_below. An older
// row is deleted once all its answers are acknowledged.
#ifndef FLOTILLA_KV_SESSIONS_SESSIONS_H_
#define FLOTILLA_KV_SESSIONS_SESSIONS_H_

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/fair_share.h"
#include "base/ids.h"
#include "kv/command.h"
#include "kv/commands/limits.h"
#include "kv/result.h"
#include "kv/rows/entry_budget.h"
#include "kv/rows/pending_rows.h"
#include "kv/rows/rows.h"
#include "storage/engine.h"

namespace flotilla::kv {

// A session's place in the index. Lives until the session ends.
class Session {
 public:
  const SessionToken& token() const { return token_; }
  uint64_t acknowledged_below() const { return acknowledged_below_; }

 private:
  friend class Sessions;

  struct HeldAnswer {
    uint64_t sequence = 0;
    LogIndex entry;     // whose row has it
    size_t offset = 0;  // in that row's answers
  };
  struct HeldRow {
    LogIndex entry;
    uint32_t unacknowledged = 0;
    uint64_t bytes = 0;
    std::string unwritten{};  // the row itself, until its batch ends
  };

  SessionToken token_;
  std::string user_;
  uint64_t acknowledged_below_ = 0;
  // The session's first command in the last entry that used it.
  LogIndex used_entry_;
  uint32_t used_position_ = 0;
  Duration used_time_{0};
  std::deque<HeldAnswer> answers_;  // sorted by sequence, none below acknowledged_below_
  std::deque<HeldRow> rows_;        // sorted by entry; the last is that of used_entry_
  uint64_t bytes_ = 0;              // of rows_
  std::string new_answers_;         // given by the entry that is being applied
};

class Sessions {
 public:
  explicit Sessions(const SessionLimits& limits) : limits_(limits) {}
  Sessions(const Sessions&) = delete;
  Sessions& operator=(const Sessions&) = delete;

  // Rebuilds the index from the rows. Fails with kDataLoss or kUnimplemented.
  absl::Status Load(const storage::StateReader& state);
  // Copies the index of `other`, which must be between two batches.
  void CopyFrom(const Sessions& other);

  // Every entry with commands is bracketed by these two. `time` is session time and never goes
  // back. BeginEntry deletes a bounded number of rows of expired sessions. An expired session whose
  // rows remain counts as unknown.
  void BeginEntry(LogIndex entry, Duration time, PendingRows& rows);
  // Makes a row for each session that the entry used.
  void EndEntry(PendingRows& rows);
  // Writes those of the batch's rows that are still needed.
  void EndBatch(PendingRows& rows);

  // Registers a session, and evicts another if there are too many.
  void Open(const SessionToken& token, uint32_t position, PendingRows& rows,
            std::string_view user = {});
  // Registers a session of a backup with its answers, unless it is known. kDataLoss when those are
  // malformed.
  absl::Status Adopt(const SessionToken& token, uint32_t position, uint64_t acknowledged_below,
                     std::string_view answers, PendingRows& rows);
  bool empty() const { return by_use_.empty(); }
  // Finds a session, counts it as used by the command at `position` of the entry, and forgets
  // answers below `acknowledged_below`. Null when unknown or expired.
  Session* Use(const SessionToken& token, uint32_t position, uint64_t acknowledged_below,
               PendingRows& rows);
  // Like Use, but first registers a cluster-wide session that is new to this shard. That may evict
  // another session.
  Session* UseOrOpen(const SessionToken& token, uint32_t position, uint64_t acknowledged_below,
                     PendingRows& rows, std::string_view user);
  void Close(Session* session, PendingRows& rows);

  // Returns the recorded answer, if any. Fails with kDataLoss if its row is gone or malformed.
  absl::StatusOr<std::optional<CommandResult>> FindAnswer(const Session& session, uint64_t sequence,
                                                          const PendingRows& rows,
                                                          EntryBudget& budget);
  // Whether a write with this identity is a retry, whose answer FindAnswer would read.
  bool HoldsAnswer(const WriteIdentity& identity) const;
  // With `ignores_bytes`, only the number of answers counts.
  bool HasRoom(const Session& session, bool ignores_bytes, size_t promised_answers = 0) const;
  // Precondition: this entry has used the session, and no answer is recorded for `sequence`.
  void Record(Session* session, uint64_t sequence, const CommandResult& result);

 private:
  // From the least to the most recently used. Those that the current entry used are at the end.
  using ByUse = std::list<Session>;

  // Whether the token is of a cluster-wide session that this shard has certainly never registered.
  bool IsNew(const SessionToken& token) const;
  bool Expired(const Session& session) const;
  void MarkUsed(ByUse::iterator session, uint32_t position, PendingRows& rows);
  void Acknowledge(Session* session, uint64_t below, PendingRows& rows);
  // Counts one answer in the entry's row as acknowledged.
  void ReleaseAnswer(Session* session, LogIndex entry, PendingRows& rows);
  void DropRow(Session* session, const std::deque<Session::HeldRow>::iterator& row,
               PendingRows& rows);
  // Forgets the least recently used session of the user who holds the most.
  void Evict(uint64_t Usage::*measure, PendingRows& rows);
  // Returns the number of rows that it deleted.
  size_t Forget(ByUse::iterator session, PendingRows& rows);
  // The answers that the entry gave; a view that is valid until the next call.
  absl::StatusOr<std::string_view> AnswersOf(const Session& session, LogIndex entry,
                                             const PendingRows& rows, EntryBudget& budget);
  absl::Status LoadRow(std::string_view key, std::string_view value);
  void FinishLoad();

  const SessionLimits& limits_;  // owned by the replica's AppliedState
  ByUse by_use_;
  absl::flat_hash_map<SessionToken, ByUse::iterator> by_token_;
  std::map<WatermarkId, LogIndex> watermarks_;
  UsageByUser usage_;  // the sessions, and the bytes of their rows

  LogIndex entry_;
  Duration time_{0};
  // Caches the last row read within this entry, because retries arrive in bursts.
  std::string read_row_key_;
  std::string read_row_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_SESSIONS_SESSIONS_H_
