// The messages of the Broadcaster (broadcaster.h).
#ifndef FLOTILLA_NODE_PEER_BROADCAST_MESSAGES_H_
#define FLOTILLA_NODE_PEER_BROADCAST_MESSAGES_H_

#include <cstdint>
#include <string>

namespace flotilla::node {

struct Broadcast {
  // kGoodbye is the last heartbeat of a node that stops in order. kLastHeard is about a third
  // node, whose id is the payload: its `process` has ended or is silent, and had reached `number`.
  enum class Kind : uint8_t { kMessage = 1, kHeartbeat = 2, kGoodbye = 3, kLastHeard = 4 };
  Kind kind = Kind::kMessage;
  uint64_t process = 0;  // of the sender, whose numbers begin at 1 after each start
  uint64_t number = 0;   // a heartbeat has that of the last message sent
  uint64_t settled = 0;  // the messages up to this one will not be sent again
  std::string payload{};

  static constexpr uint8_t kTags[] = {42};
  static void Fields(auto& self, auto& codec) {
    codec(self.kind, self.process, self.number, self.settled, self.payload);
    codec.Require(self.kind >= Kind::kMessage && self.kind <= Kind::kLastHeard);
  }
};

// Repeats the process and the number of the broadcast.
struct BroadcastAnswer {
  bool is_to_heartbeat = false;
  uint64_t process = 0;
  uint64_t number = 0;
  std::string payload{};

  static constexpr uint8_t kTags[] = {43};
  static void Fields(auto& self, auto& codec) {
    codec(self.is_to_heartbeat, self.process, self.number, self.payload);
  }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_BROADCAST_MESSAGES_H_
