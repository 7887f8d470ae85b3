#include "server/core/redis/subscriptions.h"

#include <algorithm>
#include <new>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/limit.h"
#include "node/api/errors.h"
#include "server/core/redis/login.h"
#include "server/core/redis/service.h"

namespace flotilla::server::redis {

namespace {

using kv::redis::LiteralPrefixOf;

// Usage::count is measured in deliveries. A pattern with one subscriber costs as much as this many.
constexpr uint64_t kCostOfPattern = 8;
// A message can be compared with all complex patterns, and go to all their subscribers, on the
// node's thread.
FLOTILLA_LIMIT(uint64_t, kPatternCostMax, 12'000 * kCostOfPattern, 100 * kCostOfPattern);
// About a tenth of a second.
FLOTILLA_LIMIT(size_t, kListStepsMax, 64 << 20, 1 << 20);

bool IsComplex(std::string_view pattern) {
  const std::string_view rest = pattern.substr(LiteralPrefixOf(pattern).size());
  return !rest.empty() && rest != "*";
}

// The bytes are the record, its overhead in the heap, and its pointers in two trees that may be
// half empty.
Usage UsageOfSubscription(ChannelKind kind, std::string_view name) {
  return {.count = kind == kChannelPattern && IsComplex(name) ? 1U : 0U, .bytes = 64 + name.size()};
}

// At least the steps and the memory of its Glob. The delivery is counted with the subscription.
Usage UsageOfComplex(std::string_view pattern) {
  return {.count = kCostOfPattern * (1 + pattern.size() / 64) - 1,
          .bytes = 1024 + 32 * pattern.size()};
}

const std::string& ChargedUserOf(const Client& client) {
  return client.subscriber.is_subscribed() ? client.subscriber.charged_user : client.auth->user();
}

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
    for (const Subscription* const one : subscriber.names[kind]) {
      if (!RefuseChannel(client, node::Action::kRead, kind, one->name()).ok()) return false;
    }
  }
  subscriber.checked_adoption = guard.adoptions();
  subscriber.checked_user = client.auth->user();
  return true;
}

// Disconnects a subscriber that has lost its login or a permission.
bool MayReceive(Client& client) {
  if (!client.subscriber.is_subscribed()) return false;
  const Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr || MayKeepSubscriptions(client, *guard)) return true;
  client.subscriber.disconnect("the subscriber has lost its login or a permission");
  return false;
}

}  // namespace

bool SubscriptionOrder::operator()(const Subscription* a, const Subscription* b) const {
  const int order = a->name().compare(b->name());
  return order == 0 ? a->client->id < b->client->id : order < 0;
}

node::Error RefuseChannel(const Client& client, node::Action action, ChannelKind kind,
                          std::string_view name) {
  if (name.size() > kv::redis::kPatternBytesMax)
    return OverChannelLimit("a channel or pattern has at most 1024 bytes");
  Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr) return {};
  const std::string from(kind == kChannelPattern ? LiteralPrefixOf(name) : name);
  const std::string to = from == name ? from + '\0' : EndOfPrefix(from);
  const absl::Status allowed = guard->Authorize(client.auth->user(), action, {from, to});
  if (!absl::IsPermissionDenied(allowed))
    return allowed.ok() ? node::Error() : node::NotAuthorized(allowed);
  return node::PermissionDenied(absl::PermissionDeniedError(absl::StrCat(
      "user ", client.auth->user(), " may not ", action == node::Action::kRead ? "read" : "write",
      " all the channels of this request")));
}

void RecheckSubscriber(Client& client) {
  const Guard* const guard = client.service.gateway.guard();
  if (guard != nullptr && guard->IsCertain()) MayReceive(client);
}

bool PushTo(Client& client, std::string_view bytes) {
  if (client.subscriber.push(bytes)) return true;
  client.subscriber.disconnect(
      "the subscriber's unread messages exceed its share of request.max-answer-size");
  return false;
}

