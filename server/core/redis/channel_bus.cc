#include "server/core/redis/channel_bus.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/field_codec.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"

namespace flotilla::server::redis {

namespace {

constexpr RecordFormat kChannelRequestsFormat{'P', 1, "channel requests"};
constexpr RecordFormat kChannelResultsFormat{'p', 1, "channel results"};

void AddChannelResults(std::string_view answer, ChannelResults& sum) {
  const auto results = kChannelResultsFormat.Decode<ChannelResults>(answer);
  // A node without a Redis port gives an empty answer.
  if (!results.ok() || results->counts.size() != sum.counts.size()) return;
  for (size_t i = 0; i < sum.counts.size(); ++i) sum.counts[i] += results->counts[i];
  const std::vector<std::string> earlier = std::exchange(sum.names, {});
  std::ranges::set_union(earlier, results->names, std::back_inserter(sum.names));
}

}  // namespace

bool ChannelBus::is_supported() const {
  return node_.cluster_version() >= kv::kVersionWithChannels;
}

node::Error ChannelBus::RefuseUse() const {
  if (!is_supported()) return node::NeedsUpgrade(kv::kVersionWithChannels, node_.cluster_version());
  return broadcaster_.is_stopping() ? node::ShuttingDown() : node::Error();
}

uint64_t ChannelBus::Run(const ChannelRequest& request, std::vector<std::string>& names) {
  const Subscriptions::ByName& subscribed = subscriptions_.Of(request.kind);
  switch (request.action) {
    case ChannelRequest::Action::kPublish:
      return subscriptions_.Deliver(request.kind, request.name, request.message);
    case ChannelRequest::Action::kDisconnect:
      subscriptions_.Disconnect(
          request.kind, request.name,
          "the subscriber may have missed the message of a transaction whose outcome is unknown");
      return 0;
    case ChannelRequest::Action::kCount:
      return subscribed.contains(request.name) ? subscribed.at(request.name).size() : 0;
    case ChannelRequest::Action::kList:
      break;
  }
  size_t bytes = 0;
  uint64_t left_out = 0;
  for (const auto& [name, clients] : subscribed) {
    if (!kv::redis::MatchesGlob(request.name, name)) continue;
    bytes += sizeof(std::string) + name.size();
    if (bytes > kv::redis::kReplyBytesMax) {
      ++left_out;
    } else {
      names.push_back(name);
    }
  }
  return left_out;
}

ChannelResults ChannelBus::RunHere(const std::vector<ChannelRequest>& requests) {
  ChannelResults results;
  for (const ChannelRequest& request : requests)
    results.counts.push_back(Run(request, results.names));
  return results;
}

void ChannelBus::RunEverywhere(const std::vector<ChannelRequest>& requests,
                               absl::AnyInvocable<void(ChannelResults)> done) {
  const int lists = requests.front().action == ChannelRequest::Action::kList ? 1 : 0;
  lists_ += lists;
  broadcaster_.Send(kChannelRequestsFormat.Encode(requests),
                    [this, lists, sum = RunHere(requests),
                     done = std::move(done)](const std::vector<std::string>& answers) mutable {
                      lists_ -= lists;
                      for (const std::string& answer : answers) AddChannelResults(answer, sum);
                      done(std::move(sum));
                    });
}

std::string ChannelBus::OnBroadcast(std::string_view payload) {
  const auto requests = kChannelRequestsFormat.Decode<std::vector<ChannelRequest>>(payload);
  if (requests.ok()) return kChannelResultsFormat.Encode(RunHere(*requests));
  subscriptions_.DisconnectAll(StdView(requests.status().message()));
  return "";
}

void ChannelBus::OnBroadcastsMissed(NodeId from) {
  subscriptions_.DisconnectAll("the subscriber may have missed a message from node " +
                               ToString(from));
}

}  // namespace flotilla::server::redis
