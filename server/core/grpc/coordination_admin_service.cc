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
#include "base/field_codec.h"
#include "base/limit.h"
#include "flotilla/v1/coordination_admin.grpc.pb.h"
#include "flotilla/v1/error.pb.h"
#include "kv/command.h"
#include "node/api/request.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/codec/lease_codec.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/relay.h"
#include "server/core/grpc/services.h"
#include "server/core/watch/open_watches.h"
#include "server/core/watch/watch_hub.h"

namespace flotilla::server {

namespace {

// The pages that a listing has yet to read, which the page token carries. A page that fails is
// postponed once, so that an unavailable shard or a locked key does not hide the other shards.
struct PendingPages {
  // The last of each is next.
  std::vector<kv::ListingPage> fresh{};
  std::vector<kv::ListingPage> postponed{};

  std::vector<kv::ListingPage>& current() { return fresh.empty() ? postponed : fresh; }
  // Limits the next page to the slots up to `last`. The others go on from the same position, so a
  // split repeats nothing.
  void DivideNextAfter(sharding::Slot last) {
    kv::ListingPage page = current().back();
    if (page.slots.last <= last) return;
    current().back().slots.first.value = last.value + 1;
    page.slots.last = last;
    current().push_back(std::move(page));
  }
  std::string Token() const {
    std::string token;
    if (!fresh.empty() || !postponed.empty()) FieldWriter{token}(fresh, postponed);
    return token;
  }
};

FLOTILLA_LIMIT(Duration, kFreshPageTimeout, 1s, 200ms);
FLOTILLA_LIMIT(Duration, kAdminStepTimeout, 10s, 2s);

grpc::Status MalformedListingToken() {
  return {grpc::StatusCode::INVALID_ARGUMENT, "the page token is malformed"};
}

std::string TokenAfter(PendingPages pending, const kv::ReadResult& result) {
  pending.DivideNextAfter(result.slot_range->last);
  if (result.resume_key.has_value()) {
    pending.current().back().from = *result.resume_key;
  } else {
    pending.current().pop_back();
  }
  return pending.Token();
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
  CoordinationAdminService(Gateway& gateway, const WatchHub& hub, Relay* relay)
      : gateway_(gateway), hub_(hub), relay_(relay) {}

  const char* name() const override { return v1::CoordinationAdminService::service_full_name(); }

  void Serve(CallAcceptor& calls) override {
    using Methods = v1::CoordinationAdminService::AsyncService;
    const auto handle = [this](Caller caller, const auto& request, auto& response,
                               const FinishCall& finish) {
      this->Handle(caller, request, response, finish);
    };
    const auto serve = [&](auto method) {
      ServeRelayed(calls, method, gateway_.guard(), relay_, Clearance::kConfirmedAdministrator,
                   handle);
    };
    serve(&Methods::RequestListLeases);
    serve(&Methods::RequestListLockQueues);
    serve(&Methods::RequestListWatches);
    serve(&Methods::RequestRevokeLeases);
  }

 private:
  using Caller = const std::shared_ptr<AuthContext>&;

  node::RequestContext NewContext(Duration timeout) const {
    return node::NodeRequestUntil(gateway_.clock().Now() + timeout);
  }

  // The time limit for the work on one page, and the way to end that work.
  struct Attempt {
    Duration timeout;
    FinishCall finish;
  };

  Attempt AttemptNext(const PendingPages& pending, std::string* next_token,
                      const FinishCall& finish) {
    if (pending.fresh.empty()) return {kAdminStepTimeout, finish};
    return {kFreshPageTimeout, [this, pending, next_token, finish](const grpc::Status& status) {
              if (!status.ok()) *next_token = TokenAfterFailure(pending);
              finish(grpc::Status::OK);
            }};
  }

  std::string TokenAfterFailure(PendingPages pending) const {
    for (const auto& [shard, route] : gateway_.node().ShardMap()) {
      if (shard.slot_range.Contains(pending.fresh.back().slots.first))
        pending.DivideNextAfter(shard.slot_range.last);
    }
    pending.postponed.push_back(std::move(pending.fresh.back()));
    pending.fresh.pop_back();
    return pending.Token();
  }

  // Reads the page that `token` names, sets `next_token` and passes the items to `take`, which must
  // finish the attempt.
  template <typename Read, typename Item>
  void ReadPage(const std::string& token, std::string* next_token, const FinishCall& finish,
                std::function<void(const std::vector<Item>&, const Attempt&)> take) {
    constexpr size_t kMaxTokenBytes = 64 << 10;
    if (token.size() > kMaxTokenBytes) return finish(MalformedListingToken());
    PendingPages pending;
    if (token.empty()) pending.fresh.emplace_back();
    Decoder in(token);
    if (!token.empty()) FieldReader{in}(pending.fresh, pending.postponed);
    if (!in.ok() || !in.done() || pending.current().empty()) return finish(MalformedListingToken());
    const Attempt attempt = AttemptNext(pending, next_token, finish);
    auto done = [pending, next_token, attempt,
                 then = std::move(take)](const node::ReadReply& reply) {
      if (!reply.error.ok()) {
        v1::Error error;
        EncodeError(reply.error, Effect::kRead, &error);
        return attempt.finish(ToGrpcStatus(error));
      }
      std::vector<Item> items;
      for (const std::optional<kv::Row>& row : reply.result.rows) {
        Decoder item(row->value);
        FieldReader{item}(items.emplace_back());
        if (!item.ok()) return attempt.finish(ToGrpcStatus(item.Finish("item of a listing")));
      }
      *next_token = TokenAfter(pending, reply.result);
      then(items, attempt);
    };
    gateway_.node().Read({.context = NewContext(attempt.timeout),
                          .read = {.operation = Read{pending.current().back()}}},
                         std::move(done));
  }

  void Handle(Caller, const v1::ListLeasesRequest& request, v1::ListLeasesResponse& response,
              const FinishCall& finish) {
    const auto take = [this, &request, &response](const std::vector<kv::ListedLease>& leases,
                                                  const Attempt& attempt) {
      for (const kv::ListedLease& lease : leases) {
        if (!request.user().empty() && lease.user != request.user()) continue;
        EncodeListed(gateway_.cluster(), lease, *response.add_leases());
      }
      attempt.finish(grpc::Status::OK);
    };
    ReadPage<kv::ListLeases, kv::ListedLease>(request.page_token(),
                                              response.mutable_next_page_token(), finish, take);
  }

  void Handle(Caller, const v1::ListLockQueuesRequest& request,
              v1::ListLockQueuesResponse& response, const FinishCall& finish) {
    const auto take = [this, &response](const std::vector<kv::ListedLockQueue>& queues,
                                        const Attempt& attempt) {
      for (const auto& queue : queues)
        EncodeListed(gateway_.cluster(), queue, *response.add_queues());
      attempt.finish(grpc::Status::OK);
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
    const auto take = [this, caller, &request, &response](
                          const std::vector<kv::ListedLease>& leases, const Attempt& attempt) {
      std::vector<kv::LeaseId> ids;
      for (const kv::ListedLease& lease : leases) {
        if (lease.user == request.user()) ids.push_back(lease.id);
      }
      Revoke(caller, absl::StrCat("user: ", request.user(), " leases: ", ids.size()), ids, response,
             attempt);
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
           {kAdminStepTimeout, finish});
  }

  // `what` describes the leases in the audit log.
  void Revoke(Caller caller, const std::string& what, const std::vector<kv::LeaseId>& ids,
              v1::RevokeLeasesResponse& response, const Attempt& attempt) {
    const FinishCall& finish = attempt.finish;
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
          {.context = NewContext(attempt.timeout),
           .command = MakeBytes(kv::EncodeCommand({.operation = kv::RevokeLease{id}}))},
          done);
    }
  }

  Gateway& gateway_;
  const WatchHub& hub_;
  Relay* const relay_;
};

}  // namespace

std::unique_ptr<RpcService> NewCoordinationAdminService(Gateway& gateway, const WatchHub& hub,
                                                        Relay* relay) {
  return std::make_unique<CoordinationAdminService>(gateway, hub, relay);
}

}  // namespace flotilla::server