node::Error Subscriptions::RefuseToAdd(const Client& client, ChannelKind kind,
                                       std::span<const std::string> names) const {
  const std::string& user = ChargedUserOf(client);
  Usage of_connection = client.subscriber.usage;
  Usage more;
  for (const std::string_view name : names) {
    if (client.subscriber.names[kind].contains(name)) continue;
    of_connection += UsageOfSubscription(kind, name);
    more += UsageOfSubscription(kind, name);
    if (kind != kChannelPattern || !IsComplex(name)) continue;
    of_connection += UsageOfComplex(name);
    if (!HasComplexPattern(user, name)) more += UsageOfComplex(name);
  }
  // One connection leaves a quarter to its user's others, as one user does to other users.
  if (of_connection.count > kPatternCostMax / 4 * 3)
    return OverChannelLimit("a connection has at most 9000 patterns other than a prefix and *");
  if (of_connection.bytes > bytes_max_ / 4 * 3)
    return OverChannelLimit(
        "a connection's subscriptions take at most three eighths of request.max-input-size");
  const Usage own = usage_.Of(user);
  if (more.count > RoomFor(own.count, usage_.total().count, kPatternCostMax))
    return OverChannelLimit("the user has its share of 12000 patterns other than a prefix and *");
  if (more.bytes > RoomFor(own.bytes, usage_.total().bytes, bytes_max_))
    return node::Overloaded("the user's subscriptions take their share of request.max-input-size");
  return {};
}

void Subscriptions::Add(Client& client, ChannelKind kind, std::string_view name) {
  Subscriber& subscriber = client.subscriber;
  if (subscriber.names[kind].contains(name)) return;
  // The earlier names may have been checked for another user.
  if (subscriber.checked_user != client.auth->user()) subscriber.checked_adoption = 0;
  subscriber.charged_user = ChargedUserOf(client);
  auto* const added =
      new (::operator new(sizeof(Subscription) + name.size())) Subscription{&client, name.size()};
  std::ranges::copy(name, reinterpret_cast<char*>(added + 1));
  if (!by_kind_[kind].contains(name)) ++distinct_names_[kind];
  by_kind_[kind].insert(added);
  subscriber.names[kind].insert(added);
  subscriber.usage += UsageOfSubscription(kind, name);
  usage_.Add(subscriber.charged_user, UsageOfSubscription(kind, name));
  if (kind == kChannelPattern) AddPattern(subscriber, name);
  // If input fills the budget at the moment, the next change catches up.
  static_cast<void>(memory_.Resize(usage_.total().bytes));
}

void Subscriptions::Remove(Client& client, ChannelKind kind, std::string_view name) {
  Subscriber& subscriber = client.subscriber;
  const auto found = subscriber.names[kind].find(name);
  if (found == subscriber.names[kind].end()) return;
  Subscription* const removed = *found;
  subscriber.names[kind].erase(found);
  by_kind_[kind].erase(removed);
  if (!by_kind_[kind].contains(name)) --distinct_names_[kind];
  subscriber.usage -= UsageOfSubscription(kind, name);
  usage_.Remove(subscriber.charged_user, UsageOfSubscription(kind, name));
  if (kind == kChannelPattern) RemovePattern(subscriber, name);
  static_cast<void>(memory_.Resize(usage_.total().bytes));
  // This comes last, because `name` may lie in the record.
  ::operator delete(removed);
}

void Subscriptions::RemoveAll(Client& client) {
  for (const ChannelKind kind : kChannelKinds) {
    const SubscriptionSet& own = client.subscriber.names[kind];
    while (!own.empty()) Remove(client, kind, (*own.rbegin())->name());
  }
}

bool Subscriptions::HasComplexPattern(const std::string& user, std::string_view pattern) const {
  const auto group = complex_patterns_.find(LiteralPrefixOf(pattern));
  if (group == complex_patterns_.end()) return false;
  const auto found = group->second.find(pattern);
  return found != group->second.end() && found->second.subscriptions.contains(user);
}

void Subscriptions::AddPattern(Subscriber& subscriber, std::string_view pattern) {
  const std::string prefix(LiteralPrefixOf(pattern));
  ++patterns_by_prefix_size_[prefix.size()];
  if (!IsComplex(pattern)) return;
  subscriber.usage += UsageOfComplex(pattern);
  const auto entry = complex_patterns_[prefix].try_emplace(std::string(pattern), pattern).first;
  if (++entry->second.subscriptions[subscriber.charged_user] == 1)
    usage_.Add(subscriber.charged_user, UsageOfComplex(pattern));
}

