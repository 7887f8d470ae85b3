#include "cli/copy/redis_primaries.h"

#include <algorithm>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/decimal.h"
#include "base/status_macros.h"
#include "sharding/slot.h"

namespace flotilla::cli::copy {

namespace {

// Includes primaries without slots, because keys may be moving to them.
absl::StatusOr<std::vector<RedisMember>> ListMembers(RedisConnection& connection) {
  constexpr size_t kFirstSlotColumn = 8;
  FLOTILLA_ASSIGN_OR_RETURN(const Reply reply, connection.Call({"CLUSTER", "NODES"}));
  std::vector<RedisMember> members;
  for (const absl::string_view line : absl::StrSplit(reply.text, '\n')) {
    const std::vector<std::string> words = absl::StrSplit(line, ' ', absl::SkipWhitespace());
    const auto has = [&](const char* flag) { return absl::StrContains(words[2], flag); };
    if (words.size() < kFirstSlotColumn || !has("master")) continue;
    if (words.size() == kFirstSlotColumn && (has("fail") || has("noaddr"))) continue;
    // The form is IP:PORT@BUS_PORT[,HOSTNAME].
    const std::vector<std::string> names = absl::StrSplit(words[1], absl::ByAnyChar("@,"));
    RedisMember member{.address = names[0], .endpoint = names[0], .is_myself = has("myself")};
    if (names.size() > 2 && !names[2].empty()) {
      member.endpoint = names[2] + ":" + names[0].substr(names[0].rfind(':') + 1);
    }
    member.slots.assign(words.begin() + kFirstSlotColumn, words.end());
    members.push_back(std::move(member));
  }
  if (members.empty()) return absl::UnavailableError("the Redis cluster has no primary");
  std::ranges::sort(members, {}, &RedisMember::address);
  return members;
}

absl::Status PrimariesChanged() {
  return absl::AbortedError("the primaries of the Redis cluster have changed");
}

// Only a node's own line shows the slots that it is moving.
absl::StatusOr<RedisMember> DescribeSelf(RedisConnection& connection) {
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<RedisMember> members, ListMembers(connection));
  const auto self = std::ranges::find_if(members, &RedisMember::is_myself);
  if (self == members.end()) return PrimariesChanged();
  return std::move(*self);
}

}  // namespace

std::string InfoField(std::string_view info, std::string_view name) {
  const size_t start = info.find(absl::StrCat("\n", AbslView(name), ":"));
  if (start == std::string_view::npos) return "";
  info.remove_prefix(start + name.size() + 2);
  return std::string(info.substr(0, info.find('\r')));
}

absl::StatusOr<RedisPrimaries> RedisPrimaries::Discover(const std::string& seed,
                                                        const SourceOptions& options) {
  FLOTILLA_ASSIGN_OR_RETURN(const auto connection, RedisConnection::Open(seed, options));
  FLOTILLA_ASSIGN_OR_RETURN(const Reply info, connection->Call({"INFO"}));
  // Its Redis port shows leased keys as permanent ones.
  if (!InfoField(info.text, "flotilla_version").empty()) {
    return absl::InvalidArgumentError(seed +
                                      " is a Flotilla node; use flotilla:// and its gRPC port");
  }
  RedisPrimaries primaries;
  std::vector<RedisMember> members = {{.address = seed, .endpoint = seed}};
  if (InfoField(info.text, "cluster_enabled") == "1") {
    FLOTILLA_ASSIGN_OR_RETURN(members, ListMembers(*connection));
    primaries.owners_.resize(sharding::kSlotCount);
  }
  for (RedisMember& member : members) {
    // A node that has never met another one does not know its own address.
    if (member.endpoint.starts_with(':') && member.is_myself) member.endpoint = seed;
    FLOTILLA_RETURN_IF_ERROR(primaries.Add(std::move(member), options));
  }
  return primaries;
}

