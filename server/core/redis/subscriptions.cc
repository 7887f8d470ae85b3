#include "server/core/redis/subscriptions.h"

#include "absl/strings/str_cat.h"
#include "base/limit.h"
#include "node/api/errors.h"
#include "server/core/redis/login.h"
#include "server/core/redis/service.h"

namespace flotilla::server::redis {

namespace {

// Every message is compared with every pattern, on the node's thread.
FLOTILLA_LIMIT(size_t, kAllPatternsBytesMax, 256 << 10, 16 << 10);

// The name is in two trees, and the client in a third.
size_t BytesOfSubscription(const std::string& name) { return 2 * name.size() + 224; }

node::Error OverChannelLimit(const char* what) {
  return node::InvalidRequest(absl::InvalidArgumentError(what));
}

bool MayKeepSubscriptions(Client& client, const Guard& guard) {
  if (RefuseUnauthenticated(client).has_value()) return false;
  Subscriber& subscriber = client.subscriber;
  if (subscriber.checked_adoption == guard.adoptions() &&
      subscriber.checked_user == client.auth->user())
    return true;
  for (const ChannelKind kind : kChannelKinds) {
    for (const std::string& name : subscriber.names[kind]) {
      if (!RefuseChannel(client, node::Action::kRead, kind, name).ok()) return false;
    }
  }
  subscriber.checked_adoption = guard.adoptions();
  subscriber.checked_user = client.auth->user();
  return true;
}

bool MayReceiveNow(Client& client) {
  const Guard* const guard = client.service.gateway.guard();
  if (guard != nullptr && !guard->IsCertain())
    client.subscriber.disconnect("this node cannot confirm the subscriber's permissions");
  return client.subscriber.is_subscribed() && RecheckSubscriber(client);
}

}  // namespace

node::Error RefuseChannel(const Client& client, node::Action action, ChannelKind kind,
                          const std::string& name) {
  if (name.size() > kv::redis::kPatternBytesMax)
    return OverChannelLimit("a channel or pattern has at most 1024 bytes");
  Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr) return {};
  const std::string from =
      kind == kChannelPattern ? name.substr(0, name.find_first_of("*?[\\")) : name;
  const std::string to = from == name ? name + '\0' : EndOfPrefix(from);
  const absl::Status allowed = guard->Authorize(client.auth->user(), action, {from, to});
  if (!absl::IsPermissionDenied(allowed))
    return allowed.ok() ? node::Error() : node::NotAuthorized(allowed);
  return node::PermissionDenied(absl::PermissionDeniedError(absl::StrCat(
      "user ", client.auth->user(), " may not ", action == node::Action::kRead ? "read" : "write",
      " all the channels of this request")));
}

bool RecheckSubscriber(Client& client) {
  const Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr || !client.subscriber.is_subscribed() ||
      MayKeepSubscriptions(client, *guard))
    return true;
  client.subscriber.disconnect("the subscriber has lost its login or a permission");
  return false;
}

bool PushTo(Client& client, std::string_view bytes) {
  if (client.subscriber.push(bytes)) return true;
  client.subscriber.disconnect(
      "the subscriber's unread messages exceed its share of request.max-answer-size");
  return false;
}

node::Error Subscriptions::RefuseToAdd(const Client& client, ChannelKind kind,
                                       std::span<const std::string> names) const {
  size_t bytes = 0;
  size_t pattern_bytes = pattern_bytes_;
  for (const std::string& name : names) {
    if (!client.subscriber.names[kind].contains(name)) bytes += BytesOfSubscription(name);
    if (kind == kChannelPattern && !Of(kind).contains(name)) pattern_bytes += name.size();
  }
  if (pattern_bytes > kAllPatternsBytesMax)
    return OverChannelLimit("the patterns of a node's subscribers have at most 256 KiB together");
  if (client.subscriber.bytes + bytes > bytes_max_ / 2)
    return OverChannelLimit(
        "a connection's subscriptions take at most an eighth of request.max-input-size");
  if (bytes_ + bytes > bytes_max_)
    return node::Overloaded("subscriptions take a quarter of request.max-input-size");
  return {};
}

