// Pipelined commands on keys that run together. Those of one slot travel as one call, and so keep
// their order. Different slots proceed side by side, except around pushes and scripts.
// Adjacent scripts on one slot share commits.
//
// Nobody knows beforehand how large the replies are. If they outgrow their share of the budget for
// answers, the batch hands over those that are next in order, and leaves the rest to another run.
#ifndef FLOTILLA_SERVER_CORE_REDIS_PIPELINE_BATCH_H_
#define FLOTILLA_SERVER_CORE_REDIS_PIPELINE_BATCH_H_

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "server/core/redis/slot_routing.h"

namespace flotilla::server::redis {

class PipelineBatch {
 public:
  using AppendReply = absl::AnyInvocable<void(std::string_view)>;

  PipelineBatch(Client& client, AppendReply append_reply)
      : client_(client),
        append_reply_(std::move(append_reply)),
        account_(client.service.gateway.budget()) {}

  bool empty() const { return commands_.empty(); }
  // A run has left commands for the next one. Nothing may be added until they are answered.
  bool has_begun() const { return next_ > 0; }
  // Whether the command may join, or must wait until the batch has run.
  bool Accepts(const kv::redis::Command& command, const Words& words) const;
  void Add(const kv::redis::Command& command, Words words);
  // Returns false if the script must wait until the batch has run.
  bool TryAddScript(sharding::Slot slot, const Words& words);
  // Appends the replies to one or more commands, in order, and then runs `done`.
  void Run(Task done);

  // The memory of the calls to the shards: the most that a command adds, and the batch's own.
  static size_t CallMemoryOf(const kv::redis::Command& command, const Words& words);
  size_t call_memory() const { return groups_.size() * kCallBytes; }
  size_t memory() const { return bytes_ + call_memory(); }

 private:
  struct Pending {
    const kv::redis::Command* command;
    Parts parts;
    PartReplies replies;  // one for each part, or a refusal
    size_t parts_left = 0;
    size_t reply_bytes = 0;  // of the parts so far, also those that were dropped
    std::unique_ptr<scripts::Step> script{};
  };
  // The parts of one slot. Each is named by its command's position and its own.
  struct Group {
    bool is_done() const { return answered == members.size(); }

    sharding::Slot slot;
    absl::InlinedVector<std::pair<size_t, size_t>, 1> members;
    size_t answered = 0;
    bool writes = false;
    // Set once a full disk or quota has refused the call. The parts that need space then get this
    // reply, and the others go one by one.
    Reply no_space;
  };

  Caller caller() const { return client_.AsSoleCaller(admission_); }
  bool HasRoomFor(const Words& words) const;
  const kv::redis::Command& NextCommandOf(const Group& group) const;
  Words& WordsOf(const Group& group, size_t member);
  // Whether the group's next reply is one that the batch can do without, and read again later.
  bool MayReadAgain(const Group& group) const;
  bool MayGoOn(const Group& group) const;
  // Puts the parts of the last command into the groups of their slots.
  void JoinGroups();
  // How many of the group's next members are all scripts, or all other commands.
  size_t CountAlike(const Group& group) const;
  void RunScripts(Group& group);
  void Send(Group& group);
  bool SendNatively(Group& group);
  // `is_last`: the shard has run nothing of the group behind this part.
  void OnReply(Group& group, Reply reply, bool is_last);
  void StoreReply(Group& group, Reply reply);
  void ReleaseReplies(const Pending& pending);
  void Continue(Group& group, const node::Error& error);
  void Finish();

  Client& client_;
  AppendReply append_reply_;
  AnswerAccount account_;
  std::vector<Pending> commands_;
  size_t next_ = 0;  // the first command whose reply has not been appended
  std::vector<Group> groups_;
  absl::flat_hash_map<uint16_t, size_t> group_of_slot_;
  // The batch passes a rate limit as a whole if one of its commands has several parts.
  std::shared_ptr<JointAdmission> admission_;
  // A script may use keys that it has not declared, so no other slot may run beside its own.
  bool is_confined_to_slot_ = false;
  size_t bytes_ = 0;
  size_t reply_bytes_ = 0;
  // This grows while replies are small, because their size is unknown beforehand.
  size_t commands_max_ = 16;
  size_t groups_left_ = 0;  // in this run
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_PIPELINE_BATCH_H_