absl::Status RedisPrimaries::Add(RedisMember member, const SourceOptions& options) {
  FLOTILLA_ASSIGN_OR_RETURN(auto connection, RedisConnection::Open(member.endpoint, options));
  FLOTILLA_ASSIGN_OR_RETURN(const Reply info, connection->Call({"INFO", "server"}));
  absl::StrAppend(&run_ids_, InfoField(info.text, "run_id"), " ");
  for (const std::string_view range : member.slots) {
    const auto first = ParseNumber<size_t>(range.substr(0, range.find('-')));
    const auto last = ParseNumber<size_t>(range.substr(range.find('-') + 1));
    if (!first.has_value() || !last.has_value() || *last >= owners_.size()) continue;
    for (size_t slot = *first; slot <= *last; ++slot) owners_[slot] = nodes_.size();
  }
  nodes_.push_back({std::move(member), std::move(connection)});
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Reply>> RedisPrimaries::Run(const std::vector<Request>& requests,
                                                       const RespReader::Sink& sink) {
  constexpr int kMaxRedirections = 100;
  std::vector<Route> routes;
  routes.reserve(requests.size());
  for (size_t i = 0; i < requests.size(); ++i) routes.push_back({i, OwnerOf(requests[i].key)});
  std::vector<Reply> replies(requests.size());
  for (int round = 0; !routes.empty(); ++round) {
    if (round > kMaxRedirections) return absl::UnavailableError("Redis keeps redirecting a key");
    for (const Route& route : routes) {
      if (route.is_asking) nodes_[route.node].connection->Queue({"ASKING"});
      nodes_[route.node].connection->Queue(requests[route.request].command);
    }
    for (const Route& route : std::exchange(routes, {})) {
      RedisConnection& connection = *nodes_[route.node].connection;
      Reply& reply = replies[route.request];
      if (route.request == 0) answering_node_ = route.node;
      FLOTILLA_ASSIGN_OR_RETURN(reply, connection.Receive(sink));
      if (route.is_asking && !reply.is_error()) {
        FLOTILLA_ASSIGN_OR_RETURN(reply, connection.Receive(sink));
      }
      if (!reply.is_error() || reply.text.starts_with("WRONGTYPE") ||
          reply.text == "ERR no such key")
        continue;
      FLOTILLA_ASSIGN_OR_RETURN(const Route next,
                                Redirect(route, requests[route.request].key, reply));
      routes.push_back(next);
    }
  }
  return replies;
}

absl::StatusOr<RedisPrimaries::Route> RedisPrimaries::Redirect(const Route& route,
                                                               std::string_view key,
                                                               const Reply& error) {
  const bool is_asking = error.text.starts_with("ASK ");
  if (owners_.empty() || (!is_asking && !error.text.starts_with("MOVED "))) {
    return nodes_[route.node].connection->ErrorOf(error);
  }
  const std::string to = error.text.substr(error.text.rfind(' ') + 1);
  for (size_t node = 0; node < nodes_.size(); ++node) {
    if (nodes_[node].member.address != to && nodes_[node].member.endpoint != to) continue;
    if (!is_asking) owners_[sharding::SlotOf(key).value] = node;
    return Route{route.request, node, is_asking};
  }
  return PrimariesChanged();
}

size_t RedisPrimaries::OwnerOf(std::string_view key) const {
  return owners_.empty() ? 0 : owners_[sharding::SlotOf(key).value];
}

absl::StatusOr<std::vector<std::string>> RedisPrimaries::FindImported(Keys keys) {
  std::vector<std::string> found;
  for (const Node& node : nodes_) {
    FLOTILLA_ASSIGN_OR_RETURN(const RedisMember self, DescribeSelf(*node.connection));
    std::set<uint16_t> imported;
    for (const std::string_view word : self.slots) {
      // The form is [SLOT-<-NODE].
      if (const size_t arrow = word.find("-<-"); arrow != std::string_view::npos)
        imported.insert(ParseNumber<uint16_t>(word.substr(1, arrow - 1)).value_or(0));
    }
    for (const std::string& key : keys) {
      if (!imported.contains(sharding::SlotOf(key).value)) continue;
      FLOTILLA_RETURN_IF_ERROR(node.connection->Call({"ASKING"}).status());
      node.connection->Queue({"TYPE", key});
      FLOTILLA_ASSIGN_OR_RETURN(const Reply type, node.connection->Receive());
      // After an error, it is unknown whether the node has the key.
      if (type.text != "none") found.push_back(key);
    }
  }
  return found;
}

absl::Status RedisPrimaries::CheckMembers() {
  if (owners_.empty()) return absl::OkStatus();
  // A primary that is cut off from the others does not know that it has been replaced, so this asks
  // two nodes, and different ones each time.
  for (int asked = 0; asked < 2; ++asked) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<RedisMember> members,
                              ListMembers(*nodes_[checks_++ % nodes_.size()].connection));
    const auto is_same = [](const RedisMember& member, const Node& node) {
      return member.address == node.member.address;
    };
    if (!std::equal(members.begin(), members.end(), nodes_.begin(), nodes_.end(), is_same)) {
      return PrimariesChanged();
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> RedisPrimaries::HaveSlotsMoved() {
  if (owners_.empty()) return false;
  for (const Node& node : nodes_) {
    FLOTILLA_ASSIGN_OR_RETURN(const RedisMember self, DescribeSelf(*node.connection));
    if (self.slots != node.member.slots) return true;
    if (!self.slots.empty() && self.slots.back().starts_with('[')) return true;
  }
  return false;
}

}  // namespace flotilla::cli::copy
