// Reads keys page by page and shard by shard, and follows the shards as they split.
#ifndef FLOTILLA_SERVER_REDIS_KEY_WALK_H_
#define FLOTILLA_SERVER_REDIS_KEY_WALK_H_

#include <memory>
#include <string>

#include "server/redis/service.h"

namespace flotilla::server::redis {

// Lives in a shared_ptr, which the read under way holds.
class KeyWalk : public std::enable_shared_from_this<KeyWalk> {
 public:
  KeyWalk(Client& client, ReplyTo done) : client_(client), done_(std::move(done)) {}
  virtual ~KeyWalk() = default;

  // All keys, or for a client that follows MOVED, those of this node's slots.
  static ScanPosition Everything(const Client& client);
  // Leaves out what the literal start of `pattern` rules out.
  void Begin(ScanPosition position, const std::string& pattern = "*");

 protected:
  // Calls Continue or Finish, now or later.
  virtual void OnPage(kv::ReadResult page) = 0;
  virtual Reply Result() = 0;
  virtual Reply Failure(const node::Error& error) { return ToReply(error); }

  Caller caller() const { return {*client_.auth, admission_}; }
  void Continue();
  void Finish(Reply reply) { done_(std::move(reply)); }

  Client& client_;
  ScanPosition position_;
  kv::ScanPage page_{.keys_only = true};

 private:
  void Advance(const kv::ReadResult& page);

  const std::shared_ptr<JointAdmission> admission_ = std::make_shared<JointAdmission>();
  ReplyTo done_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_KEY_WALK_H_
