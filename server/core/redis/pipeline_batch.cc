#include "server/core/redis/pipeline_batch.h"

#include <algorithm>

#include "base/limit.h"
#include "node/api/errors.h"
#include "server/core/redis/node_commands.h"
#include "server/core/redis/script_commands.h"

namespace flotilla::server::redis {

namespace {

FLOTILLA_LIMIT(size_t, kBytesMax, 1 << 20, 16);
FLOTILLA_LIMIT(size_t, kCommandsMax, 128, 16);
// Has the traits by which a batch treats any script.
constexpr kv::redis::Command kAnyScript = {"eval", -3, nullptr, kv::redis::kWrites};

bool IsForLackOfSpace(const node::Error& error) {
  return error.outcome == node::Outcome::kNotApplied &&
         (error.reason == node::Reason::kDiskFull || error.reason == node::Reason::kQuotaExceeded);
}

}  // namespace

bool PipelineBatch::HasRoomFor(const Words& words) const {
  const kv::Limits& limits = *client_.service.options.limits;
  return empty() || (commands_.size() < commands_max_ &&
                     bytes_ + BytesOf(words) <= std::min(kBytesMax, limits.max_command_bytes));
}

bool PipelineBatch::Accepts(const kv::redis::Command& command, const Words& words) const {
  if (!HasRoomFor(words)) return false;
  // All groups run at once, and a write whose reply finds no room cannot be repeated.
  if (groups_.size() > 1 && groups_.size() * MostBytesReturnedByWrite(client_, command, words) >
                                client_.service.gateway.budget().free() / 2) {
    return false;
  }
  if (!is_confined_to_slot_ && !command.Has(kv::redis::kEnqueues)) return true;
  const sharding::Slot slot = sharding::SlotOf(command.RoutingKey(words));
  if (is_confined_to_slot_) return slot == groups_[0].slot && !command.SpansSlots(words);
  // Otherwise a worker could pop the id of a job that has not been stored yet.
  return std::ranges::none_of(
      groups_, [slot](const Group& group) { return group.writes && group.slot != slot; });
}

size_t PipelineBatch::CallMemoryOf(const kv::redis::Command& command, const Words& words) {
  if (!command.Has(kv::redis::kDivides)) return kCallBytes;
  return kCallBytes * std::min<size_t>(words.size() - 1, sharding::kSlotCount);
}

void PipelineBatch::Add(const kv::redis::Command& command, Words words) {
  bytes_ += BytesOf(words);
  Pending& pending = commands_.emplace_back(Pending{.command = &command});
  if (client_.service.gateway.budget().free() == 0 &&
      MostBytesReturnedByWrite(client_, command, words) > 0) {
    return pending.replies.push_back(OverBudget(/*has_written=*/false));
  }
  if (std::optional<Reply> refusal = Route(client_, command, std::move(words), pending.parts)) {
    return pending.replies.push_back(*std::move(refusal));
  }
  JoinGroups();
}

bool PipelineBatch::TryAddScript(sharding::Slot slot, const Words& words) {
  if (!HasRoomFor(words)) return false;
  Pending pending{.command = &kAnyScript, .script = std::make_unique<scripts::Step>()};
  std::optional<Reply> refusal = RefuseDeclaredKeys(client_, words);
  if (!refusal.has_value()) refusal = MakeScriptStep(client_, words, *pending.script);
  if (!refusal.has_value() &&
      (is_confined_to_slot_ || !pending.script->script->names_only_declared_keys)) {
    if (std::ranges::any_of(groups_, [slot](const Group& group) { return group.slot != slot; }))
      return false;
    is_confined_to_slot_ = true;
  }
  bytes_ += BytesOf(words);
  commands_.push_back(std::move(pending));
  if (refusal.has_value()) {
    commands_.back().replies.push_back(*std::move(refusal));
  } else {
    commands_.back().parts.push_back({.slot = slot});
    JoinGroups();
  }
  return true;
}

void PipelineBatch::JoinGroups() {
  Pending& pending = commands_.back();
  pending.parts_left = pending.parts.size();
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
    group.writes |= pending.command->Has(kv::redis::kWrites);
  }
}

void PipelineBatch::Run(Task done) {
  client_.service.running_batches[client_.id] = std::move(done);
  for (Group& group : groups_) {
    if (has_begun() && !MayGoOn(group)) continue;
    ++groups_left_;
    if (!SendNatively(group)) Send(group);
  }
  if (groups_left_ == 0) Finish();
}

