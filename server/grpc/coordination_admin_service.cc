// Lists the leases, lock queues and watches of all users, and revokes leases.
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/coding.h"
#include "flotilla/v1/coordination_admin.grpc.pb.h"
#include "flotilla/v1/error.pb.h"
#include "kv/command.h"
#include "kv/commands/field_codec.h"
#include "server/codec/error_codec.h"
#include "server/codec/grpc_status.h"
#include "server/codec/lease_codec.h"
#include "server/grpc/admission.h"
#include "server/grpc/relay.h"
#include "server/grpc/services.h"
#include "server/watch/open_watches.h"
#include "server/watch/watch_hub.h"

namespace flotilla::server {

namespace {

// The pages that a listing has yet to read; the last is next. The page token has their fields.
using PendingPages = std::vector<kv::ListingPage>;

grpc::Status MalformedListingToken() {
  return {grpc::StatusCode::INVALID_ARGUMENT, "the page token is malformed"};
}

// The slots that the shard no longer owns go on from the same position, so a split repeats nothing.
std::string TokenAfter(PendingPages pending, const kv::ReadResult& result) {
  kv::ListingPage page = std::move(pending.back());
  pending.pop_back();
  if (result.arc->last < page.slots.last) {
    pending.emplace_back(page).slots.first.value = result.arc->last.value + 1;
    page.slots.last = result.arc->last;
  }
  if (result.resume_key.has_value()) pending.push_back({page.slots, *result.resume_key});
  std::string token;
  if (!pending.empty()) kv::FieldWriter{token}(pending);
  return token;
}

void EncodeListed(ClusterId cluster, const kv::ListedLease& lease, v1::ListedLease& out) {
  out.set_lease_id(EncodeLeaseId(cluster, lease.id));
  out.set_user(lease.user);
  out.set_ttl_ms(lease.ttl_ms);
  out.set_remaining_ms(lease.remaining_ms);
  for (const kv::ListedLease::Key& key : lease.keys) {
    v1::ListedLease::Key& one = *out.add_keys();
    one.set_key(key.key);
    one.set_fencing_token(key.fencing_token);
    one.set_value(key.value);
  }
}

void EncodeListed(ClusterId cluster, const kv::ListedLockQueue& queue, v1::LockQueue& out) {
  out.set_key(queue.key);
  out.set_length(queue.length);
  for (const kv::ListedLockQueue::Waiter& waiter : queue.waiters) {
    v1::LockQueue::Waiter& one = *out.add_waiters();
    one.set_lease_id(EncodeLeaseId(cluster, waiter.lease));
    one.set_user(waiter.user);
    one.set_value(waiter.value);
    one.set_waited_ms(waiter.waited_ms);
  }
}

class CoordinationAdminService final : public RpcService {
 public:
  CoordinationAdminService(Gateway& gateway, const WatchHub& hub, Relay& relay)
      : gateway_(gateway), hub_(hub), relay_(relay) {}

  const char* name() const override { return v1::CoordinationAdminService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    using Methods = v1::CoordinationAdminService::AsyncService;
    const auto handle = [this](Caller caller, const auto& request, auto& response,
                               const FinishCall& finish) {
      this->Handle(caller, request, response, finish);
    };
    const auto serve = [&](auto method, Relay* relay) {
      ServeRelayed(calls, method, gateway_.guard(), relay, Clearance::kConfirmedAdministrator,
                   handle);
    };
    serve(&Methods::RequestListLeases, nullptr);
    serve(&Methods::RequestListLockQueues, nullptr);
    serve(&Methods::RequestListWatches, &relay_);
    serve(&Methods::RequestRevokeLeases, nullptr);
  }

 private:
  using Caller = const std::shared_ptr<AuthContext>&;

  node::RequestContext NewContext() const {
    constexpr Duration kTimeout = std::chrono::seconds(10);
    return {.principal = std::string(node::kNodePrincipal),
            .deadline = gateway_.clock().Now() + kTimeout};
  }

  // Reads the page that `token` names. It then sets `next_token` and passes the items to `take`, or
  // finishes the call with an error.
  template <typename Read, typename Item>
  void ReadPage(const std::string& token, std::string* next_token, const FinishCall& finish,
                std::function<void(const std::vector<Item>&)> take) {
    constexpr size_t kMaxTokenBytes = 64 << 10;
    if (token.size() > kMaxTokenBytes) return finish(MalformedListingToken());
    PendingPages pending(token.empty() ? 1 : 0);
    Decoder in(token);
    if (!token.empty()) kv::FieldReader{in}(pending);
    if (!in.ok() || !in.done() || pending.empty()) return finish(MalformedListingToken());
    auto done = [pending, next_token, finish,
                 then = std::move(take)](const node::ReadReply& reply) {
      if (!reply.error.ok()) {
        v1::Error error;
        EncodeError(reply.error, Effect::kRead, &error);
        return finish(ToGrpcStatus(error));
      }
      std::vector<Item> items;
      for (const std::optional<kv::Row>& row : reply.result.rows) {
        Decoder item(row->value);
        kv::FieldReader{item}(items.emplace_back());
        if (!item.ok()) return finish(ToGrpcStatus(item.Finish("item of a listing")));
      }
      *next_token = TokenAfter(pending, reply.result);
      then(items);
    };
    gateway_.node().Read({.context = NewContext(), .read = {.operation = Read{pending.back()}}},
                         std::move(done));
  }

