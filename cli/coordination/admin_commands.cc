#include "cli/coordination/admin_commands.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "cli/io/entry_fields.h"
#include "client/shell/grpc_connection.h"
#include "client/shell/node_contact.h"
#include "flotilla/v1/coordination_admin.grpc.pb.h"

namespace flotilla::cli {

namespace {

using AdminStub = v1::CoordinationAdminService::Stub;

// The connections to all nodes of the cluster.
class AdminCalls {
 public:
  static StatusOr<AdminCalls> Connect(Context& context) {
    const StatusOr<ClusterStatus> cluster = context.DescribeCluster();
    if (!cluster.ok()) return cluster.status();
    StatusOr<client::Login> login =
        client::Login::Of(context.options.endpoints, context.LoginCredentials());
    if (!login.ok()) return login.status();
    AdminCalls calls;
    calls.options_ = {.login = *std::move(login),
                      .timeout = context.TimeoutOr(std::chrono::seconds(15))};
    std::vector<client::NodeAddress> addresses;
    for (const NodeStatus& node : cluster->nodes) {
      if (node.status.ok()) addresses.push_back({node.endpoint, node.node_id});
    }
    calls.nodes_ = client::ContactNodes(addresses, calls.options_);
    calls.nodes_.resize(addresses.size());
    for (const NodeStatus& node : cluster->nodes) {
      if (!node.status.ok()) calls.nodes_.push_back({.node = node});
    }
    return calls;
  }

  const std::vector<client::NodeContact>& nodes() const { return nodes_; }

  // Passes each page to `take`. After an error, `request` names the page that has failed.
  template <typename Request, typename Response>
  Status ReadFrom(const client::NodeContact& node,
                  grpc::Status (AdminStub::*method)(grpc::ClientContext*, const Request&,
                                                    Response*),
                  Request& request, const auto& take) const {
    if (!node.node.status.ok()) return node.node.status;
    AdminStub stub(node.channel);
    do {
      grpc::ClientContext call;
      options_.login.Sign(call);
      node.Address(call);
      call.set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                     gpr_time_from_millis(options_.timeout.count(), GPR_TIMESPAN)));
      Response response;
      const grpc::Status status = (stub.*method)(&call, request, &response);
      if (!status.ok()) return client::StatusOfCall(status, node.target);
      take(response);
      request.set_page_token(response.next_page_token());
    } while (!request.page_token().empty());
    return {};
  }

  // Goes on at the next node if one fails.
  Status ReadFromAny(auto method, auto request, const auto& take) const {
    Status first_error;
    for (const client::NodeContact& node : nodes_) {
      Status status = ReadFrom(node, method, request, take);
      if (ExitCodeOf(status) != kExitUnavailable) return status;
      if (first_error.ok()) first_error = std::move(status);
    }
    return first_error;
  }

 private:
  client::ContactOptions options_;
  std::vector<client::NodeContact> nodes_;  // those that have answered come first
};

Status ForEachLease(const AdminCalls& calls, const std::string& owner, const auto& take) {
  v1::ListLeasesRequest request;
  request.set_user(owner);
  return calls.ReadFromAny(&AdminStub::ListLeases, request, [&take](const auto& page) {
    for (const v1::ListedLease& lease : page.leases()) take(lease);
  });
}

StatusOr<v1::RevokeLeasesResponse> RevokeAllPages(Context& context,
                                                  const v1::RevokeLeasesRequest& request) {
  const StatusOr<AdminCalls> calls = AdminCalls::Connect(context);
  if (!calls.ok()) return calls.status();
  v1::RevokeLeasesResponse sum;
  Status status = calls->ReadFromAny(&AdminStub::RevokeLeases, request, [&sum](const auto& page) {
    sum.set_revoked(sum.revoked() + page.revoked());
    sum.set_deleted_keys(sum.deleted_keys() + page.deleted_keys());
  });
  if (!status.ok()) return status;
  return sum;
}

// `claim` is a holder's lease or a waiter.
Row RowOfLock(const std::string& key, const char* state, const auto& claim,
              const std::string& value, Field::Value token, Field::Value waited_ms) {
  return {{"key", key, Field::Use::kValue},
          {"state", std::string(state)},
          {"user", claim.user()},
          {"value", value},
          {"token", std::move(token)},
          {"waited_ms", std::move(waited_ms)},
          {"lease", absl::BytesToHexString(claim.lease_id())}};
}

void AddWaiters(Context& context, const v1::LockQueue& queue, const std::string& owner,
                std::multimap<std::string, Row>& rows) {
  for (const v1::LockQueue::Waiter& waiter : queue.waiters()) {
    if (!owner.empty() && waiter.user() != owner) continue;
    rows.emplace(queue.key(), RowOfLock(queue.key(), "waiting", waiter, waiter.value(), nullptr,
                                        waiter.waited_ms()));
  }
  if (const uint64_t more = queue.length() - queue.waiters_size(); more > 0) {
    context.environment().err << "warning: " << Quoted(queue.key()) << " has " << more
                              << " more waiters\n";
  }
}

