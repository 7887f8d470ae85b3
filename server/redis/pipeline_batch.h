// Pipelined commands on keys that run together. Those of one slot travel as one call, and so keep
// their order. Different slots proceed side by side.
#ifndef FLOTILLA_SERVER_REDIS_PIPELINE_BATCH_H_
#define FLOTILLA_SERVER_REDIS_PIPELINE_BATCH_H_

#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "server/redis/slot_routing.h"

namespace flotilla::server::redis {

class PipelineBatch {
 public:
  explicit PipelineBatch(Client& client)
      : client_(client), account_(client.service.gateway.budget()) {}

  bool empty() const { return commands_.empty(); }
  bool HasRoomFor(const Words& words) const;
  void Add(const kv::redis::Command& command, Words words);
  // Hands over all replies, in order. The batch is empty again by then.
  void Run(ReplyTo done);

 private:
  struct Pending {
    const kv::redis::Command* command;
    std::vector<Part> parts;
    std::vector<Reply> replies;  // one for each part, or a refusal
  };
  // The parts of one slot. Each is named by its command's position and its own.
  struct Group {
    sharding::Slot slot;
    std::vector<std::pair<size_t, size_t>> members;
    size_t answered = 0;
    bool writes = false;
  };

  Caller caller() const { return client_.AsCaller(admission_); }
  Words& WordsOf(const Group& group, size_t member);
  void Send(Group& group);
  bool SendNatively(Group& group);
  void StoreReply(Group& group, Reply reply);
  void Continue(Group& group, const node::Error& error);
  void Finish();

  Client& client_;
  AnswerAccount account_;
  std::vector<Pending> commands_;
  std::vector<Group> groups_;
  absl::flat_hash_map<uint16_t, size_t> group_of_slot_;
  // The batch passes a rate limit as a whole if one of its commands has several parts.
  std::shared_ptr<JointAdmission> admission_;
  size_t bytes_ = 0;
  // This grows while replies are small, because their size is unknown beforehand.
  size_t commands_max_ = 16;
  size_t groups_left_ = 0;
  ReplyTo done_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_PIPELINE_BATCH_H_
