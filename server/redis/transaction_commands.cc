// MULTI, EXEC and WATCH. A transaction is one command in the log of its slot's shard.
#include <algorithm>
#include <utility>

#include "node/api/errors.h"
#include "server/redis/node_commands.h"
#include "server/redis/slot_routing.h"

namespace flotilla::server::redis {

namespace {

Reply Multi(Client& client, const Words& /*words*/) {
  if (client.transaction.has_value()) return Error("ERR MULTI calls can not be nested");
  client.transaction.emplace();
  return kOk;
}

Reply Unwatch(Client& client, const Words& /*words*/) {
  client.watched.clear();
  client.watch_failed = false;
  return kOk;
}

Reply Discard(Client& client, const Words& words) {
  if (!client.transaction.has_value()) return Error("ERR DISCARD without MULTI");
  client.transaction.reset();
  return Unwatch(client, words);
}

// Notes the versions, which the shard compares at EXEC. A client may have sent its EXEC already, so
// a WATCH that fails makes that one fail too.
void Watch(Client& client, const Words& words, ReplyTo done) {
  if (client.transaction.has_value()) return done(Error("ERR WATCH inside MULTI is not allowed"));
  const Words keys(words.begin() + 1, words.end());
  if (auto moved = Redirection(client, sharding::SlotOf(keys[0]), /*writes=*/true)) {
    client.watch_failed = true;
    return done(*moved);
  }
  client.service.shards->Read(
      client.AsCaller(), {.operation = kv::BatchGet{keys}}, node::ReadLevel::kLinearizable,
      [&client, keys, done = std::move(done)](const node::ReadReply& reply) mutable {
        client.watch_failed |= !reply.error.ok();
        if (!reply.error.ok()) return done(ToReply(reply.error));
        // EXEC refuses a list beyond the limit, so it need not grow further.
        for (size_t i = 0; i < keys.size() &&
                           client.watched.size() <= client.service.options.limits.max_batch_get;
             ++i) {
          if (std::ranges::count(client.watched, keys[i], &kv::redis::WatchedKey::key) > 0)
            continue;
          const std::optional<kv::Row>& row = reply.result.rows[i];
          client.watched.push_back({keys[i], row.has_value() ? row->version : 0});
        }
        done(kOk);
      });
}

Reply Aborted(const Client& client) { return client.resp3 ? Null(true) : "*-1\r\n"; }

// The shard's words for a lost reply advise a retry, which would repeat a write.
constexpr const char* kWriteReplyTooLarge =
    "-UNKNOWN the write has run, but the replies exceed 10 MiB\r\n";

// Of the commands on keys only the names remain, and the shard has their replies. The others run
// now.
Reply Conclude(Client& client, std::vector<Words>& commands, const kv::CommandResult& result) {
  if (result.code != kv::ResultCode::kOk)
    return Error("EXECABORT Transaction discarded because it handles too much data.");
  if (!result.conditions_held) return Aborted(client);
  Reply reply = ArrayHead(commands.size());
  size_t next = 0;
  for (Words& words : commands) {
    if (const kv::redis::Command* on_keys = kv::redis::FindCommand(words[0])) {
      const Reply& own = *result.nested[next++].value;
      const bool is_lost = own == kv::redis::kReplyTooLarge && on_keys->Has(kv::redis::kWrites);
      reply.append(is_lost ? kWriteReplyTooLarge : std::string_view(own));
    } else {
      const bool has_room = reply.size() <= kv::redis::kReplyBytesMax;
      reply += has_room ? LookUp(words).on_node->answer(client, words) : kv::redis::kReplyTooLarge;
    }
  }
  return reply;
}

bool StaysIn(const Call& call, sharding::Slot slot) {
  const auto is_in = [slot](const std::string& key) { return sharding::SlotOf(key) == slot; };
  return std::ranges::all_of(call.watched, is_in, &kv::redis::WatchedKey::key) &&
         std::ranges::all_of(call.commands, [&](const Words& words) { return is_in(words[1]); });
}

void Exec(Client& client, const Words& /*words*/, ReplyTo done) {
  if (!client.transaction.has_value()) return done(Error("ERR EXEC without MULTI"));
  Transaction transaction = *std::exchange(client.transaction, std::nullopt);
  Call call{
      .watched = std::exchange(client.watched, {}), .is_transaction = true, .resp3 = client.resp3};
  const bool watch_failed = std::exchange(client.watch_failed, false);
  if (transaction.has_error)
    return done(Error("EXECABORT Transaction discarded because of previous errors."));
  if (watch_failed) return done(Aborted(client));
  for (Words& words : transaction.commands) {
    if (kv::redis::FindCommand(words[0]) != nullptr)
      call.commands.push_back(std::exchange(words, Words{words[0]}));
  }
  if (call.FirstKey() == nullptr)
    return done(Conclude(client, transaction.commands, {.conditions_held = true}));
  const sharding::Slot slot = sharding::SlotOf(*call.FirstKey());
  if (!StaysIn(call, slot)) return done(kCrossSlot);
  kv::Command command{.operation = std::move(call)};
  const absl::Status valid = kv::Validate(command, client.service.options.limits);
  if (!valid.ok()) return done(ToReply(node::InvalidRequest(valid)));
  client.service.shards->Write(
      client.AsCaller(), slot, std::move(command.operation),
      [&client, commands = std::move(transaction.commands),
       done = std::move(done)](const node::WriteReply& reply) mutable {
        done(reply.error.ok() ? Conclude(client, commands, reply.result) : ToReply(reply.error));
      });
}

constexpr NodeCommand kTransactionCommands[] = {
    {"multi", 1, Multi},           {"exec", 1, nullptr, Exec}, {"discard", 1, Discard},
    {"watch", -2, nullptr, Watch}, {"unwatch", 1, Unwatch},
};

}  // namespace

std::span<const NodeCommand> TransactionCommands() { return kTransactionCommands; }

Reply Enqueue(Client& client, const Lookup& found, Words words) {
  Transaction& transaction = *client.transaction;
  transaction.bytes += BytesOf(words);
  std::optional<Reply> refusal;
  if (transaction.bytes > client.service.options.limits.max_command_bytes) {
    refusal = Error("ERR the transaction exceeds max-command-size");
  } else if (found.on_keys != nullptr) {
    std::vector<Part> parts;
    refusal = Route(client, *found.on_keys, words, parts);
  } else if (found.on_node->answer == nullptr) {
    refusal = Error("ERR Command not allowed inside a transaction");
  }
  transaction.has_error |= refusal.has_value();
  if (!transaction.has_error) {
    transaction.commands.push_back(std::move(words));
    transaction.kept_bytes = transaction.bytes;
  }
  return refusal.value_or("+QUEUED\r\n");
}

}  // namespace flotilla::server::redis