ExitCode EndListing(Context& context, const Status& status, bool is_empty,
                    const std::string& items) {
  if (!status.ok()) return context.Report(context.command, status);
  if (is_empty) context.Confirm("There are no " + items);
  return kExitOk;
}

}  // namespace

ExitCode RunLeaseList(Context& context, const OwnerArguments& arguments) {
  const StatusOr<AdminCalls> calls = AdminCalls::Connect(context);
  if (!calls.ok()) return context.Report(context.command, calls.status());
  Printer printer = context.MakePrinter();
  bool is_empty = true;
  const Status status = ForEachLease(*calls, arguments.owner, [&](const v1::ListedLease& lease) {
    is_empty = false;
    Field first_key{"first_key", nullptr};
    if (!lease.keys().empty()) first_key.value = lease.keys(0).key();
    printer.Print({{"lease", absl::BytesToHexString(lease.lease_id()), Field::Use::kValue},
                   {"user", lease.user()},
                   {"ttl_ms", lease.ttl_ms()},
                   {"remaining_ms", lease.remaining_ms()},
                   {"keys", int64_t{lease.keys_size()}},
                   first_key});
  });
  return EndListing(context, status, is_empty, "leases");
}

ExitCode RunLeaseRevokeAll(Context& context, const OwnerArguments& arguments) {
  v1::RevokeLeasesRequest request;
  request.set_user(arguments.owner);
  const auto sum = RevokeAllPages(context, request);
  if (!sum.ok()) return context.Report(context.command, sum.status());
  context.PrintResult({{"revoked", sum->revoked(), Field::Use::kValue},
                       {"deleted", sum->deleted_keys(), Field::Use::kDetail}},
                      "Revoked " + std::to_string(sum->revoked()) +
                          (sum->revoked() == 1 ? " lease" : " leases") + " and deleted " +
                          CountOfKeys(sum->deleted_keys()));
  return kExitOk;
}

StatusOr<RevokeResult> RevokeAsAdministrator(Context& context, const std::string& lease_id) {
  v1::RevokeLeasesRequest request;
  request.set_lease_id(lease_id);
  const auto sum = RevokeAllPages(context, request);
  if (!sum.ok()) return sum.status();
  return RevokeResult{.found = sum->revoked() > 0, .deleted = sum->deleted_keys()};
}

ExitCode RunLocks(Context& context, const OwnerArguments& arguments) {
  const StatusOr<AdminCalls> calls = AdminCalls::Connect(context);
  if (!calls.ok()) return context.Report(context.command, calls.status());
  std::multimap<std::string, Row> rows;  // by key, each holder before its waiters
  Status status = ForEachLease(*calls, arguments.owner, [&rows](const v1::ListedLease& lease) {
    for (const v1::ListedLease::Key& key : lease.keys()) {
      if (key.fencing_token() == 0) continue;
      rows.emplace(key.key(),
                   RowOfLock(key.key(), "held", lease, key.value(), key.fencing_token(), nullptr));
    }
  });
  const auto add_waiters = [&](const v1::ListLockQueuesResponse& page) {
    for (const auto& queue : page.queues()) AddWaiters(context, queue, arguments.owner, rows);
  };
  Status of_queues =
      calls->ReadFromAny(&AdminStub::ListLockQueues, v1::ListLockQueuesRequest(), add_waiters);
  if (status.ok()) status = std::move(of_queues);
  Printer printer = context.MakePrinter();
  for (const auto& [key, row] : rows) printer.Print(row);
  return EndListing(context, status, rows.empty(), "locks");
}

ExitCode RunWatches(Context& context, const OwnerArguments& arguments) {
  const StatusOr<AdminCalls> calls = AdminCalls::Connect(context);
  if (!calls.ok()) return context.Report(context.command, calls.status());
  Printer printer = context.MakePrinter();
  bool is_empty = true;
  Status first_error;
  for (const client::NodeContact& node : calls->nodes()) {
    v1::ListWatchesRequest request;
    Status status = calls->ReadFrom(node, &AdminStub::ListWatches, request, [&](const auto& page) {
      for (const v1::ListedWatch& watch : page.watches()) {
        if (!arguments.owner.empty() && watch.user() != arguments.owner) continue;
        is_empty = false;
        printer.Print({{"node", node.node.node_id},
                       {"user", watch.user()},
                       {"client", watch.client_address()},
                       {"age_ms", watch.age_ms()},
                       {"from", watch.start_key(), Field::Use::kValue},
                       {"to", watch.end_key()}});
      }
    });
    if (first_error.ok()) first_error = std::move(status);
  }
  return EndListing(context, first_error, is_empty, "watches");
}

}  // namespace flotilla::cli
