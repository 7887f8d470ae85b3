#include "server/core/redis/exec.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "node/api/errors.h"
#include "server/core/redis/channel_commands.h"
#include "server/core/redis/node_commands.h"
#include "server/core/redis/script_commands.h"
#include "server/core/redis/slot_routing.h"

namespace flotilla::server::redis {

namespace {

// Below cluster version 4 a transaction commits even if a reply does not fit. The shard's error
// advises a retry, which would repeat a write.
constexpr const char* kWriteReplyTooLarge =
    "-UNKNOWN the write has run, but the replies exceed 10 MiB\r\n";
// The shards do not tell which limit it was.
constexpr const char* kLimitsAcrossSlots =
    " Across slots, its size limit also applies to the rows that it writes and to its replies. A "
    "hash tag that puts its keys in one slot lifts the first of these limits.";

bool StaysIn(const Call& call, sharding::Slot slot) {
  const auto is_in = [slot](const std::string& key) { return sharding::SlotOf(key) == slot; };
  return std::ranges::all_of(call.watched, is_in, &kv::redis::WatchedKey::key) &&
         std::ranges::all_of(call.commands, [&](const Words& words) {
           return is_in(kv::redis::RoutingKeyOf(words));
         });
}

// Whether a call within one slot may need the limits of a transaction across slots.
bool IsLong(const Call& call, const kv::Limits& limits) {
  size_t bytes = 0;
  for (const Words& words : call.commands) bytes += kv::redis::RequestBytesOf(words);
  for (const kv::redis::WatchedKey& watched : call.watched) bytes += watched.key.size();
  return bytes > limits.max_command_bytes ||
         call.commands.size() + call.watched.size() > limits.max_batch_get;
}

// Each key needs a lock, so more of them would not commit in time.
absl::Status CheckKeyCount(const Call& call, const Service& service) {
  const size_t most = service.txn_limits().keys;
  if (!service.TxnsMayBeLarge() || call.commands.size() <= most) return absl::OkStatus();
  absl::flat_hash_set<std::string_view> keys;
  for (const Words& words : call.commands) keys.insert(kv::redis::RoutingKeyOf(words));
  kv::Validator check(*service.options.limits);
  check.Limit("a transaction, in keys,", keys.size(), most);
  return check.Finish();
}

kv::BeginTxn AsTxn(Call call, bool may_be_large) {
  kv::TxnBody body{.may_be_large = may_be_large};
  for (auto& [key, version] : std::exchange(call.watched, {})) {
    body.conditions.push_back(
        {.kind = kv::Condition::Kind::kVersion, .key = std::move(key), .version = version});
  }
  body.call = std::move(call);
  return {std::move(body)};
}

// Lives in a shared_ptr, which its request holds.
class Execution : public std::enable_shared_from_this<Execution> {
 public:
  Execution(Client& client, ReplyTo done) : client_(client), done_(std::move(done)) {}

  void Start(std::vector<Words> commands, std::vector<kv::redis::WatchedKey> watched) {
    bool needs_job = false;
    for (Words& words : commands) {
      Lookup found = LookUp(words);
      if (found.on_keys != nullptr && found.on_keys->LacksValue(words))
        found = {.error = WrongArity(words[0])};
      needs_job |= found.on_keys != nullptr && NeedsJob(*found.on_keys, words);
      has_script_ |= found.on_node != nullptr && IsScriptStep(*found.on_node);
      Queued& one = queued_.emplace_back(Queued{std::move(found), std::move(words)});
      if (!IsPublish(one.words)) continue;
      // The permission may have been revoked since the command was queued.
      if (const node::Error error = RefusePublish(client_, one.words); !error.ok())
        return done_(ToReply(error));
      one.messages = {one.words};
    }
    needs_job || has_script_ ? RunAsJob(std::move(watched)) : RunInShards(std::move(watched));
  }

 private:
  struct Queued {
    Lookup found;
    Words words;
    size_t replies = 0;  // that the shards or the job give it
    Parts parts{};
    std::vector<Words> messages{};  // to publish after the commit
    size_t first_message = 0;       // among those of the transaction
  };

  void RunInShards(std::vector<kv::redis::WatchedKey> watched) {
    Call call{.watched = std::move(watched), .is_transaction = true, .resp3 = client_.resp3};
    for (Queued& one : queued_) {
      if (one.found.on_keys == nullptr) continue;
      if (client_.service.gateway.budget().free() == 0 &&
          (!one.found.on_keys->Has(kv::redis::kWrites) ||
           MostBytesReturnedByWrite(client_, *one.found.on_keys, one.words) > 0)) {
        return done_(OverBudget(/*has_written=*/false));
      }
      one.parts = Divide(*one.found.on_keys, std::move(one.words));
      one.replies = one.parts.size();
      for (Part& part : one.parts) call.commands.push_back(std::move(part.words));
    }
    if (call.FirstKey() == nullptr) return Conclude({});
    call.RequireAllReplies(client_.service.gateway.node().cluster_version());
    spans_slots_ = !StaysIn(call, sharding::SlotOf(*call.FirstKey()));
    if (const absl::Status valid = CheckKeyCount(call, client_.service); !valid.ok())
      return Fail(node::InvalidRequest(valid));
    kv::Command command;
    const bool may_be_large = client_.service.TxnsMayBeLarge();
    if (spans_slots_ || (may_be_large && IsLong(call, *client_.service.options.limits))) {
      command.operation = AsTxn(std::move(call), may_be_large);
    } else {
      command.operation = std::move(call);
    }
    const absl::Status valid = kv::Validate(command, *client_.service.options.limits);
    if (!valid.ok()) return Fail(node::InvalidRequest(valid));
    const sharding::Slot slot = kv::SlotOf(command).value();
    client_.service.shards->Write(
        client_.AsSoleCaller(), slot, std::move(command.operation),
        [self = shared_from_this()](node::WriteReply reply) { self->OnWritten(std::move(reply)); });
  }

