// Keeps the sessions that make writes exactly-once: one per shard, opened at the first write. A
// shard created by a split inherits its parent's sessions, so the client keeps using the parent's.
// A write gets its identity (session, sequence) once. If it were resent under another token, a
// delayed copy could apply it twice.
#ifndef FLOTILLA_CLIENT_CALLS_SESSION_MANAGER_H_
#define FLOTILLA_CLIENT_CALLS_SESSION_MANAGER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "client/calls/call_backlog.h"
#include "client/calls/pending_call.h"

namespace flotilla::client {

struct SessionLimits {
  // Unanswered and out-of-order answered writes per session; below what a shard remembers.
  size_t window = 2048;
  // A session that was idle for longer is not used again: the cluster may be about to expire it,
  // and a write that finds it expired cannot be repeated.
  Duration idle_limit = std::chrono::seconds(60);
};

class SessionManager {
 public:
  enum class Admission : uint8_t {
    kAdmitted,
    kWaits,        // in the shard's queue: for the session to open, or for room in it
    kNeedsSession  // waits, and the caller must open a session: Opened or OpeningFailed ends that
  };

  explicit SessionManager(const SessionLimits& limits) : limits_(limits) {}

  // Gives the write a place in the shard's session, unless it has one.
  Admission Admit(PendingCall& call, ShardId shard, MonoTime now);

  void Opened(ShardId shard, std::string token, MonoTime now);
  void OpeningFailed(ShardId shard);
  // Records why the shard's writes wait while the core retries opening the session.
  void OpeningDelayed(ShardId shard, const Status& why);
  // Returns that reason, or OK if none is known.
  Status OpeningError(ShardId shard) const;
  // `child` was split off `parent`, and has a session of its own only when it needs one.
  void Inherit(ShardId child, ShardId parent);
  // The shard does not know the session (any more): new writes take another one.
  void Drop(ShardId shard, const WriteSession& session);
  void DropAll();

  // The write will not be tried again under its session.
  void End(PendingCall& call);

  bool any_waits() const { return !awaited_.empty(); }
  // Pops a waiting write for which Admit can now make progress; null if there is none.
  // `late_before` is as in CallBacklog.
  PendingCall* NextReady(MonoTime late_before);
  // Moves the writes that wait for the shard, ready or not, to `writes`.
  void TakeWaiting(ShardId shard, CallQueue& writes) { shards_[shard].waiting.MoveAllTo(writes); }

 private:
  // A former `current`, which was blocked.
  struct Spare {
    std::shared_ptr<WriteSession> session;
    MonoTime used_at;
    bool inherited = false;

    bool HasRoom() const { return session->HasRoom(); }
  };
  struct ShardState {
    // Shared with the calls that use it and with shards related by a split.
    std::shared_ptr<WriteSession> current;
    MonoTime used_at{};      // when `current` was opened, or last admitted a write for this shard
    bool inherited = false;  // `current` was opened at the shard that this one was split off
    bool opening = false;
    Status delayed_by;  // the error that delays opening the session
    CallBacklog waiting;
    std::vector<Spare> spares;
  };

  // Whether the current session is blocked, and another one can take its place.
  static bool CanSwitch(const ShardState& state);
  // Leaves no current session if a new one must be opened.
  void Switch(ShardState& state, MonoTime now) const;

  // Whether another shard uses the same session and so may block its window.
  bool IsShared(const WriteSession& session) const;

  const SessionLimits limits_;
  std::map<ShardId, ShardState> shards_;
  // Includes every shard with waiting writes. The core asks for them after each event.
  std::set<ShardId> awaited_;
  // All shards share one sequence, so a write that moves with a split keeps its number.
  uint64_t next_sequence_ = 1;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_SESSION_MANAGER_H_