void Subscriptions::RemovePattern(Subscriber& subscriber, std::string_view pattern) {
  const std::string_view prefix = LiteralPrefixOf(pattern);
  if (--patterns_by_prefix_size_[prefix.size()] == 0) patterns_by_prefix_size_.erase(prefix.size());
  if (!IsComplex(pattern)) return;
  subscriber.usage -= UsageOfComplex(pattern);
  const auto group = complex_patterns_.find(prefix);
  const auto entry = group->second.find(pattern);
  ByText<size_t>& subscriptions = entry->second.subscriptions;
  if (--subscriptions[subscriber.charged_user] > 0) return;
  usage_.Remove(subscriber.charged_user, UsageOfComplex(pattern));
  subscriptions.erase(subscriber.charged_user);
  if (subscriptions.empty()) group->second.erase(entry);
  if (group->second.empty()) complex_patterns_.erase(group);
}

std::optional<std::vector<std::string>> Subscriptions::List(ChannelKind kind,
                                                            std::string_view pattern) const {
  const std::string_view prefix = LiteralPrefixOf(pattern);
  const Glob glob(pattern);
  std::vector<std::string> names;
  std::optional<std::string_view> last;
  size_t bytes = 0;
  size_t steps = 0;
  for (auto at = by_kind_[kind].lower_bound(prefix); at != by_kind_[kind].end(); ++at) {
    const std::string_view name = (*at)->name();
    if (!name.starts_with(prefix)) break;
    if (std::exchange(last, name) == name) continue;
    steps += name.size() * glob.steps_per_byte();
    if (glob.Matches(name)) bytes += sizeof(std::string) + names.emplace_back(name).size();
    if (bytes > kv::redis::kReplyBytesMax || steps > kListStepsMax) return std::nullopt;
  }
  return names;
}

std::vector<Subscriptions::Match> Subscriptions::Matches(ChannelKind kind,
                                                         std::string_view channel) const {
  std::vector<Match> matches;
  const auto add = [&](ChannelKind its_kind, std::string_view name) {
    std::vector<Client*> clients;
    const SubscriptionSet& all = by_kind_[its_kind];
    for (auto at = all.lower_bound(name); at != all.end() && (*at)->name() == name; ++at)
      clients.push_back((*at)->client);
    if (!clients.empty()) matches.push_back({its_kind, std::string(name), std::move(clients)});
  };
  add(kind, channel);
  if (kind == kShardChannel || patterns_by_prefix_size_.empty()) return matches;
  // No literal prefix has a special character, although a channel may.
  const size_t longest = LiteralPrefixOf(channel).size();
  if (longest == channel.size()) add(kChannelPattern, channel);
  for (const auto& [size, count] : patterns_by_prefix_size_) {
    if (size > longest) break;
    const std::string_view prefix = channel.substr(0, size);
    add(kChannelPattern, std::string(prefix) + '*');
    const auto group = complex_patterns_.find(prefix);
    if (group == complex_patterns_.end()) continue;
    for (const auto& [name, pattern] : group->second) {
      if (pattern.glob.Matches(channel)) add(kChannelPattern, name);
    }
  }
  return matches;
}

size_t Subscriptions::CountReceivers(ChannelKind kind, std::string_view channel) const {
  size_t count = 0;
  for (const Match& match : Matches(kind, channel)) count += match.clients.size();
  return count;
}

size_t Subscriptions::Deliver(ChannelKind kind, std::string_view channel,
                              std::string_view message) {
  size_t count = 0;
  for (const Match& match : Matches(kind, channel)) {
    Reply push;
    for (Client* const client : match.clients) {
      if (!MayReceive(*client)) continue;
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

void Subscriptions::Disconnect(ChannelKind kind, std::string_view channel, std::string_view why) {
  for (const Match& match : Matches(kind, channel)) {
    for (Client* const client : match.clients) client->subscriber.disconnect(why);
  }
}

void Subscriptions::DisconnectAll(std::string_view why) {
  for (const SubscriptionSet& all : by_kind_) {
    while (!all.empty()) (*all.begin())->client->subscriber.disconnect(why);
  }
}

}  // namespace flotilla::server::redis
