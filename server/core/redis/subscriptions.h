// The subscriptions of this node's connections, and the delivery of messages to them.
#ifndef FLOTILLA_SERVER_CORE_REDIS_SUBSCRIPTIONS_H_
#define FLOTILLA_SERVER_CORE_REDIS_SUBSCRIPTIONS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "node/api/authorizer.h"
#include "node/api/request.h"
#include "server/core/access/input_budget.h"
#include "server/core/redis/vocabulary.h"

namespace flotilla::server::redis {

struct Client;

// Each kind has its own names. Shard channels differ from the others in nothing else.
enum ChannelKind : uint8_t { kChannel, kChannelPattern, kShardChannel };
inline constexpr std::array kChannelKinds = {kChannel, kChannelPattern, kShardChannel};

// The part of a Client that concerns channels.
struct Subscriber {
  bool is_subscribed() const { return bytes > 0; }

  // Appends to the connection's output. Returns false if there is no room.
  absl::AnyInvocable<bool(std::string_view)> push{};
  // Ends the subscriptions, and has the connection closed.
  absl::AnyInvocable<void(std::string_view why)> disconnect{};
  std::array<std::set<std::string>, kChannelKinds.size()> names{};
  size_t bytes = 0;
  // The user and the Guard::adoptions for which all names were last found permitted.
  std::string checked_user{};
  uint64_t checked_adoption = 0;
};

// A channel needs the permission for the key of that name in database 0, and a pattern that for all
// keys with its literal prefix.
node::Error RefuseChannel(const Client& client, node::Action action, ChannelKind kind,
                          const std::string& name);
// Disconnects a subscriber that has lost its login or a permission, and then returns false.
bool RecheckSubscriber(Client& client);
// Disconnects a client that has no room for the bytes, and then returns false.
bool PushTo(Client& client, std::string_view bytes);

class Subscriptions {
 public:
  using Clients = std::map<uint64_t, Client*>;  // by id
  using ByName = std::map<std::string, Clients>;

  explicit Subscriptions(InputBudget& budget)
      : bytes_max_(budget.limit(InputShare::kLoggedIn) / 4),
        memory_(budget, InputShare::kLoggedIn) {}

  // Returns the refusal if not all of the names fit.
  node::Error RefuseToAdd(const Client& client, ChannelKind kind,
                          std::span<const std::string> names) const;
  void Add(Client& client, ChannelKind kind, const std::string& name);
  void Remove(Client& client, ChannelKind kind, const std::string& name);
  void RemoveAll(Client& client);

  const ByName& Of(ChannelKind kind) const { return by_kind_[kind]; }
  // These three include the patterns that match the channel.
  size_t CountReceivers(ChannelKind kind, const std::string& channel) const;
  size_t Deliver(ChannelKind kind, const std::string& channel, std::string_view message);
  void Disconnect(ChannelKind kind, const std::string& channel, std::string_view why);
  void DisconnectAll(std::string_view why);

 private:
  struct Match {
    ChannelKind kind;
    std::string name;
    std::vector<Client*> clients;
  };
  // Returns copies, because a delivery may end subscriptions.
  std::vector<Match> Matches(ChannelKind kind, const std::string& channel) const;

  const size_t bytes_max_;
  InputReservation memory_;
  size_t bytes_ = 0;
  size_t pattern_bytes_ = 0;  // of the distinct patterns
  std::array<ByName, kChannelKinds.size()> by_kind_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_SUBSCRIPTIONS_H_
