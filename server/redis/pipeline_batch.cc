#include "server/redis/pipeline_batch.h"

#include <algorithm>

#include "node/api/errors.h"
#include "server/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

constexpr size_t kBytesMax = 1 << 20;

// A node's limits may be wider than those that the cluster was founded with.
node::Error ErrorOf(const node::WriteReply& reply) {
  if (!reply.error.ok() || reply.result.code == kv::ResultCode::kOk) return reply.error;
  return node::InvalidRequest(
      absl::InvalidArgumentError("the command exceeds the cluster's limits"));
}

}  // namespace

bool PipelineBatch::HasRoomFor(const Words& words) const {
  const kv::Limits& limits = client_.service.options.limits;
  return empty() || (commands_.size() < commands_max_ &&
                     bytes_ + BytesOf(words) <= std::min(kBytesMax, limits.max_command_bytes));
}

void PipelineBatch::Add(const kv::redis::Command& command, Words words) {
  bytes_ += BytesOf(words);
  Pending& pending = commands_.emplace_back(Pending{.command = &command});
  if (std::optional<Reply> refusal = Route(client_, command, std::move(words), pending.parts)) {
    return pending.replies.push_back(*std::move(refusal));
  }
  pending.replies.resize(pending.parts.size());
  if (pending.parts.size() > 1 && admission_ == nullptr) {
    admission_ = std::make_shared<JointAdmission>();
  }
  for (size_t i = 0; i < pending.parts.size(); ++i) {
    const sharding::Slot slot = pending.parts[i].slot;
    const auto [found, is_new] = group_of_slot_.emplace(slot.value, groups_.size());
    if (is_new) groups_.push_back({.slot = slot});
    Group& group = groups_[found->second];
    group.members.emplace_back(commands_.size() - 1, i);
    group.writes |= command.Has(kv::redis::kWrites);
  }
}

void PipelineBatch::Run(ReplyTo done) {
  done_ = std::move(done);
  groups_left_ = groups_.size();
  if (groups_.empty()) return Finish();
  for (Group& group : groups_) {
    if (!SendNatively(group)) Send(group);
  }
}

Words& PipelineBatch::WordsOf(const Group& group, size_t member) {
  const auto [command, part] = group.members[member];
  return commands_[command].parts[part].words;
}

// A plain put and a plain get have the node's fastest paths.
bool PipelineBatch::SendNatively(Group& group) {
  if (group.members.size() > 1) return false;
  Words& words = WordsOf(group, 0);
  ShardCaller& shards = *client_.service.shards;
  if (words.size() == 3 && (words[0] == "set" || words[0] == "mset")) {
    shards.Write(caller(), group.slot, kv::Put{std::move(words[1]), std::move(words[2])},
                 [this, &group](const node::WriteReply& reply) {
                   const node::Error error = ErrorOf(reply);
                   if (error.ok()) StoreReply(group, kOk);
                   Continue(group, error);
                 });
    return true;
  }
  if (words[0] != "get") return false;
  shards.Read(caller(), {.operation = kv::Get{std::move(words[1])}}, client_.read_level,
              [this, &group](const node::ReadReply& reply) {
                for (const std::optional<kv::Row>& row : reply.result.rows)
                  StoreReply(group, row->is_hash ? kv::redis::kWrongType : Bulk(row->value));
                if (reply.error.ok() && reply.result.rows.empty())
                  StoreReply(group, Null(client_.resp3));
                Continue(group, reply.error);
              });
  return true;
}

void PipelineBatch::Send(Group& group) {
  Call call{.resp3 = client_.resp3};
  call.commands.reserve(group.members.size());
  // The shard answers at least the first. The others may have to go again.
  call.commands.push_back(std::move(WordsOf(group, group.answered)));
  for (size_t i = group.answered + 1; i < group.members.size(); ++i)
    call.commands.push_back(WordsOf(group, i));
  Service& service = client_.service;
  if (group.writes) {
    return service.shards->Write(caller(), group.slot, std::move(call),
                                 [this, &group](node::WriteReply reply) {
                                   for (kv::CommandResult& one : reply.result.nested)
                                     StoreReply(group, *std::move(one.value));
                                   Continue(group, ErrorOf(reply));
                                 });
  }
  call.unix_ms = kv::UnixMillis(service.gateway.clock().WallNow());
  service.shards->Read(caller(), {.operation = kv::redis::ReadCall{std::move(call)}},
                       client_.read_level, [this, &group](node::ReadReply reply) {
                         for (std::optional<kv::Row>& row : reply.result.rows)
                           StoreReply(group, std::move(row->value));
                         Continue(group, reply.error);
                       });
}

void PipelineBatch::StoreReply(Group& group, Reply reply) {
  account_.Take(reply.size());
  const auto [command, part] = group.members[group.answered++];
  commands_[command].replies[part] = std::move(reply);
}

void PipelineBatch::Continue(Group& group, const node::Error& error) {
  if (error.ok() && group.answered < group.members.size()) return Send(group);
  while (group.answered < group.members.size()) StoreReply(group, ToReply(error));
  if (--groups_left_ == 0) Finish();
}

void PipelineBatch::Finish() {
  Reply all;
  for (Pending& pending : commands_)
    all += Merge(*pending.command, pending.parts, std::move(pending.replies));
  commands_max_ = std::clamp<size_t>(kBytesMax * commands_.size() / all.size(), 4,
                                     std::clamp<size_t>(2 * commands_.size(), 16, 128));
  account_.Release(account_.held());
  commands_.clear();
  groups_.clear();
  group_of_slot_.clear();
  admission_.reset();
  bytes_ = 0;
  std::exchange(done_, nullptr)(std::move(all));
}

}  // namespace flotilla::server::redis