  void Handle(Caller, const v1::ListLeasesRequest& request, v1::ListLeasesResponse& response,
              const FinishCall& finish) {
    const auto take = [this, &request, &response,
                       finish](const std::vector<kv::ListedLease>& leases) {
      for (const kv::ListedLease& lease : leases) {
        if (!request.user().empty() && lease.user != request.user()) continue;
        EncodeListed(gateway_.cluster(), lease, *response.add_leases());
      }
      finish(grpc::Status::OK);
    };
    ReadPage<kv::ListLeases, kv::ListedLease>(request.page_token(),
                                              response.mutable_next_page_token(), finish, take);
  }

  void Handle(Caller, const v1::ListLockQueuesRequest& request,
              v1::ListLockQueuesResponse& response, const FinishCall& finish) {
    const auto take = [this, &response, finish](const std::vector<kv::ListedLockQueue>& queues) {
      for (const auto& queue : queues)
        EncodeListed(gateway_.cluster(), queue, *response.add_queues());
      finish(grpc::Status::OK);
    };
    ReadPage<kv::ListLockQueues, kv::ListedLockQueue>(
        request.page_token(), response.mutable_next_page_token(), finish, take);
  }

  void Handle(Caller, const v1::ListWatchesRequest& request, v1::ListWatchesResponse& response,
              const FinishCall& finish) {
    uint64_t first = 0;
    if (!request.page_token().empty() && !absl::SimpleAtoi(request.page_token(), &first)) {
      return finish(MalformedListingToken());
    }
    const auto& watches = hub_.open_watches().by_number();
    auto next = watches.lower_bound(first);
    for (size_t bytes = 0; next != watches.end() && bytes < kv::ListingPage::kMaxBytes; ++next) {
      const OpenWatches::Entry& watch = next->second;
      v1::ListedWatch& one = *response.add_watches();
      one.set_start_key(watch.range.from());
      one.set_end_key(watch.range.to());
      one.set_user(watch.user);
      one.set_client_address(watch.address);
      one.set_age_ms((gateway_.clock().Now() - watch.opened) / std::chrono::milliseconds(1));
      bytes += one.ByteSizeLong();
    }
    if (next != watches.end()) response.set_next_page_token(std::to_string(next->first));
    finish(grpc::Status::OK);
  }

  void Handle(Caller caller, const v1::RevokeLeasesRequest& request,
              v1::RevokeLeasesResponse& response, const FinishCall& finish) {
    if (request.lease_id().empty() == request.user().empty()) {
      return finish({grpc::StatusCode::INVALID_ARGUMENT, "name either a lease or a user"});
    }
    if (request.user().empty()) return RevokeOne(caller, request.lease_id(), response, finish);
    const auto take = [this, caller, &request, &response,
                       finish](const std::vector<kv::ListedLease>& leases) {
      std::vector<kv::LeaseId> ids;
      for (const kv::ListedLease& lease : leases) {
        if (lease.user == request.user()) ids.push_back(lease.id);
      }
      Revoke(caller, absl::StrCat("user: ", request.user(), " leases: ", ids.size()), ids, response,
             finish);
    };
    ReadPage<kv::ListLeases, kv::ListedLease>(request.page_token(),
                                              response.mutable_next_page_token(), finish, take);
  }

  void RevokeOne(Caller caller, const std::string& lease_id, v1::RevokeLeasesResponse& response,
                 const FinishCall& finish) {
    ClusterId cluster;
    const absl::StatusOr<kv::LeaseId> id = DecodeLeaseIdOfAnyUser(lease_id, cluster);
    const absl::Status valid =
        id.ok() ? kv::Validate(kv::Command{.operation = kv::RevokeLease{*id}}, {}) : id.status();
    if (!valid.ok() || cluster != gateway_.cluster()) return finish(ToGrpcStatus(valid));
    Revoke(caller, "lease: " + absl::BytesToHexString(EncodeLeaseId(cluster, *id)), {*id}, response,
           finish);
  }

  // `what` describes the leases in the audit log.
  void Revoke(Caller caller, const std::string& what, const std::vector<kv::LeaseId>& ids,
              v1::RevokeLeasesResponse& response, const FinishCall& finish) {
    if (ids.empty()) return finish(grpc::Status::OK);
    struct Progress {
      size_t unanswered;
      node::Error error{};
    };
    const auto progress = std::make_shared<Progress>(Progress{ids.size()});
    const auto done = [caller, what, progress, &response, finish](const node::WriteReply& reply) {
      if (!reply.error.ok()) {
        progress->error = reply.error;
      } else if (reply.result.code == kv::ResultCode::kOk) {
        response.set_revoked(response.revoked() + 1);
        response.set_deleted_keys(response.deleted_keys() + reply.result.deleted);
      }
      if (--progress->unanswered > 0) return;
      const node::Error& error = progress->error;
      caller->Audit("cluster_change", "RevokeLeases " + what, error.ok() ? "ok" : error.message);
      finish(ToGrpcStatus(absl::Status(error.code, error.message)));
    };
    for (const kv::LeaseId& id : ids) {
      gateway_.node().Write(
          {.context = NewContext(),
           .command = MakeBytes(kv::EncodeCommand({.operation = kv::RevokeLease{id}}))},
          done);
    }
  }

  Gateway& gateway_;
  const WatchHub& hub_;
  Relay& relay_;
};

}  // namespace

std::unique_ptr<RpcService> NewCoordinationAdminService(Gateway& gateway, const WatchHub& hub,
                                                        Relay& relay) {
  return std::make_unique<CoordinationAdminService>(gateway, hub, relay);
}

}  // namespace flotilla::server
