#include "client/shell/node_contact.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <optional>
#include <utility>

#include "base/posix/posix_clock.h"
#include "base/posix/posix_name_resolver.h"
#include "client/shell/handles/forks.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "health/status_codec.h"
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/support/async_unary_call.h>

namespace flotilla::client {

namespace {

// A load balancer may hand a connection to a node that is dead or cut off from the others.
constexpr size_t kContactTriesMax = 5;
// A try that has no connection after this long goes on, but the next one begins beside it.
constexpr Duration kConnectPatience = std::chrono::milliseconds(500);

void NameNode(uint64_t node_id, grpc::ClientContext& call) {
  call.AddMetadata("flotilla-node-id", std::to_string(node_id));
}

struct StatusRpc {
  size_t search = 0;  // an index
  DialTarget target;
  std::shared_ptr<grpc::Channel> channel;
  grpc::ClientContext context;
  v1::GetClusterStatusResponse response;
  grpc::Status status;
};

NodeContact ContactOf(const StatusRpc& rpc) {
  NodeContact contact;
  contact.node = health::DecodeNodeStatus(rpc.response);
  contact.node.endpoint = rpc.target.endpoint;
  for (const v1::Node& peer : rpc.response.nodes())
    contact.peers.push_back({peer.client_address(), peer.node_id()});
  contact.target = rpc.target;
  contact.channel = rpc.channel;
  return contact;
}

std::vector<NodeContact> FailedContacts(const std::vector<NodeAddress>& nodes, const Status& why) {
  std::vector<NodeContact> contacts(nodes.size());
  for (size_t i = 0; i < nodes.size(); ++i) {
    contacts[i].node.endpoint = nodes[i].endpoint;
    contacts[i].node.status = why;
  }
  return contacts;
}

class ContactRound {
 public:
  ContactRound(const std::vector<NodeAddress>& nodes, const ContactOptions& options)
      : options_(options), patience_(std::min(kConnectPatience, Duration(options.timeout) / 4)) {
    for (const NodeAddress& node : nodes) searches_.emplace_back().wanted = node;
  }

  std::vector<NodeContact> Run(std::vector<DialTarget> targets) {
    deadline_ = clock_.Now() + options_.timeout;
    for (size_t i = 0; i < targets.size(); ++i) Begin(i, std::move(targets[i]));
    void* tag = nullptr;
    bool ok = false;
    while (pending_ > 0) {
      if (queue_.AsyncNext(&tag, &ok, After(patience_ / 10)) == grpc::CompletionQueue::GOT_EVENT)
        OnEnd(*static_cast<StatusRpc*>(tag));
      for (size_t i = 0; i < searches_.size(); ++i) {
        if (NeedsAnotherTry(searches_[i])) Begin(i, NextTarget(searches_[i]));
      }
    }
    queue_.Shutdown();
    while (queue_.Next(&tag, &ok)) {
    }
    std::vector<NodeContact> contacts;
    for (Search& search : searches_) contacts.push_back(std::move(search.contact));
    std::ranges::move(unexpected_, std::back_inserter(contacts));
    return contacts;
  }

 private:
  struct Search {
    NodeAddress wanted;
    std::deque<StatusRpc> tries;  // the first goes to the node's own address
    MonoTime last_begun;
    std::optional<StatusCode> last_result;
    bool found = false;
    NodeContact contact;  // until the node is found, the failure of the first try
  };

  static gpr_timespec After(Duration time) {
    return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                        gpr_time_from_nanos(time.count(), GPR_TIMESPAN));
  }

  bool NeedsAnotherTry(const Search& search) const {
    const MonoTime now = clock_.Now();
    if (search.found || search.tries.size() == kContactTriesMax || now >= deadline_) return false;
    // One answer is enough to learn of all other nodes.
    if (search.wanted.node_id == 0 && any_found_) return false;
    if (search.last_result.has_value()) return search.last_result == StatusCode::kUnavailable;
    return now >= search.last_begun + patience_ &&
           search.tries.back().channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY;
  }