  void OnWritten(node::WriteReply reply) {
    if (!reply.error.ok()) return Fail(reply.error);
    if (reply.result.code != kv::ResultCode::kOk) {
      return done_(
          Error(std::string("EXECABORT Transaction discarded because it handles too much data.") +
                (spans_slots_ ? kLimitsAcrossSlots : "")));
    }
    if (!reply.result.conditions_held) return done_(kv::redis::NullArray(client_.resp3));
    std::vector<Reply> replies;
    for (kv::CommandResult& one : reply.result.nested) replies.push_back(*std::move(one.value));
    Conclude(std::move(replies));
  }

  void RunAsJob(std::vector<kv::redis::WatchedKey> watched) {
    std::vector<scripts::Step> steps;
    for (Queued& one : queued_) {
      scripts::Step step;
      if (one.found.on_keys != nullptr) {
        step.words = std::move(one.words);
      } else if (one.found.on_node == nullptr || !IsScriptStep(*one.found.on_node)) {
        continue;
      } else if (std::optional<Reply> error = MakeScriptStep(client_, one.words, step)) {
        one.found = {.error = *std::move(error)};
        continue;
      }
      steps.push_back(std::move(step));
      one.replies = 1;
    }
    spans_slots_ = !has_script_;
    RunJob(client_, std::move(steps), std::move(watched),
           [self = shared_from_this()](scripts::JobResult result) {
             for (size_t step = 0; Queued & one : self->queued_) {
               if (one.replies > 0) one.messages = std::move(result.messages[step++]);
             }
             if (!result.error.ok()) return self->Fail(result.error);
             if (!result.has_run) return self->done_(kv::redis::NullArray(self->client_.resp3));
             self->Conclude(std::move(result.replies));
           });
  }

  std::vector<Words> TakeMessages() {
    std::vector<Words> all;
    for (Queued& one : queued_) {
      one.first_message = all.size();
      std::ranges::move(one.messages, std::back_inserter(all));
    }
    return all;
  }

  void Fail(const node::Error& error) {
    AbandonPublish(client_, TakeMessages(), error);
    done_(spans_slots_ ? ErrorAcrossSlots(error) : ToReply(error));
  }

  void Conclude(std::vector<Reply> replies) {
    Publish(client_, TakeMessages(),
            [self = shared_from_this(),
             replies = std::move(replies)](const std::vector<Reply>& receivers) mutable {
              self->Answer(std::move(replies), receivers);
            });
  }

  // The other commands that concern no keys run now.
  void Answer(std::vector<Reply> replies, const std::vector<Reply>& receivers) {
    Reply all = ArrayHead(queued_.size());
    auto next = std::make_move_iterator(replies.begin());
    for (const Queued& one : queued_) {
      const size_t start = all.size();
      if (const kv::redis::Command* const command = one.found.on_keys) {
        const Reply own = Merge(*command, one.parts, PartReplies(next, next + one.replies));
        const bool is_lost = own == kv::redis::kReplyTooLarge && command->Has(kv::redis::kWrites);
        all.append(is_lost ? kWriteReplyTooLarge : std::string_view(own));
      } else if (one.replies > 0) {
        all += *next;
      } else if (one.found.on_node == nullptr) {
        all += one.found.error;
      } else if (IsPublish(one.words)) {
        all += receivers[one.first_message];
      } else {
        const bool has_room = all.size() <= kv::redis::kReplyBytesMax;
        all += has_room ? one.found.on_node->answer(client_, one.words) : kv::redis::kReplyTooLarge;
      }
      client_.service.limit_refusals.Note(std::string_view(all).substr(start), *client_.auth);
      next += one.replies;
    }
    done_(std::move(all));
  }

  Client& client_;
  ReplyTo done_;
  std::vector<Queued> queued_;
  bool has_script_ = false;
  bool spans_slots_ = false;  // only this makes it need cluster version 3
};

}  // namespace

void RunQueued(Client& client, std::vector<Words> commands,
               std::vector<kv::redis::WatchedKey> watched, ReplyTo done) {
  std::make_shared<Execution>(client, std::move(done))
      ->Start(std::move(commands), std::move(watched));
}

}  // namespace flotilla::server::redis
