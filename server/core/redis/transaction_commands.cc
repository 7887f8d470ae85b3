// MULTI, EXEC and WATCH. exec.h runs the queued commands.
#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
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

std::optional<Reply> RefuseWatched(const Service& service, size_t count, size_t key_bytes) {
  kv::Validator check(*service.options.limits);
  const kv::TxnLimits most = service.txn_limits();
  check.Limit("a call, in watched keys,", count,
              service.TxnsMayBeLarge() ? most.keys : check.limits().max_batch_get);
  check.Limit("a transaction, in bytes,", key_bytes, most.bytes);
  if (check.ok()) return std::nullopt;
  return ToReply(node::InvalidRequest(check.Finish()));
}

std::optional<Reply> RefuseWatched(const Service& service, const WatchedKeys& watched) {
  return RefuseWatched(service, watched.size(), watched.key_bytes());
}

// Returns the keys in lists that one read can take.
std::vector<Words> ListsToRead(const Words& watch, const kv::Limits& limits) {
  std::map<sharding::Slot, size_t> open_list;
  std::vector<Words> lists;
  for (size_t i = 1; i < watch.size(); ++i) {
    size_t& list = open_list.try_emplace(sharding::SlotOf(watch[i]), lists.size()).first->second;
    if (list == lists.size() || lists[list].size() == limits.max_batch_get) {
      list = lists.size();
      lists.emplace_back();
    }
    lists[list].push_back(watch[i]);
  }
  return lists;
}

// Notes the versions, which the shards compare at EXEC. A client may have sent its EXEC already, so
// a WATCH that fails makes that one fail too.
void Watch(Client& client, const Words& words, ReplyTo done) {
  if (client.transaction.has_value()) return done(Error("ERR WATCH inside MULTI is not allowed"));
  std::optional<Reply> refusal = RefuseWatched(client.service, words.size() - 1, /*key_bytes=*/0);
  if (!refusal.has_value())
    refusal = Redirection(client, sharding::SlotOf(words[1]), /*writes=*/true);
  if (client.watched.empty()) client.watched_database = client.database;
  if (client.watched_database != client.database) refusal = kWatchesOtherDatabase;
  client.watch_failed |= refusal.has_value();
  if (refusal.has_value()) return done(*std::move(refusal));
  std::vector<Words> lists = ListsToRead(words, *client.service.options.limits);
  std::vector<kv::ReadOperation> reads;
  reads.reserve(lists.size());
  for (const Words& keys : lists) reads.emplace_back(kv::BatchGet{keys});
  const auto reply = std::make_shared<Reply>(kOk);
  auto take = [&client, reply, lists = std::move(lists)](size_t list, const node::ReadReply& read) {
    if (!read.error.ok()) {
      client.watch_failed = true;
      *reply = ToReply(read.error);
      return false;
    }
    // EXEC refuses keys beyond the limit, so they need not grow further.
    if (RefuseWatched(client.service, client.watched).has_value()) return false;
    for (size_t i = 0; const std::optional<kv::Row>& row : read.result.rows)
      client.watched.Add(lists[list][i++], row.has_value() ? row->version : 0);
    return true;
  };
  client.service.shards->ReadAll(
      client.AsCaller(std::make_shared<JointAdmission>()), std::move(reads), std::move(take),
      [reply, done = std::move(done)]() mutable { done(std::move(*reply)); });
}

void Exec(Client& client, const Words& /*words*/, ReplyTo done) {
  if (!client.transaction.has_value()) return done(Error("ERR EXEC without MULTI"));
  Transaction transaction = *std::exchange(client.transaction, std::nullopt);
  const WatchedKeys watched = std::exchange(client.watched, {});
  const bool watch_failed = std::exchange(client.watch_failed, false);
  if (transaction.has_error)
    return done(Error("EXECABORT Transaction discarded because of previous errors."));
  if (watch_failed) return done(kv::redis::NullArray(client.resp3));
  if (!watched.empty() && client.watched_database != client.database)
    return done(kWatchesOtherDatabase);
  if (auto refusal = RefuseWatched(client.service, watched)) return done(*std::move(refusal));
  RunQueued(client, std::move(transaction.commands), watched.List(), std::move(done));
}

constexpr NodeCommand kTransactionCommands[] = {
    {"multi", 1, Multi},           {"exec", 1, nullptr, Exec}, {"discard", 1, Discard},
    {"watch", -2, nullptr, Watch}, {"unwatch", 1, Unwatch},
};

}  // namespace

std::span<const NodeCommand> TransactionCommands() { return kTransactionCommands; }

Reply Enqueue(Client& client, const Lookup& found, Words words) {
  Transaction& transaction = *client.transaction;
  transaction.bytes += kv::redis::RequestBytesOf(words);
  const size_t most_bytes = client.service.txn_limits().bytes;
  std::optional<Reply> refusal;
  if (found.on_node != nullptr && words[0] == "select" &&
      words[1] != std::to_string(client.database)) {
    client.database = kNoDatabase;
    refusal = Error("ERR a transaction cannot change the database; send SELECT before MULTI");
  } else if (transaction.bytes > most_bytes) {
    refusal = Error(absl::StrCat("ERR the transaction exceeds ", most_bytes, " bytes"));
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
  } else if (IsReport(*found.on_node) && ++transaction.reports > kReportsInMultiMax) {
    refusal = kTooManyReports;
  }
  transaction.has_error |= refusal.has_value();
  if (!transaction.has_error) {
    transaction.memory += BytesOf(words);
    transaction.commands.push_back(std::move(words));
  }
  return refusal.value_or("+QUEUED\r\n");
}

}  // namespace flotilla::server::redis