  DialTarget NextTarget(const Search& search) const {
    const std::vector<std::string>& gateways = options_.gateways;
    if (search.wanted.node_id == 0 || gateways.empty()) return search.tries.front().target;
    return FindTarget(SystemNames(), gateways[(search.tries.size() - 1) % gateways.size()]);
  }

  void Begin(size_t index, DialTarget target) {
    Search& search = searches_[index];
    StatusRpc& rpc = search.tries.emplace_back();
    search.last_begun = clock_.Now();
    search.last_result.reset();
    rpc.search = index;
    rpc.target = std::move(target);
    rpc.channel = Dial(rpc.target, options_.login);
    options_.login.Sign(rpc.context);
    // Whoever has the node's own address now answers for itself.
    if (search.tries.size() > 1 && search.wanted.node_id != 0)
      NameNode(search.wanted.node_id, rpc.context);
    rpc.context.set_deadline(After(deadline_ - search.last_begun));
    v1::ClusterService::NewStub(rpc.channel)
        ->AsyncGetClusterStatus(&rpc.context, {}, &queue_)
        ->Finish(&rpc.response, &rpc.status, &rpc);
    ++pending_;
  }

  void OnEnd(const StatusRpc& rpc) {
    --pending_;
    Search& search = searches_[rpc.search];
    if (search.found) return;
    const uint64_t id = search.wanted.node_id;
    if (rpc.status.ok() && (id == 0 || rpc.response.node_id() == id)) {
      search.found = any_found_ = true;
      search.contact = ContactOf(rpc);
      for (StatusRpc& other : search.tries) other.context.TryCancel();
      return;
    }
    if (rpc.status.ok()) unexpected_.push_back(ContactOf(rpc));
    const Status failure =
        rpc.status.ok()
            ? Status(StatusCode::kUnavailable,
                     rpc.target.endpoint + ": node " + std::to_string(rpc.response.node_id()) +
                         " answers in place of node " + std::to_string(id),
                     reason::kUnreachable)
            : TakeFailure(rpc.status, rpc.target);
    if (&rpc == &search.tries.back()) search.last_result = failure.code();
    // A refused login is the cause, whichever try has met it.
    const bool is_first_failure = &rpc == &search.tries.front() && search.contact.node.status.ok();
    if (is_first_failure || failure.code() == StatusCode::kUnauthenticated) {
      search.contact.node.endpoint = search.wanted.endpoint;
      search.contact.node.status = failure;
    }
  }

  const ContactOptions& options_;
  const Duration patience_;
  const PosixClock clock_{};
  MonoTime deadline_;
  grpc::CompletionQueue queue_;
  std::deque<Search> searches_;
  std::vector<NodeContact> unexpected_;
  size_t pending_ = 0;
  bool any_found_ = false;
};

}  // namespace

void NodeContact::Address(grpc::ClientContext& call) const { NameNode(node.node_id, call); }

std::vector<NodeContact> ContactNodes(const std::vector<NodeAddress>& nodes,
                                      const ContactOptions& options) {
  if (IsForkedChild()) return FailedContacts(nodes, ForkedStatus());
  std::vector<std::string> endpoints;
  for (const NodeAddress& node : nodes) endpoints.push_back(node.endpoint);
  const auto is_refused = [](const NodeContact& contact) {
    return contact.node.status.code() == StatusCode::kUnauthenticated;
  };
  while (true) {
    const uint64_t generation = options.login.generation();
    std::vector<NodeContact> contacts =
        ContactRound(nodes, options)
            .Run(AwaitTargets(endpoints, options.timeout, options.resolve_timeout));
    if (std::ranges::none_of(contacts, is_refused) || !options.login.RenewSince(generation)) {
      return contacts;
    }
  }
}

}  // namespace flotilla::client
