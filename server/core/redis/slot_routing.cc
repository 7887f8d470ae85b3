#include "server/core/redis/slot_routing.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/decimal.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"
#include "node/requests/permission_check.h"
#include "server/core/redis/login.h"
#include "server/core/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

using kv::redis::Command;
using kv::redis::Keys;

absl::Status CheckSizes(const Command& command, const Words& words, const kv::Limits& limits) {
  kv::Validator check(limits);
  check.RequireAtomic();
  check.AllowAnySlots();
  const kv::redis::KeyIndexes keys = command.KeysIn(words);
  for (size_t i = 1; i < words.size(); ++i) {
    keys.Contains(i) ? check.Key(words[i]) : check.Value(words[i]);
  }
  return check.Finish();
}

// Returns the number in a reply's first line, or -1.
int64_t NumberOf(std::string_view reply) {
  return ParseDecimal(reply.substr(1, reply.find('\r') - 1)).value_or(-1);
}

Reply MergeValues(const Parts& parts, const PartReplies& replies) {
  std::map<size_t, std::string_view> values;
  for (size_t i = 0; i < parts.size(); ++i) {
    std::string_view rest = std::string_view(replies[i]).substr(replies[i].find('\n') + 1);
    for (const size_t place : parts[i].places) {
      const int64_t length = NumberOf(rest);
      values[place] = rest.substr(0, rest.find('\n') + 1 + (length < 0 ? 0 : length + 2));
      rest.remove_prefix(values[place].size());
    }
  }
  Reply merged = ArrayHead(values.size());
  for (const auto& [place, value] : values) merged += value;
  return merged;
}

}  // namespace

Parts Divide(const Command& command, Words words) {
  Parts parts;
  if (!command.Has(kv::redis::kDivides)) {
    const sharding::Slot slot = sharding::SlotOf(command.RoutingKey(words));
    parts.push_back({.slot = slot, .words = std::move(words)});
    return parts;
  }
  const size_t step = command.keys == Keys::kPairs ? 2 : 1;
  std::map<sharding::Slot, size_t> part_of;
  for (size_t i = 1; i < words.size(); i += step) {
    const auto [found, is_new] = part_of.emplace(sharding::SlotOf(words[i]), parts.size());
    if (is_new) parts.push_back({.slot = found->first, .words = {words[0]}});
    Part& part = parts[found->second];
    part.places.push_back((i - 1) / step);
    for (size_t k = i; k < i + step; ++k) part.words.push_back(std::move(words[k]));
  }
  return parts;
}

// The node checks again, but would refuse the command's neighbours in the pipeline with it.
std::optional<Reply> RefuseForbidden(const Client& client, const Command& command,
                                     const Words& words) {
  Guard* const guard = client.service.gateway.guard();
  if (guard == nullptr || !guard->is_enabled()) return std::nullopt;
  const absl::Status allowed =
      node::PermissionCheck(*guard, client.auth->user(), client.database).Of(command, words);
  if (!absl::IsPermissionDenied(allowed)) return std::nullopt;
  return ToReply(node::PermissionDenied(allowed));
}

std::optional<Reply> Route(const Client& client, const Command& command, Words words,
                           Parts& parts) {
  if (command.LacksValue(words)) return WrongArity(command.name);
  if (std::optional<Reply> denied = RefuseForbidden(client, command, words)) return denied;
  // The shard would refuse the command's neighbours in the pipeline with it.
  const uint32_t version = client.service.gateway.node().cluster_version();
  if (version < kv::kVersionWithCollections && command.Has(kv::redis::kSinceVersion4))
    return ToReply(node::NeedsUpgrade(kv::kVersionWithCollections, version));
  parts = Divide(command, std::move(words));
  const bool spans_slots = parts.size() > 1 || command.SpansSlots(parts[0].words);
  // A command that runs on copies and changes nothing would later be checked only as a read.
  if (spans_slots && command.Has(kv::redis::kWrites)) {
    if (std::optional<Reply> refusal = RefuseUnconfirmed(client)) return refusal;
  }
  for (const Part& part : parts) {
    const absl::Status valid = CheckSizes(command, part.words, *client.service.options.limits);
    if (!valid.ok()) return ToReply(node::InvalidRequest(valid));
  }
  if (spans_slots) return std::nullopt;
  return Redirection(client, parts[0].slot, command.Has(kv::redis::kWrites));
}

std::optional<Reply> Redirection(const Client& client, sharding::Slot slot, bool writes) {
  if (!client.redirect || (!writes && client.read_level == node::ReadLevel::kStale))
    return std::nullopt;
  const Topology& topology = client.service.topology;
  const Master& master = topology.MasterOf(topology.RangeOf(slot));
  if (master.node == topology.self().node) return std::nullopt;
  // The topology may be outdated. Two nodes would then redirect to each other until the client
  // gives up, so the command is forwarded instead.
  if (client.service.gateway.node().RouteOf(slot).leader != master.node) return std::nullopt;
  return Error(absl::StrCat("MOVED ", slot.value, " ", master.At(client.on_cluster_port).Text()));
}

Reply Merge(const Command& command, const Parts& parts, PartReplies replies) {
  if (replies.size() == 1) return std::move(replies[0]);
  if (const auto error = std::ranges::find_if(replies, IsError); error != replies.end()) {
    const auto had_no_effect = [](const Reply& reply) {
      return IsError(reply) && !reply.starts_with("-UNKNOWN");
    };
    if (!command.Has(kv::redis::kWrites) || std::ranges::all_of(replies, had_no_effect))
      return *error;
    return absl::StrCat("-UNKNOWN the write may have taken effect in some slots: ",
                        error->substr(1));
  }
  if (replies[0].starts_with('*')) return MergeValues(parts, replies);
  if (replies[0] == kOk) return kOk;
  int64_t sum = 0;
  for (const Reply& reply : replies) sum += NumberOf(reply);
  return Integer(sum);
}

// A node's limits may be higher than the cluster's.
node::Error ErrorOf(const node::WriteReply& reply) {
  if (!reply.error.ok() || reply.result.code == kv::ResultCode::kOk) return reply.error;
  return node::InvalidRequest(absl::InvalidArgumentError(
      "the command exceeds the cluster's limits; flotilla cluster settings shows them"));
}

Reply ErrorAcrossSlots(const node::Error& error) {
  const bool needs_upgrade =
      error.code == absl::StatusCode::kUnimplemented && error.outcome == node::Outcome::kNotApplied;
  return needs_upgrade ? Error("CROSSSLOT Keys in request don't hash to the same slot")
                       : ToReply(error);
}

size_t BytesOf(const Words& words) {
  size_t bytes = 0;
  for (const std::string& word : words) bytes += sizeof(std::string) + word.size();
  return bytes;
}

}  // namespace flotilla::server::redis
