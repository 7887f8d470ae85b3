// MULTI, EXEC and WATCH. exec.h runs the queued commands.
#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "node/api/errors.h"
#include "server/core/redis/channel_commands.h"
#include "server/core/redis/exec.h"
#include "server/core/redis/node_commands.h"
#include "server/core/redis/script_commands.h"
#include "server/core/redis/slot_routing.h"

namespace flotilla::server::redis {

namespace {

constexpr const char* kWatchesOtherDatabase =
    "-ERR keys of another database are watched, and a transaction can use only one\r\n";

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

// EXEC refuses a list beyond the limit, so it need not grow further.
void NoteVersions(Client& client, const Words& keys, const kv::ReadResult& read) {
  const size_t most = client.service.options.limits->max_batch_get;
  for (size_t i = 0; i < keys.size() && client.watched.size() <= most; ++i) {
    if (std::ranges::count(client.watched, keys[i], &kv::redis::WatchedKey::key) > 0) continue;
    client.watched.push_back({keys[i], read.rows[i].has_value() ? read.rows[i]->version : 0});
  }
}

std::optional<Reply> RefuseWatchCount(const Client& client, size_t count) {
  kv::Validator check(*client.service.options.limits);
  check.Limit("a call, in watched keys,", count, check.limits().max_batch_get);
  if (check.ok()) return std::nullopt;
  return ToReply(node::InvalidRequest(check.Finish()));
}

// Notes the versions, which the shards compare at EXEC. A client may have sent its EXEC already, so
// a WATCH that fails makes that one fail too.
void Watch(Client& client, const Words& words, ReplyTo done) {
  if (client.transaction.has_value()) return done(Error("ERR WATCH inside MULTI is not allowed"));
  std::optional<Reply> refusal = RefuseWatchCount(client, words.size() - 1);
  if (!refusal.has_value())
    refusal = Redirection(client, sharding::SlotOf(words[1]), /*writes=*/true);
  if (client.watched.empty()) client.watched_database = client.database;
  if (client.watched_database != client.database) refusal = kWatchesOtherDatabase;
  client.watch_failed |= refusal.has_value();
  if (refusal.has_value()) return done(*std::move(refusal));
  std::map<sharding::Slot, Words> by_slot;
  for (size_t i = 1; i < words.size(); ++i) by_slot[sharding::SlotOf(words[i])].push_back(words[i]);
  struct Reads {
    size_t left;
    ReplyTo done;
    Reply reply = kOk;
  };
  const auto reads = std::make_shared<Reads>(Reads{by_slot.size(), std::move(done)});
  const auto admission = std::make_shared<JointAdmission>();
  for (const auto& [slot, keys] : by_slot) {
    client.service.shards->Read(client.AsCaller(admission), {.operation = kv::BatchGet{keys}},
                                node::ReadLevel::kLinearizable,
                                [&client, reads, asked = keys](const node::ReadReply& reply) {
                                  if (reply.error.ok()) {
                                    NoteVersions(client, asked, reply.result);
                                  } else {
                                    client.watch_failed = true;
                                    reads->reply = ToReply(reply.error);
                                  }
                                  if (--reads->left == 0) reads->done(std::move(reads->reply));
                                });
  }
}

void Exec(Client& client, const Words& /*words*/, ReplyTo done) {
  if (!client.transaction.has_value()) return done(Error("ERR EXEC without MULTI"));
  Transaction transaction = *std::exchange(client.transaction, std::nullopt);
  std::vector<kv::redis::WatchedKey> watched = std::exchange(client.watched, {});
  const bool watch_failed = std::exchange(client.watch_failed, false);
  if (transaction.has_error)
    return done(Error("EXECABORT Transaction discarded because of previous errors."));
  if (watch_failed) return done(kv::redis::NullArray(client.resp3));
  if (!watched.empty() && client.watched_database != client.database)
    return done(kWatchesOtherDatabase);
  if (auto refusal = RefuseWatchCount(client, watched.size())) return done(*std::move(refusal));
  RunQueued(client, std::move(transaction.commands), std::move(watched), std::move(done));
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
  if (found.on_node != nullptr && words[0] == "select" &&
      words[1] != std::to_string(client.database)) {
    client.database = kNoDatabase;
    refusal = Error("ERR a transaction cannot change the database; send SELECT before MULTI");
  } else if (transaction.bytes > client.service.options.limits->max_command_bytes) {
    refusal = Error("ERR the transaction exceeds max-command-size");
  } else if (found.on_keys != nullptr) {
    Parts parts;
    if (!found.on_keys->LacksValue(words)) refusal = Route(client, *found.on_keys, words, parts);
  } else if (IsScriptStep(*found.on_node)) {
    refusal = RefuseDeclaredKeys(client, words);
  } else if (IsPublish(words)) {
    if (const node::Error error = RefusePublish(client, words); !error.ok())
      refusal = ToReply(error);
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
