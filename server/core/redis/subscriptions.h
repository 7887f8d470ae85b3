// The subscriptions of this node's connections, and the delivery of messages to them.
#ifndef FLOTILLA_SERVER_CORE_REDIS_SUBSCRIPTIONS_H_
#define FLOTILLA_SERVER_CORE_REDIS_SUBSCRIPTIONS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/functional/any_invocable.h"
#include "base/fair_share.h"
#include "node/api/authorizer.h"
#include "node/api/request.h"
#include "server/core/access/input_budget.h"
#include "server/core/redis/vocabulary.h"

namespace flotilla::server::redis {

struct Client;

// Each kind has its own names. Shard channels differ from the others in nothing else.
enum ChannelKind : uint8_t { kChannel, kChannelPattern, kShardChannel };
inline constexpr std::array kChannelKinds = {kChannel, kChannelPattern, kShardChannel};

// The name follows in the same allocation, because a node may have a million of these.
struct Subscription {
  std::string_view name() const { return {reinterpret_cast<const char*>(this + 1), name_size}; }

  Client* client;
  size_t name_size;
};

// By name, and then by the client's id. A name alone finds all its subscriptions.
struct SubscriptionOrder {
  using is_transparent = void;
  bool operator()(const Subscription* a, const Subscription* b) const;
  bool operator()(const Subscription* a, std::string_view b) const { return a->name() < b; }
  bool operator()(std::string_view a, const Subscription* b) const { return a < b->name(); }
};
using SubscriptionSet = absl::btree_set<Subscription*, SubscriptionOrder>;

// The part of a Client that concerns channels.
struct Subscriber {
  bool is_subscribed() const { return usage.bytes > 0; }

  // Appends to the connection's output. Returns false if there is no room.
  absl::AnyInvocable<bool(std::string_view)> push{};
  // Ends the subscriptions, and has the connection closed.
  absl::AnyInvocable<void(std::string_view why)> disconnect{};
  std::array<SubscriptionSet, kChannelKinds.size()> names{};
  Usage usage{};
  // The user of the first subscription. A later login does not move them to another share.
  std::string charged_user{};
  // The user and the Guard::adoptions for which all names were last found permitted.
  std::string checked_user{};
  uint64_t checked_adoption = 0;
};

// A channel needs the permission for the key of that name in database 0, and a pattern that for all
// keys with its literal prefix.
node::Error RefuseChannel(const Client& client, node::Action action, ChannelKind kind,
                          std::string_view name);
// Disconnects a subscriber that is known to have lost its login or a permission.
void RecheckSubscriber(Client& client);
// Disconnects a client that has no room for the bytes, and then returns false.
bool PushTo(Client& client, std::string_view bytes);

// Owns the subscriptions. Users share their limits as base/fair_share.h describes.
//
// A pattern is simple if its only special character is a star at the end. Those are looked up by
// the channel's name. The others are compared with every channel that has their literal prefix, so
// their number and that of their subscriptions are limited too, as Usage::count.
class Subscriptions {
 public:
  explicit Subscriptions(InputBudget& budget)
      : bytes_max_(budget.limit(InputShare::kLoggedIn) / 2),
        memory_(budget, InputShare::kLoggedIn) {}

  // Returns the refusal if not all of the names fit.
  node::Error RefuseToAdd(const Client& client, ChannelKind kind,
                          std::span<const std::string> names) const;
  void Add(Client& client, ChannelKind kind, std::string_view name);
  void Remove(Client& client, ChannelKind kind, std::string_view name);
  void RemoveAll(Client& client);

  size_t CountNames(ChannelKind kind) const { return distinct_names_[kind]; }
  size_t CountSubscribers(ChannelKind kind, std::string_view name) const {
    return by_kind_[kind].count(name);
  }
  // Returns the matching names in order, or nothing if they are too many to return or to search.
  std::optional<std::vector<std::string>> List(ChannelKind kind, std::string_view pattern) const;

  // These three include the patterns that match the channel. Deliver requires a Guard that is
  // certain.
  size_t CountReceivers(ChannelKind kind, std::string_view channel) const;
  size_t Deliver(ChannelKind kind, std::string_view channel, std::string_view message);
  void Disconnect(ChannelKind kind, std::string_view channel, std::string_view why);
  void DisconnectAll(std::string_view why);

 private:
  template <typename Value>
  using ByText = std::map<std::string, Value, std::less<>>;
  struct ComplexPattern {
    explicit ComplexPattern(std::string_view pattern) : glob(pattern) {}

    Glob glob;
    ByText<size_t> subscriptions;  // by user, who is charged for the pattern once
  };
  struct Match {
    ChannelKind kind;
    std::string name;
    std::vector<Client*> clients;
  };

  bool HasComplexPattern(const std::string& user, std::string_view pattern) const;
  void AddPattern(Subscriber& subscriber, std::string_view pattern);
  void RemovePattern(Subscriber& subscriber, std::string_view pattern);
  // Returns copies, because a delivery may end subscriptions.
  std::vector<Match> Matches(ChannelKind kind, std::string_view channel) const;

  const size_t bytes_max_;
  InputReservation memory_;
  UsageByUser usage_;
  std::array<SubscriptionSet, kChannelKinds.size()> by_kind_;
  std::array<size_t, kChannelKinds.size()> distinct_names_{};
  std::map<size_t, size_t> patterns_by_prefix_size_;  // the numbers of subscriptions
  ByText<ByText<ComplexPattern>> complex_patterns_;   // by literal prefix
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_SUBSCRIPTIONS_H_