void Subscriptions::Add(Client& client, ChannelKind kind, const std::string& name) {
  if (!client.subscriber.names[kind].insert(name).second) return;
  // The earlier names may have been checked for another user.
  if (client.subscriber.checked_user != client.auth->user()) client.subscriber.checked_adoption = 0;
  Clients& clients = by_kind_[kind][name];
  if (kind == kChannelPattern && clients.empty()) pattern_bytes_ += name.size();
  clients[client.id] = &client;
  client.subscriber.bytes += BytesOfSubscription(name);
  bytes_ += BytesOfSubscription(name);
  // If input fills the budget at the moment, the next change catches up.
  static_cast<void>(memory_.Resize(bytes_));
}

void Subscriptions::Remove(Client& client, ChannelKind kind, const std::string& name) {
  // `name` may be the one in this entry.
  const auto entry = client.subscriber.names[kind].extract(name);
  if (entry.empty()) return;
  const auto found = by_kind_[kind].find(entry.value());
  const size_t bytes = BytesOfSubscription(found->first);
  client.subscriber.bytes -= bytes;
  bytes_ -= bytes;
  static_cast<void>(memory_.Resize(bytes_));
  found->second.erase(client.id);
  if (!found->second.empty()) return;
  if (kind == kChannelPattern) pattern_bytes_ -= found->first.size();
  by_kind_[kind].erase(found);
}

void Subscriptions::RemoveAll(Client& client) {
  for (const ChannelKind kind : kChannelKinds) {
    const std::set<std::string>& names = client.subscriber.names[kind];
    while (!names.empty()) Remove(client, kind, *names.begin());
  }
}

std::vector<Subscriptions::Match> Subscriptions::Matches(ChannelKind kind,
                                                         const std::string& channel) const {
  std::vector<Match> matches;
  const auto add = [&matches](ChannelKind its_kind, const ByName::value_type& entry) {
    matches.push_back({its_kind, entry.first, {}});
    for (const auto& [id, client] : entry.second) matches.back().clients.push_back(client);
  };
  if (const auto found = Of(kind).find(channel); found != Of(kind).end()) add(kind, *found);
  if (kind == kShardChannel) return matches;
  for (const auto& entry : Of(kChannelPattern)) {
    if (kv::redis::MatchesGlob(entry.first, channel)) add(kChannelPattern, entry);
  }
  return matches;
}

size_t Subscriptions::CountReceivers(ChannelKind kind, const std::string& channel) const {
  size_t count = 0;
  for (const Match& match : Matches(kind, channel)) count += match.clients.size();
  return count;
}

size_t Subscriptions::Deliver(ChannelKind kind, const std::string& channel,
                              std::string_view message) {
  size_t count = 0;
  for (const Match& match : Matches(kind, channel)) {
    Reply push;
    for (Client* const client : match.clients) {
      if (!MayReceiveNow(*client)) continue;
      if (push.empty()) {
        push = match.kind == kChannelPattern
                   ? ArrayHead(4) + Bulk("pmessage") + Bulk(match.name)
                   : ArrayHead(3) + Bulk(kind == kChannel ? "message" : "smessage");
        absl::StrAppend(&push, Bulk(channel), Bulk(message));
      }
      push[0] = client->resp3 ? '>' : '*';
      if (PushTo(*client, push)) ++count;
    }
  }
  return count;
}

void Subscriptions::Disconnect(ChannelKind kind, const std::string& channel, std::string_view why) {
  for (const Match& match : Matches(kind, channel)) {
    for (Client* const client : match.clients) client->subscriber.disconnect(why);
  }
}

void Subscriptions::DisconnectAll(std::string_view why) {
  for (ByName& names : by_kind_) {
    while (!names.empty()) names.begin()->second.begin()->second->subscriber.disconnect(why);
  }
}

}  // namespace flotilla::server::redis
