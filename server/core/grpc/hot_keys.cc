#include "server/core/grpc/hot_keys.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "flotilla/v1/debug.pb.h"
#include "flotilla/v1/error.pb.h"
#include "node/api/errors.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/grpc_status.h"
#include "sharding/slot.h"

namespace flotilla::server {

namespace {

constexpr uint32_t kDefaultHotKeys = 10;
constexpr uint32_t kMaxHotKeys = 100;

uint32_t LastSlotOf(const v1::ListHotKeysRequest& request) {
  return request.has_last_slot() ? request.last_slot() : sharding::kSlotCount - 1;
}

absl::Status CheckHotKeysRequest(const v1::ListHotKeysRequest& request) {
  if (request.limit() > kMaxHotKeys)
    return absl::InvalidArgumentError(absl::StrCat("the limit must be at most ", kMaxHotKeys));
  if (request.first_slot() <= LastSlotOf(request) && LastSlotOf(request) < sharding::kSlotCount)
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "first_slot must be at most last_slot, which must be below ", sharding::kSlotCount));
}

// Unreadable keys go before the list is cut, so that its length tells nothing about them. Both the
// sampling node and the merging node filter, because either may have the newer permissions.
void KeepHottest(std::vector<KeyRate> rates, const Guard& guard, const std::string& user,
                 const v1::ListHotKeysRequest& request, v1::ListHotKeysResponse& response) {
  std::ranges::stable_sort(rates, std::greater(), [](const KeyRate& rate) {
    return rate.reads_per_second + rate.writes_per_second;
  });
  const uint32_t limit = request.limit() == 0 ? kDefaultHotKeys : request.limit();
  for (KeyRate& rate : rates) {
    if (!guard.Allows(user, node::Action::kRead, rate.key, rate.database)) continue;
    const uint32_t slot = sharding::SlotOf(rate.key).value;
    if (slot < request.first_slot() || slot > LastSlotOf(request)) continue;
    if (std::cmp_equal(response.keys_size(), limit)) {
      response.set_has_more(true);
      break;
    }
    v1::HotKey& hot = *response.add_keys();
    hot.set_key(std::move(rate.key));
    hot.set_slot(slot);
    hot.set_database(rate.database);
    hot.set_reads_per_second(rate.reads_per_second);
    hot.set_writes_per_second(rate.writes_per_second);
  }
}

grpc::Status UncertainPermissions(const absl::Status& why) {
  v1::Error error;
  EncodeError(node::NotAuthorized(why), Effect::kRead, &error);
  return ToGrpcStatus(error);
}

// The calls to all nodes, which share this until the last one has ended.
struct HotKeysRound {
  struct Answer {
    grpc::Status status;
    v1::ListHotKeysResponse response;
  };

  // Returns the sums in key order, and notes in `response` what they lack.
  std::vector<KeyRate> Sum(v1::ListHotKeysResponse& response) const {
    std::map<std::pair<std::string, uint32_t>, std::pair<double, double>> sums;
    for (const auto& [id, answer] : answers) {
      if (!answer.status.ok()) {
        v1::ListHotKeysResponse::MissingNode& missing = *response.add_missing_nodes();
        missing.set_node_id(id.value());
        missing.set_why(answer.status.error_message());
      }
      if (answer.response.has_more()) response.set_has_more(true);
      for (const v1::HotKey& hot : answer.response.keys()) {
        auto& [reads, writes] = sums[{hot.key(), hot.database()}];
        reads += hot.reads_per_second();
        writes += hot.writes_per_second();
      }
    }
    std::vector<KeyRate> rates;
    rates.reserve(sums.size());
    for (const auto& [key, sum] : sums)
      rates.push_back({key.first, sum.first, sum.second, key.second});
    return rates;
  }

  v1::ListHotKeysRequest request;
  std::map<NodeId, Answer> answers;
  size_t unanswered = 0;
};

}  // namespace

void ListHotKeys(Gateway& gateway, Relay& relay, const Relay::Caller& caller,
                 const v1::ListHotKeysRequest& request, v1::ListHotKeysResponse& response,
                 const FinishCall& finish) {
  if (const absl::Status valid = CheckHotKeysRequest(request); !valid.ok())
    return finish(ToGrpcStatus(valid));
  const auto reply = [&gateway, caller, &request, &response, finish](std::vector<KeyRate> rates) {
    const Guard& guard = *gateway.guard();
    if (const absl::Status certain = guard.CheckCertain(); !certain.ok())
      return finish(UncertainPermissions(certain));
    KeepHottest(std::move(rates), guard, caller->user(), request, response);
    finish(grpc::Status::OK);
  };
  if (request.this_node_only()) return reply(gateway.key_sampler().Rates(gateway.clock().Now()));

  const auto round = std::make_shared<HotKeysRound>();
  round->request.set_first_slot(request.first_slot());
  round->request.set_last_slot(LastSlotOf(request));
  // A key may be the hottest in the cluster without being so on any one node.
  round->request.set_limit(kMaxHotKeys);
  round->request.set_this_node_only(true);
  const std::set<NodeId> nodes = relay.Nodes();
  round->unanswered = nodes.size();
  for (const NodeId id : nodes) {
    relay.Call(id, caller, round->request, round->answers[id].response,
               [round, id, reply, &response](const grpc::Status& status) {
                 round->answers[id].status = status;
                 if (--round->unanswered == 0) reply(round->Sum(response));
               });
  }
}

}  // namespace flotilla::server
