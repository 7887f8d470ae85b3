#include "server/core/redis/channel_commands.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/commands/validator.h"
#include "node/api/errors.h"

namespace flotilla::server::redis {

namespace {

using ChannelAction = ChannelRequest::Action;
using Reach = ChannelBus::Reach;

UserQuota* ChannelQuotaOf(const Client& client) {
  Guard* const guard = client.service.gateway.guard();
  return guard == nullptr ? nullptr : guard->LimitedQuotaOf(client.auth->user());
}

node::Error TakeChannelRate(const Client& client, uint64_t requests) {
  UserQuota* const quota = ChannelQuotaOf(client);
  if (quota == nullptr) return {};
  return quota->Take(requests, 0, client.service.gateway.clock().Now()).value_or(node::Error());
}

node::Error RefuseChannelUse(const Client& client, node::Action action, ChannelKind kind,
                             std::span<const std::string> names) {
  const Guard* const guard = client.service.gateway.guard();
  // This comes first, because a node that is still joining does not know the cluster version.
  if (guard != nullptr && !guard->IsCertain()) return node::NotAuthorized(guard->CheckCertain());
  node::Error refusal = client.service.channels.RefuseUse();
  for (const std::string& name : names) {
    if (refusal.ok()) refusal = RefuseChannel(client, action, kind, name);
  }
  return refusal;
}

// Confirmations are pushed like messages, so the commands themselves have empty replies.
bool ConfirmSubscription(Client& client, ChannelKind kind, const std::string& command,
                         const Reply& name) {
  const auto& names = client.subscriber.names;
  const size_t count = kind == kShardChannel
                           ? names[kind].size()
                           : names[kChannel].size() + names[kChannelPattern].size();
  return PushTo(client, absl::StrCat(kv::redis::PushHead(3, client.resp3), Bulk(command), name,
                                     Count(count)));
}

template <ChannelKind Kind>
void Subscribe(Client& client, const Words& words, ReplyTo done) {
  const std::span<const std::string> names = std::span(words).subspan(1);
  node::Error refusal = RefuseChannelUse(client, node::Action::kRead, Kind, names);
  if (refusal.ok()) refusal = client.service.subscriptions.RefuseToAdd(client, Kind, names);
  if (refusal.ok()) refusal = TakeChannelRate(client, names.size());
  if (!refusal.ok()) return done(ToReply(refusal));
  client.service.channels.DeliverHeld();
  // That may have disconnected the client.
  if (client.quits) return done("");
  for (const std::string& name : names) {
    client.service.subscriptions.Add(client, Kind, name);
    if (!ConfirmSubscription(client, Kind, words[0], Bulk(name))) break;
  }
  done("");
}

template <ChannelKind Kind>
void Unsubscribe(Client& client, const Words& words, ReplyTo done) {
  Words names(words.begin() + 1, words.end());
  if (names.empty()) {
    for (const Subscription* const one : client.subscriber.names[Kind])
      names.emplace_back(one->name());
  }
  if (names.empty()) ConfirmSubscription(client, Kind, words[0], Null(client.resp3));
  for (const std::string& name : names) {
    client.service.subscriptions.Remove(client, Kind, name);
    if (!ConfirmSubscription(client, Kind, words[0], Bulk(name))) break;
  }
  done("");
}

ChannelKind KindPublishedTo(const Words& words) {
  return words[0] == "publish" ? kChannel : kShardChannel;
}

node::Error RefuseMessage(const Client& client, const Words& words) {
  kv::Validator check(*client.service.options.limits);
  check.Value(words[2]);
  if (!check.ok()) return node::InvalidRequest(check.Finish());
  return RefuseChannelUse(client, node::Action::kWrite, kChannel, std::span(words).subspan(1, 1));
}

void PublishOne(Client& client, const Words& words, ReplyTo done) {
  if (const node::Error refusal = RefusePublish(client, words); !refusal.ok())
    return done(ToReply(refusal));
  Publish(client, {words}, [done = std::move(done)](std::vector<Reply> replies) mutable {
    done(std::move(replies[0]));
  });
}

// A client that follows MOVED asks every master itself.
void AskAboutChannels(Client& client, std::vector<ChannelRequest> requests, ChannelBus::Done done) {
  client.service.channels.Run(client.auth->user(),
                              client.redirect ? Reach::kThisNode : Reach::kAllNodes,
                              std::move(requests), std::move(done));
}

template <ChannelKind Kind>
void CountSubscribers(Client& client, const Words& words, ReplyTo done) {
  const std::span<const std::string> names = std::span(words).subspan(2);
  node::Error refusal = RefuseChannelUse(client, node::Action::kRead, Kind, names);
  if (refusal.ok()) refusal = TakeChannelRate(client, names.size());
  if (!refusal.ok()) return done(ToReply(refusal));
  std::vector<ChannelRequest> requests;
  for (const std::string& name : names) requests.push_back({ChannelAction::kCount, Kind, name});
  AskAboutChannels(client, std::move(requests),
                   [words, done = std::move(done)](const ChannelResults& results) mutable {
                     Reply reply = ArrayHead(2 * results.counts.size());
                     for (size_t i = 0; i < results.counts.size(); ++i)
                       reply += Bulk(words[i + 2]) + Count(results.counts[i]);
                     done(std::move(reply));
                   });
}

// Shows only the names that the user may read. Of patterns, Redis tells just the number.
Reply ChannelListReply(const Client& client, ChannelKind kind, const ChannelResults& results) {
  const Guard* const guard = client.service.gateway.guard();
  Reply items;
  size_t count = 0;
  for (const std::string& name : results.names) {
    if (guard != nullptr &&
        !guard->Allows(client.auth->user(), node::Action::kRead, name, /*database=*/0))
      continue;
    items += Bulk(name);
    ++count;
  }
  if (results.counts[0] > 0 || items.size() > kv::redis::kReplyBytesMax)
    return kv::redis::kReplyTooLarge;
  return kind == kChannelPattern ? Count(count) : ArrayHead(count) + items;
}

template <ChannelKind Kind>
void ListChannels(Client& client, const Words& words, ReplyTo done) {
  if (words.size() > 3) {
    return done(Error(absl::StrCat("ERR unknown subcommand or wrong number of arguments for '",
                                   words[1], "'. Try PUBSUB HELP.")));
  }
  const std::string pattern = words.size() == 3 ? words[2] : "*";
  if (pattern.size() > kv::redis::kPatternBytesMax) return done(kv::redis::kPatternTooLong);
  node::Error refusal = RefuseChannelUse(client, node::Action::kRead, Kind, {});
  if (!client.service.channels.HasRoomForList(client.auth->user()))
    refusal = node::Overloaded("too many lists of channels are being collected");
  if (refusal.ok()) refusal = TakeChannelRate(client, 1);
  if (!refusal.ok()) return done(ToReply(refusal));
  AskAboutChannels(client, {{ChannelAction::kList, Kind, pattern}},
                   [&client, done = std::move(done)](const ChannelResults& results) mutable {
                     done(ChannelListReply(client, Kind, results));
                   });
}

constexpr NodeCommand kChannelCommands[] = {
    {"subscribe", -2, nullptr, Subscribe<kChannel>},
    {"psubscribe", -2, nullptr, Subscribe<kChannelPattern>},
    {"ssubscribe", -2, nullptr, Subscribe<kShardChannel>},
    {"unsubscribe", -1, nullptr, Unsubscribe<kChannel>},
    {"punsubscribe", -1, nullptr, Unsubscribe<kChannelPattern>},
    {"sunsubscribe", -1, nullptr, Unsubscribe<kShardChannel>},
    {"publish", 3, nullptr, PublishOne},
    {"spublish", 3, nullptr, PublishOne},
    {"pubsub|channels", -2, nullptr, ListChannels<kChannel>},
    {"pubsub|numpat", 2, nullptr, ListChannels<kChannelPattern>},
    {"pubsub|shardchannels", -2, nullptr, ListChannels<kShardChannel>},
    {"pubsub|numsub", -2, nullptr, CountSubscribers<kChannel>},
    {"pubsub|shardnumsub", -2, nullptr, CountSubscribers<kShardChannel>},
};

}  // namespace

std::span<const NodeCommand> ChannelCommands() { return kChannelCommands; }

std::optional<Reply> RefuseInSubscribedMode(const Client& client, const Lookup& found) {
  if (!IsInSubscribedMode(client) || !found.error.empty()) return std::nullopt;
  const std::string name(found.on_keys != nullptr ? found.on_keys->name : found.on_node->name);
  if (name.ends_with("subscribe") || name == "ping" || name == "quit" || name == "reset")
    return std::nullopt;
  return Error("ERR Can't execute '" + name +
               "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in "
               "this context");
}

node::Error RefusePublish(const Client& client, const Words& words) {
  const node::Error refusal = RefuseMessage(client, words);
  return refusal.ok() ? TakeChannelRate(client, 0) : refusal;
}

node::Error PreviewPublish(const Client& client, const Words& words, Reply& reply) {
  // Lock libraries announce a release. Before the upgrade nobody can subscribe, so nobody receives
  // it.
  node::Error refusal =
      client.service.channels.is_supported() ? RefuseMessage(client, words) : node::Error();
  if (refusal.ok())
    reply = Count(client.service.subscriptions.CountReceivers(KindPublishedTo(words), words[1]));
  return refusal;
}

void Publish(Client& client, std::vector<Words> commands,
             absl::AnyInvocable<void(std::vector<Reply>)> done) {
  if (commands.empty() || !client.service.channels.is_supported())
    return done(std::vector<Reply>(commands.size(), Count(0)));
  std::vector<ChannelRequest> requests;
  size_t bytes = 0;
  for (Words& words : commands) {
    bytes += words[1].size() + words[2].size();
    requests.push_back({ChannelAction::kPublish, KindPublishedTo(words), std::move(words[1]),
                        std::move(words[2])});
  }
  if (UserQuota* const quota = ChannelQuotaOf(client))
    quota->Add(requests.size(), bytes, client.service.gateway.clock().Now());
  client.service.channels.Run(client.auth->user(), Reach::kAllNodes, std::move(requests),
                              [done = std::move(done)](const ChannelResults& results) mutable {
                                std::vector<Reply> replies;
                                for (const uint64_t count : results.counts)
                                  replies.push_back(Count(count));
                                done(std::move(replies));
                              });
}

void AbandonPublish(Client& client, const std::vector<Words>& commands, const node::Error& error) {
  if (commands.empty() || error.outcome == node::Outcome::kNotApplied ||
      !client.service.channels.is_supported())
    return;
  std::vector<ChannelRequest> requests;
  for (const Words& words : commands)
    requests.push_back({ChannelAction::kDisconnect, KindPublishedTo(words), words[1]});
  client.service.channels.Run(client.auth->user(), Reach::kAllNodes, std::move(requests),
                              [](const ChannelResults&) {});
}

}  // namespace flotilla::server::redis
