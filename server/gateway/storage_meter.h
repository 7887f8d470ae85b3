// Measures what each user with a limit on stored bytes has: all keys that the user may write.
//
// A put never reads the row that it replaces (decision 7), so only a walk can tell. The meter walks
// for a fiftieth of the time at most.
#ifndef FLOTILLA_SERVER_GATEWAY_STORAGE_METER_H_
#define FLOTILLA_SERVER_GATEWAY_STORAGE_METER_H_

#include <string>
#include <vector>

#include "node/node.h"
#include "server/access/guard.h"
#include "server/gateway/key_walk.h"

namespace flotilla::server {

// Lives on the node's executor.
class StorageMeter final : private KeyWalk {
 public:
  StorageMeter(Guard& guard, node::Node& node, Executor& executor)
      : guard_(guard), node_(node), executor_(executor) {}

  void Start() { BeginNextUser(); }

 private:
  void BeginNextUser();
  void BeginNextRange();

  void Read(kv::ScanPage page) override;
  void OnPage(kv::ReadResult page) override;
  void OnDone(const node::Error& error) override;

  Guard& guard_;
  node::Node& node_;
  Executor& executor_;
  std::string user_;
  std::vector<KeySet::Range> ranges_;  // of the user, still to be walked
  uint64_t bytes_ = 0;
  uint64_t walked_bytes_ = 0;  // of all users in this round
  MonoTime round_began_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GATEWAY_STORAGE_METER_H_
