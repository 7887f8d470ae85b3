#include "server/core/redis/channel_bus.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/field_codec.h"
#include "base/limit.h"
#include "kv/cluster_version.h"
#include "node/api/errors.h"

namespace flotilla::server::redis {

namespace {

constexpr RecordFormat kChannelRequestsFormat{'P', 1, "channel requests"};
constexpr RecordFormat kChannelResultsFormat{'p', 1, "channel results"};

FLOTILLA_LIMIT(uint64_t, kListsMax, 8, 1);
FLOTILLA_LIMIT(size_t, kNameBytesUnderWay, 4 << 10, 1);
// An election takes less.
FLOTILLA_LIMIT(Duration, kLongestHold, 10s, 100ms);
FLOTILLA_LIMIT(Duration, kBetweenHoldChecks, 20ms, 5ms);

constexpr const char* kUnconfirmedSubscriber =
    "this node cannot confirm the subscriber's permissions";

// Each pattern costs some time even for an empty name. A list may search all names, so it goes
// alone.
size_t BytesUnderWay(const ChannelRequest& request) {
  return request.action == ChannelRequest::Action::kList ? kNameBytesUnderWay
                                                         : 32 + request.name.size();
}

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

bool ChannelBus::HasRoomForList(const std::string& user) const {
  return lists_.HasRoom(user, {.count = kListsMax, .bytes = Usage::kUnlimited});
}

void ChannelBus::Run(const std::string& user, Reach reach, std::vector<ChannelRequest> requests,
                     Done done) {
  if (requests.empty()) return done({});
  if (requests[0].action == ChannelRequest::Action::kList) {
    lists_.Add(user, {.count = 1});
    done = [this, user, then = std::move(done)](ChannelResults results) mutable {
      lists_.Remove(user, {.count = 1});
      then(std::move(results));
    };
  }
  queues_[user].jobs.push_back(
      std::make_shared<Job>(Job{reach, std::move(requests), std::move(done)}));
  StartQueued(user);
}

void ChannelBus::StartQueued(const std::string& user) {
  // A job that ends at once may log its connection out, which owns `user`.
  auto& [name, queue] = *queues_.find(user);
  if (queue.jobs.empty() || std::exchange(queue.is_starting, true)) return;
  if (turns_.Repeat(name, [&] { return StartPiece(name, queue); })) {
    queue.is_starting = false;
    return;
  }
  turns_.Await(name, [this, &name, &queue] {
    queue.is_starting = false;
    StartQueued(name);
  });
}

bool ChannelBus::StartPiece(const std::string& user, Queue& queue) {
  if (queue.jobs.empty()) return false;
  const std::shared_ptr<Job> job = queue.jobs.front();
  std::vector<ChannelRequest> piece;
  size_t bytes = 0;
  for (; job->started < job->requests.size(); ++job->started) {
    ChannelRequest& next = job->requests[job->started];
    const size_t taken = queue.bytes_under_way + bytes;
    if (taken > 0 && taken + BytesUnderWay(next) > kNameBytesUnderWay) break;
    bytes += BytesUnderWay(next);
    piece.push_back(std::move(next));
  }
  if (piece.empty()) return false;
  if (job->started == job->requests.size()) queue.jobs.pop_front();
  queue.bytes_under_way += bytes;
  // The pieces of a job end in order.
  auto finish = [this, &user, &queue, job, bytes,
                 sum = RunHere(piece)](const std::vector<std::string>& answers) mutable {
    for (const std::string& answer : answers) AddChannelResults(answer, sum);
    std::ranges::copy(sum.counts, std::back_inserter(job->results.counts));
    job->results.names = std::move(sum.names);
    queue.bytes_under_way -= bytes;
    if (job->results.counts.size() == job->requests.size()) job->done(std::move(job->results));
    StartQueued(user);
  };
  if (job->reach == Reach::kThisNode) {
    finish({});
  } else {
    broadcaster_.Send(kChannelRequestsFormat.Encode(piece), std::move(finish));
  }
  return true;
}

ChannelResults ChannelBus::RunHere(const std::vector<ChannelRequest>& requests) {
  ChannelResults results;
  for (const ChannelRequest& request : requests)
    results.counts.push_back(RunHere(request, results.names));
  return results;
}

uint64_t ChannelBus::RunHere(const ChannelRequest& request, std::vector<std::string>& names) {
  switch (request.action) {
    case ChannelRequest::Action::kPublish:
      return Deliver(request);
    case ChannelRequest::Action::kDisconnect:
      subscriptions_.Disconnect(
          request.kind, request.name,
          "the subscriber may have missed the message of a transaction whose outcome is unknown");
      return 0;
    case ChannelRequest::Action::kCount:
      return subscriptions_.CountSubscribers(request.kind, request.name);
    case ChannelRequest::Action::kList:
      break;
  }
  auto listed = subscriptions_.List(request.kind, request.name);
  if (!listed.has_value()) return 1;
  names = *std::move(listed);
  return 0;
}

bool ChannelBus::IsCertain() const {
  return gateway_.guard() == nullptr || gateway_.guard()->IsCertain();
}

uint64_t ChannelBus::Deliver(const ChannelRequest& message) {
  DeliverHeld();
  if (held_.empty() && IsCertain())
    return subscriptions_.Deliver(message.kind, message.name, message.message);
  const size_t receivers = subscriptions_.CountReceivers(message.kind, message.name);
  if (receivers == 0) return 0;
  const size_t bytes = sizeof(message) + message.name.size() + message.message.size();
  if (bytes > held_bytes_.room()) {
    subscriptions_.Disconnect(message.kind, message.name, kUnconfirmedSubscriber);
    return 0;
  }
  if (held_.empty()) held_since_ = gateway_.clock().Now();
  held_.push_back(message);
  held_bytes_.Take(bytes);
  CheckHeldLater();
  return receivers;
}

void ChannelBus::DeliverHeld() {
  if (held_.empty()) return;
  const bool is_certain = IsCertain();
  if (!is_certain && gateway_.clock().Now() < held_since_ + kLongestHold) return;
  held_bytes_.Release(held_bytes_.held());
  for (const ChannelRequest& message : std::exchange(held_, {})) {
    if (is_certain) {
      subscriptions_.Deliver(message.kind, message.name, message.message);
    } else {
      subscriptions_.Disconnect(message.kind, message.name, kUnconfirmedSubscriber);
    }
  }
}

void ChannelBus::CheckHeldLater() {
  if (held_.empty() || std::exchange(will_check_held_, true)) return;
  gateway_.executor().PostAt(gateway_.clock().Now() + kBetweenHoldChecks, lifetime_.Guard([this] {
    will_check_held_ = false;
    DeliverHeld();
    CheckHeldLater();
  }));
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

bool ChannelBus::HasUnsentMessages() const {
  const auto concerns_subscribers = [](const std::shared_ptr<Job>& job) {
    const ChannelRequest::Action action = job->requests.back().action;
    return action == ChannelRequest::Action::kPublish ||
           action == ChannelRequest::Action::kDisconnect;
  };
  return std::ranges::any_of(queues_, [&](const auto& each) {
    return std::ranges::any_of(each.second.jobs, concerns_subscribers);
  });
}

}  // namespace flotilla::server::redis
