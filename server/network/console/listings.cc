#include "server/network/console/listings.h"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/decimal.h"
#include "flotilla/v1/coordination_admin.pb.h"
#include "flotilla/v1/debug.pb.h"
#include "node/api/errors.h"
#include "server/core/rest/json_reply.h"
#include "server/core/rest/parameters.h"
#include "server/network/console/listings_json.h"

namespace flotilla::server {

namespace {

// A listing stops after the page that reaches this size. That is about 15,000 leases.
constexpr size_t kListingBytes = 1 << 20;
// An unavailable shard would hold up its listing for longer than the page waits.
constexpr Duration kListingTime = std::chrono::seconds(4);

void RefuseListing(const node::Error& why, const HttpResponder& respond) {
  respond([error = ToHttpError(false, why)] { return ErrorReply(error); });
}

absl::Status ParseHotKeysQuery(const HttpQuery& query, v1::ListHotKeysRequest& request) {
  const auto take = [&request](const std::string& name, const std::string& text) {
    const std::optional<uint32_t> number = ParseNumber<uint32_t>(text);
    if (!number.has_value()) return absl::InvalidArgumentError("it must be a whole number");
    if (name == "first_slot") request.set_first_slot(*number);
    if (name == "last_slot") request.set_last_slot(*number);
    if (name == "limit") request.set_limit(*number);
    return absl::OkStatus();
  };
  return TakeParameters(query, {"first_slot", "last_slot", "limit"}, take);
}

HttpReply HotKeysReply(const grpc::Status& status, const v1::ListHotKeysResponse& response) {
  if (status.ok()) return JsonReply(HotKeysJson(response));
  if (status.error_code() == grpc::StatusCode::INVALID_ARGUMENT)
    return ErrorReply(Refusal(false, 400, "INVALID_REQUEST", status.error_message()));
  return ErrorReply(Refusal(false, 503, "NOT_READY", status.error_message()));
}

// Reads all listings side by side, and responds once they have ended or the time is up. Its calls
// keep it alive.
class CoordinationReader : public std::enable_shared_from_this<CoordinationReader> {
 public:
  CoordinationReader(Relay& relay, Executor& executor, Relay::Caller caller, HttpResponder respond)
      : relay_(relay),
        executor_(executor),
        caller_(std::move(caller)),
        respond_(std::move(respond)) {}

  void Start(MonoTime deadline) {
    timer_ = executor_.PostAt(deadline, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->Respond();
    });
    const std::set<NodeId> nodes = relay_.Nodes();
    running_ = 2 + nodes.size();
    Read<v1::ListLeasesRequest>(NodeId(), found_.leases, kListingBytes);
    Read<v1::ListLockQueuesRequest>(NodeId(), found_.queues, kListingBytes);
    // One page of a node's watches is more than the console shows.
    for (const NodeId id : nodes)
      Read<v1::ListWatchesRequest>(id, found_.watches[id.value()], /*bytes_left=*/0);
  }

 private:
  template <typename Request, typename Response>
  void Read(NodeId id, PagedListing<Response>& listing, size_t bytes_left) {
    const auto request = std::make_shared<Request>();
    const auto page = std::make_shared<Response>();
    if (!listing.pages.empty()) request->set_page_token(listing.pages.back()->next_page_token());
    const auto take = [self = shared_from_this(), id, &listing, bytes_left, request,
                       page](const grpc::Status& status) {
      if (self->respond_ == nullptr) return;
      if (status.ok()) listing.pages.push_back(page);
      const size_t bytes = page->ByteSizeLong();
      const bool has_more = status.ok() && !page->next_page_token().empty();
      if (has_more && bytes < bytes_left)
        return self->template Read<Request>(id, listing, bytes_left - bytes);
      listing.is_cut = has_more;
      listing.failure = status.error_message();
      if (--self->running_ == 0) self->Respond();
    };
    // A leader on this node answers at once, and thousands of shards would exhaust the stack.
    relay_.Call(id, caller_, *request, *page, [this, take](const grpc::Status& status) {
      executor_.Post([take, status] { take(status); });
    });
  }

  void Respond() {
    executor_.Cancel(timer_);
    const HttpResponder respond = std::exchange(respond_, nullptr);
    respond([found = found_] { return JsonReply(CoordinationJson(found)); });
  }

  Relay& relay_;
  Executor& executor_;
  const Relay::Caller caller_;
  HttpResponder respond_;  // null once it has run
  CoordinationListings found_;
  size_t running_ = 0;
  TimerId timer_ = 0;
};

}  // namespace

GuardedHandler HotKeysHandler(Relay& relay) {
  return [&relay](const HttpRequest& asked, const Relay::Caller& caller,
                  const HttpResponder& respond) {
    if (!caller->is_logged_in()) return RefuseListing(caller->RefuseStatus(), respond);
    const auto request = std::make_shared<v1::ListHotKeysRequest>();
    const auto response = std::make_shared<v1::ListHotKeysResponse>();
    if (const absl::Status parsed = ParseHotKeysQuery(asked.query, *request); !parsed.ok())
      return RefuseListing(node::InvalidRequest(parsed), respond);
    relay.Call(NodeId(), caller, *request, *response,
               [request, response, respond](const grpc::Status& status) {
                 respond([status, response] { return HotKeysReply(status, *response); });
               });
  };
}

GuardedHandler CoordinationHandler(Relay& relay, Gateway& gateway) {
  return [&relay, &gateway](const HttpRequest&, const Relay::Caller& caller,
                            const HttpResponder& respond) {
    if (const node::Error refusal = caller->RefuseBackup(); !refusal.ok())
      return RefuseListing(refusal, respond);
    std::make_shared<CoordinationReader>(relay, gateway.executor(), caller, respond)
        ->Start(gateway.clock().Now() + kListingTime);
  };
}

}  // namespace flotilla::server