const kv::redis::Command& PipelineBatch::NextCommandOf(const Group& group) const {
  return *commands_[group.members[group.answered].first].command;
}

Words& PipelineBatch::WordsOf(const Group& group, size_t member) {
  const auto [command, part] = group.members[member];
  return commands_[command].parts[part].words;
}

bool PipelineBatch::MayReadAgain(const Group& group) const {
  const size_t command = group.members[group.answered].first;
  return command != next_ && !commands_[command].command->Has(kv::redis::kWrites);
}

// The next command in order always goes on, so every run answers at least that one.
bool PipelineBatch::MayGoOn(const Group& group) const {
  return !group.is_done() && (group.members[group.answered].first == next_ || account_.room() > 0);
}

// A plain put and a plain get have the node's fastest paths.
bool PipelineBatch::SendNatively(Group& group) {
  if (group.members.size() > 1 || &NextCommandOf(group) == &kAnyScript) return false;
  Words& words = WordsOf(group, 0);
  ShardCaller& shards = *client_.service.shards;
  if (words.size() == 3 && (words[0] == "set" || words[0] == "mset")) {
    shards.Write(caller(), group.slot, kv::Put{std::move(words[1]), std::move(words[2])},
                 [this, &group](const node::WriteReply& reply) {
                   const node::Error error = ErrorOf(reply);
                   if (error.ok()) StoreReply(group, kOk);
                   Continue(group, error);
                 });
    // The parser can reuse this memory while it is still in the CPU's cache.
    words = Words();
    return true;
  }
  if (words[0] != "get") return false;
  std::string key = MayReadAgain(group) ? words[1] : std::move(words[1]);
  shards.Read(caller(), {.operation = kv::Get{std::move(key)}}, client_.read_level,
              [this, &group](const node::ReadReply& reply) {
                for (const std::optional<kv::Row>& row : reply.result.rows)
                  OnReply(group, row->is_collection() ? kv::redis::kWrongType : Bulk(row->value),
                          true);
                if (reply.error.ok() && reply.result.rows.empty())
                  StoreReply(group, Null(client_.resp3));
                Continue(group, reply.error);
              });
  return true;
}

size_t PipelineBatch::CountAlike(const Group& group) const {
  const auto is_script = [&](size_t member) {
    return commands_[group.members[member].first].command == &kAnyScript;
  };
  size_t end = group.answered + 1;
  while (end < group.members.size() && is_script(end) == is_script(group.answered)) ++end;
  return end - group.answered;
}

// The scripts take effect in order, but one that is refused may be answered before the others.
void PipelineBatch::RunScripts(Group& group) {
  struct Replies {
    std::vector<Reply> all;
    size_t missing;
  };
  // The first few show how large the replies are.
  FLOTILLA_LIMIT(size_t, kFewScripts, 8, 1);
  const bool has_small_replies =
      group.answered > 0 && !has_begun() && account_.held() < kBytesMax / kFewScripts;
  const size_t count = std::min(CountAlike(group), has_small_replies ? kCommandsMax : kFewScripts);
  const auto replies = std::make_shared<Replies>(Replies{std::vector<Reply>(count), count});
  for (size_t i = 0; i < count; ++i) {
    scripts::Step& script = *commands_[group.members[group.answered + i].first].script;
    RunOneStep(client_, std::move(script), [this, &group, replies, i](Reply reply) {
      account_.Take(reply.size());
      replies->all[i] = std::move(reply);
      if (--replies->missing > 0) return;
      for (Reply& one : replies->all) {
        account_.Release(one.size());
        StoreReply(group, std::move(one));
      }
      Continue(group, {});
    });
  }
}

