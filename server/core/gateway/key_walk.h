// Reads a range of keys page by page and shard by shard, for callers that need no order across
// shards. One read is under way at a time, and a walk can be resumed from its position.
#ifndef FLOTILLA_SERVER_CORE_GATEWAY_KEY_WALK_H_
#define FLOTILLA_SERVER_CORE_GATEWAY_KEY_WALK_H_

#include <string>
#include <vector>

#include "kv/read.h"
#include "server/core/gateway/slot_fan_out.h"

namespace flotilla::server {

// The keys of some slots, from one key on.
struct SlotSpan {
  sharding::SlotRange slots;
  std::string from;
};
// What a walk has yet to read. It continues with the last span.
using WalkPosition = std::vector<SlotSpan>;

// A subclass sends the reads, takes the pages, and implements SlotFanOut::OnDone.
class KeyWalk : private SlotFanOut {
 public:
  // `page` is the template for every read; the walk sets its slots.
  void Walk(kv::ScanPage page, WalkPosition position);

 protected:
  void OnReply(node::ReadReply reply);
  // Goes on after a page, or ends the walk with an error.
  void Continue(const node::Error& error = {}) { OnAnswered(error); }
  // After OnDone with an error, repeats the read that has failed and goes on from there.
  void Resume() { Run(); }
  const WalkPosition& position() const { return position_; }

 private:
  // Sends the read, and passes its reply to OnReply.
  virtual void Read(kv::ScanPage page) = 0;
  // Calls Continue, now or later. If it does not, the walk stops here without OnDone.
  virtual void OnPage(kv::ReadResult page) = 0;

  std::vector<sharding::SlotRange> MissingSlots() final;
  void Send(std::vector<sharding::SlotRange> slot_ranges) final;

  kv::ScanPage page_;
  WalkPosition position_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GATEWAY_KEY_WALK_H_
