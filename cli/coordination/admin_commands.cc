#include "cli/coordination/admin_commands.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "base/decimal.h"
#include "cli/io/entry_fields.h"
#include "cli/io/node_calls.h"
#include "flotilla/v1/coordination_admin.grpc.pb.h"

namespace flotilla::cli {

namespace {

using AdminStub = v1::CoordinationAdminService::Stub;

// The nodes wait for each unavailable shard in turn, which would look like a hang.
StatusOr<NodeCalls> ConnectForLeases(Context& context) {
  StatusOr<NodeCalls> calls = NodeCalls::Connect(context);
  if (calls.ok() && !AllShardsHaveLeaders(calls->cluster())) {
    context.environment().err << "warning: some shards have no leader, so this may take a while; "
                                 "see flotilla cluster health\n";
  }
  return calls;
}

// Passes pages to `take` while it returns true. After an error, `request` names the failed page.
Status ReadPagesFrom(const NodeCalls& calls, const client::NodeContact& node, auto method,
                     auto& request, const auto& take) {
  do {
    const auto page = calls.Call(node, method, request);
    if (!page.ok()) return page.status();
    if (!take(*page)) break;
    request.set_page_token(page->next_page_token());
  } while (!request.page_token().empty());
  return {};
}

Status ReadPagesFromAny(const NodeCalls& calls, auto method, auto request, const auto& take) {
  return calls.TryEach([&](const client::NodeContact& node) {
    return ReadPagesFrom(calls, node, method, request, take);
  });
}

Status ForEachLease(const NodeCalls& calls, const std::string& owner, const auto& take) {
  v1::ListLeasesRequest request;
  request.set_user(owner);
  return ReadPagesFromAny(calls, &AdminStub::ListLeases, request, [&take](const auto& page) {
    return std::all_of(page.leases().begin(), page.leases().end(), take);
  });
}

StatusOr<v1::RevokeLeasesResponse> RevokeAllPages(Context& context,
                                                  const v1::RevokeLeasesRequest& request) {
  const StatusOr<NodeCalls> calls = ConnectForLeases(context);
  if (!calls.ok()) return calls.status();
  v1::RevokeLeasesResponse sum;
  Status status =
      ReadPagesFromAny(*calls, &AdminStub::RevokeLeases, request, [&sum](const auto& page) {
        sum.set_revoked(sum.revoked() + page.revoked());
        sum.set_deleted_keys(sum.deleted_keys() + page.deleted_keys());
        return true;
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

// The first rows by key, each holder before its waiters. One beyond the limit shows the cut.
struct LockRows {
  void Add(const std::string& key, Row row) {
    by_key.emplace(key, std::move(row));
    if (by_key.size() - 1 > limit) by_key.erase(std::prev(by_key.end()));
  }

  uint64_t limit = 0;
  std::multimap<std::string, Row> by_key{};
};

void AddWaiters(Context& context, const v1::LockQueue& queue, const std::string& owner,
                LockRows& rows) {
  for (const v1::LockQueue::Waiter& waiter : queue.waiters()) {
    if (!owner.empty() && waiter.user() != owner) continue;
    rows.Add(queue.key(), RowOfLock(queue.key(), "waiting", waiter, waiter.value(), nullptr,
                                    waiter.waited_ms()));
  }
  if (const uint64_t more = queue.length() - queue.waiters_size(); more > 0) {
    context.environment().err << "warning: " << Quoted(queue.key()) << " has " << more
                              << " more waiters\n";
  }
}

// A script would overlook the warning, so its list is truncated only if it asks for that.
uint64_t RowLimitOf(const Context& context, const OwnerArguments& arguments) {
  constexpr uint64_t kRowsOnTerminal = 1000;
  if (arguments.limit != 0) return arguments.limit;
  return context.WantsSentences() ? kRowsOnTerminal : UINT64_MAX;
}

// Prints rows up to a limit, and then says what the listing lacks.
class BoundedListing {
 public:
  BoundedListing(Context& context, uint64_t limit) : context_(context), limit_(limit) {
    const Environment& environment = context.environment();
    printer_.emplace(environment.out, context.options.output, environment.out_is_terminal);
  }

  // Returns false if the row is beyond the limit.
  bool Print(const Row& row) {
    if (++rows_ > limit_) return false;
    printer_->Print(row);
    return true;
  }
  // Keeps a failure for the end.
  void Note(std::string what, Status status) {
    if (!status.ok()) failures_.emplace_back(std::move(what), std::move(status));
  }
  ExitCode End(const std::string& items) {
    printer_.reset();  // prints the table
    if (rows_ > limit_) {
      context_.environment().err << "warning: showing only the first " << CountOf(limit_, "row")
                                 << "; raise --limit, or choose an --owner\n";
    }
    ExitCode code = kExitOk;
    for (const auto& [what, status] : failures_) code = context_.Report(what, status);
    if (rows_ == 0 && failures_.empty()) context_.Confirm("There are no " + items);
    return code;
  }

 private:
  Context& context_;
  const uint64_t limit_;
  std::optional<Printer> printer_;
  uint64_t rows_ = 0;
  std::vector<std::pair<std::string, Status>> failures_;
};

std::string DescribeWatchedKeys(const std::string& from, const std::string& to) {
  if (to.empty()) return from.empty() ? "all keys" : "from " + from;
  if (from.empty()) return "before " + to;
  if (to == from + '\0') return "key " + from;
  std::string prefix_end = from;
  ++prefix_end.back();
  return to == prefix_end ? "prefix " + from : "from " + from + " to " + to;
}

Row RowOfWatch(const Context& context, uint64_t node_id, const v1::ListedWatch& watch) {
  Row row = {{"node", node_id},
             {"user", watch.user()},
             {"client", watch.client_address()},
             {"age_ms", watch.age_ms()}};
  if (context.WantsSentences()) {
    row.push_back({"watches", DescribeWatchedKeys(watch.start_key(), watch.end_key())});
  } else {
    row.push_back({"from", watch.start_key(), Field::Use::kValue});
    row.push_back({"to", watch.end_key()});
  }
  return row;
}

}  // namespace

ExitCode RunLeaseList(Context& context, const OwnerArguments& arguments) {
  const StatusOr<NodeCalls> calls = ConnectForLeases(context);
  if (!calls.ok()) return context.Report(context.command, calls.status());
  BoundedListing listing(context, RowLimitOf(context, arguments));
  const Status status = ForEachLease(*calls, arguments.owner, [&](const v1::ListedLease& lease) {
    Field first_key{"first_key", nullptr};
    if (!lease.keys().empty()) first_key.value = lease.keys(0).key();
    return listing.Print({{"lease", absl::BytesToHexString(lease.lease_id()), Field::Use::kValue},
                          {"user", lease.user()},
                          {"ttl_ms", lease.ttl_ms()},
                          {"remaining_ms", lease.remaining_ms()},
                          {"keys", int64_t{lease.keys_size()}},
                          first_key});
  });
  listing.Note(context.command, status);
  return listing.End("leases");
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
  const StatusOr<NodeCalls> calls = ConnectForLeases(context);
  if (!calls.ok()) return context.Report(context.command, calls.status());
  LockRows rows{RowLimitOf(context, arguments)};
  Status status = ForEachLease(*calls, arguments.owner, [&rows](const v1::ListedLease& lease) {
    for (const v1::ListedLease::Key& key : lease.keys()) {
      if (key.fencing_token() == 0) continue;
      rows.Add(key.key(),
               RowOfLock(key.key(), "held", lease, key.value(), key.fencing_token(), nullptr));
    }
    return true;
  });
  const auto add_waiters = [&](const v1::ListLockQueuesResponse& page) {
    for (const auto& queue : page.queues()) AddWaiters(context, queue, arguments.owner, rows);
    return true;
  };
  // If no holder could be read, the queues would only fail after the same wait.
  if (!status.ok() && rows.by_key.empty()) return context.Report(context.command, status);
  Status of_queues = ReadPagesFromAny(*calls, &AdminStub::ListLockQueues,
                                      v1::ListLockQueuesRequest(), add_waiters);
  if (status.ok()) status = std::move(of_queues);
  BoundedListing listing(context, RowLimitOf(context, arguments));
  for (const auto& [key, row] : rows.by_key) listing.Print(row);
  listing.Note(context.command, status);
  return listing.End("locks");
}

ExitCode RunWatches(Context& context, const OwnerArguments& arguments) {
  const StatusOr<NodeCalls> calls = NodeCalls::Connect(context);
  if (!calls.ok()) return context.Report(context.command, calls.status());
  BoundedListing listing(context, RowLimitOf(context, arguments));
  for (const client::NodeContact& node : calls->nodes()) {
    const uint64_t id = node.node.node_id;
    const auto print = [&](const v1::ListWatchesResponse& page) {
      return std::all_of(page.watches().begin(), page.watches().end(), [&](const auto& watch) {
        const bool is_wanted = arguments.owner.empty() || watch.user() == arguments.owner;
        return !is_wanted || listing.Print(RowOfWatch(context, id, watch));
      });
    };
    v1::ListWatchesRequest request;
    const Status status = ReadPagesFrom(*calls, node, &AdminStub::ListWatches, request, print);
    listing.Note("watches of node " + (id == 0 ? node.node.endpoint : std::to_string(id)), status);
    if (ExitCodeOf(status) == kExitDenied) break;
  }
  return listing.End("watches");
}

}  // namespace flotilla::cli
