// What a replica without state asks of the other members (decision 56). It repeats its requests
// until it is repaired.
#ifndef FLOTILLA_NODE_PEER_REPAIR_MESSAGES_H_
#define FLOTILLA_NODE_PEER_REPAIR_MESSAGES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "node/peer/log_history.h"
#include "raft/types.h"

namespace flotilla::node {

// The answer is a SnapshotOffer.
struct CopyRequest {
  ShardId group;
  raft::Member from;
  LogIndex at_least;

  static constexpr uint8_t kTags[] = {66};
  static void Fields(auto& self, auto& codec) { codec(self.group, self.from, self.at_least); }
};

// Asks for the commands of consecutive entries of one term.
struct EntryRequest {
  ShardId group;
  raft::Member from;
  Term term;
  LogIndex first;
  LogIndex last;

  static constexpr uint8_t kTags[] = {67};
  static void Fields(auto& self, auto& codec) {
    codec(self.group, self.from, self.term, self.first, self.last);
    codec.Require(self.first <= self.last);
  }
};

// Has the first of those commands, and perhaps all.
struct EntryAnswer {
  ShardId group;
  raft::Member from;
  Term term;
  LogIndex first;
  std::vector<std::string> commands;
  LogHistory history;  // of the sender's log

  static constexpr uint8_t kTags[] = {68};
  static void Fields(auto& self, auto& codec) {
    codec(self.group, self.from, self.term, self.first, self.commands, self.history);
  }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_REPAIR_MESSAGES_H_
