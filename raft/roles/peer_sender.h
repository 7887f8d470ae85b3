// What a leader sends to one peer in one flush: appends within the peer's window, a heartbeat, or
// the request for a snapshot.
#ifndef FLOTILLA_RAFT_ROLES_PEER_SENDER_H_
#define FLOTILLA_RAFT_ROLES_PEER_SENDER_H_

#include "raft/member/member_state.h"
#include "raft/messages.h"
#include "raft/roles/progress.h"

namespace flotilla::raft {

class PeerSender {
 public:
  // Every message carries `read_round`. A peer that `is_leaving` gets entries, but never a
  // snapshot.
  PeerSender(MemberState& state, Progress& progress, ReadCounter read_round, bool is_leaving)
      : state_(state), progress_(progress), read_round_(read_round), is_leaving_(is_leaving) {}

  // Adds all that is due to the member's outputs.
  void SendAll();

 private:
  bool SendAppends();
  bool SendAppend();
  bool SendEmptyAppend();
  bool SendEntries(Term prev_term);
  void RequestSnapshot();
  bool NeedsHeartbeat() const;
  void SendHeartbeat();

  MemberState& state_;
  Progress& progress_;
  const ReadCounter read_round_;
  const bool is_leaving_;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_RAFT_ROLES_PEER_SENDER_H_