void PipelineBatch::Send(Group& group) {
  if (&NextCommandOf(group) == &kAnyScript) return RunScripts(group);
  Call call{.resp3 = client_.resp3};
  const kv::redis::Command& first = NextCommandOf(group);
  const size_t count = group.no_space.empty() ? CountAlike(group) : 1;
  call.commands.reserve(count);
  // The shard answers at least the first, unless the others lack space. Those may have to go again.
  const bool has_others = group.no_space.empty() && group.answered + 1 < group.members.size();
  const bool may_outlive_refusal = has_others && group.writes && !first.Has(kv::redis::kGrows);
  if (!may_outlive_refusal && !MayReadAgain(group))
    call.commands.push_back(std::move(WordsOf(group, group.answered)));
  while (call.commands.size() < count)
    call.commands.push_back(WordsOf(group, group.answered + call.commands.size()));
  Service& service = client_.service;
  if (group.no_space.empty() ? group.writes : first.Has(kv::redis::kWrites)) {
    return service.shards->Write(caller(), group.slot, std::move(call),
                                 [this, &group](node::WriteReply reply) {
                                   auto& results = reply.result.nested;
                                   for (kv::CommandResult& one : results)
                                     OnReply(group, *std::move(one.value), &one == &results.back());
                                   Continue(group, ErrorOf(reply));
                                 });
  }
  // A read sees the writes before it in its pipeline.
  const node::ReadLevel level = group.writes ? node::ReadLevel::kLinearizable : client_.read_level;
  service.shards->Read(caller(), {.operation = kv::redis::ReadCall{std::move(call)}}, level,
                       [this, &group](node::ReadReply reply) {
                         auto& rows = reply.result.rows;
                         for (std::optional<kv::Row>& row : rows)
                           OnReply(group, std::move(row->value), &row == &rows.back());
                         Continue(group, reply.error);
                       });
}

void PipelineBatch::OnReply(Group& group, Reply reply, bool is_last) {
  if (reply.size() > kSmallReplyBytes) {
    if (is_last && account_.room() == 0 && MayReadAgain(group)) return;
    const Pending& pending = commands_[group.members[group.answered].first];
    reply = WithinBudget(client_, std::move(reply), pending.command->Has(kv::redis::kWrites));
  }
  StoreReply(group, std::move(reply));
}

void PipelineBatch::StoreReply(Group& group, Reply reply) {
  const auto [command, part] = group.members[group.answered++];
  Pending& pending = commands_[command];
  --pending.parts_left;
  pending.reply_bytes += reply.size();
  if (pending.parts.size() > 1 && pending.reply_bytes > kv::redis::kReplyBytesMax) {
    ReleaseReplies(pending);
    pending.replies = PartReplies(1, kv::redis::kReplyTooLarge);
    return account_.Take(pending.replies[0].size());
  }
  account_.Take(reply.size());
  pending.replies[part] = std::move(reply);
}

void PipelineBatch::ReleaseReplies(const Pending& pending) {
  // A command that was refused at once has no reply in the account.
  if (pending.reply_bytes == 0) return;
  size_t bytes = 0;
  for (const Reply& reply : pending.replies) bytes += reply.size();
  account_.Release(bytes);
}

void PipelineBatch::Continue(Group& group, const node::Error& error) {
  if (!IsForLackOfSpace(error) || !group.writes) {
    while (!error.ok() && !group.is_done()) StoreReply(group, ToReply(error));
  } else if (group.no_space.empty() && group.answered + 1 < group.members.size()) {
    group.no_space = ToReply(error);
  } else {
    StoreReply(group, ToReply(error));
  }
  while (!group.no_space.empty() && !group.is_done() && NextCommandOf(group).Has(kv::redis::kGrows))
    StoreReply(group, group.no_space);
  if (MayGoOn(group)) return Send(group);
  if (--groups_left_ == 0) Finish();
}

void PipelineBatch::Finish() {
  for (; next_ < commands_.size() && commands_[next_].parts_left == 0; ++next_) {
    Pending& pending = commands_[next_];
    ReleaseReplies(pending);
    const Reply reply = Merge(*pending.command, pending.parts, std::move(pending.replies));
    reply_bytes_ += reply.size();
    append_reply_(reply);
  }
  if (next_ == commands_.size()) {
    commands_max_ = std::clamp<size_t>(kBytesMax * next_ / reply_bytes_, 4,
                                       std::clamp<size_t>(2 * next_, 16, kCommandsMax));
    commands_.clear();
    // An idle connection must not keep the tables of a command over thousands of slots.
    const bool was_cross_slot = groups_.size() > kCommandsMax;
    groups_.clear();
    if (was_cross_slot) groups_.shrink_to_fit();
    group_of_slot_.clear();
    admission_.reset();
    is_confined_to_slot_ = false;
    next_ = bytes_ = reply_bytes_ = 0;
  }
  client_.service.running_batches.extract(client_.id).mapped()();
}

}  // namespace flotilla::server::redis
