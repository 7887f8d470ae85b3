#include "server/network/http/health_pages.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

// A busy executor reports late, but after this long it counts as hung.
constexpr Duration kHung = std::chrono::seconds(10);
constexpr Duration kLate = std::chrono::seconds(2);

struct HealthCheck {
  const char* name;
  bool ok;
  std::string complaint;
};

HttpReply Page(const std::vector<HealthCheck>& checks, const HttpQuery& query,
               const std::string& next_step = "") {
  HttpReply reply;
  std::string lines;
  for (const HealthCheck& check : checks) {
    if (!check.ok) reply.status = 503;
    absl::StrAppend(&lines, check.ok ? "[+]" : "[-]", check.name,
                    check.ok ? " ok" : absl::StrCat(" failed: ", check.complaint), "\n");
  }
  if (!next_step.empty()) absl::StrAppend(&lines, "try: ", next_step, "\n");
  const bool all_ok = reply.status == 200;
  const bool lists_checks = !query.verdict_only && (query.verbose || !all_ok);
  reply.body = absl::StrCat(lists_checks ? lines : "", all_ok ? "ok\n" : "not ready\n");
  return reply;
}

HealthCheck CheckExecutor(Duration age, Duration patience) {
  const auto millis = std::chrono::duration_cast<std::chrono::milliseconds>(age).count();
  return {"executor", age < patience, absl::StrCat("it has been unresponsive for ", millis, " ms")};
}

}  // namespace

HttpReply LivePage(const StatusBoard& board, const HttpQuery& query) {
  const auto report = board.Latest();
  // A node that is still reading its log is alive.
  if (report == nullptr) return Page({{"process", true, ""}}, query);
  return Page({{"process", true, ""}, CheckExecutor(board.AgeOf(*report), kHung)}, query);
}

HttpReply ReadyPage(const StatusBoard& board, const HttpQuery& query) {
  const auto report = board.Latest();
  if (report == nullptr) return Page({{"executor", false, "the node is still starting"}}, query);
  std::vector<HealthCheck> checks = {CheckExecutor(board.AgeOf(*report), kLate)};
  const node::NodeStatus& status = report->status;
  checks.push_back({"cluster", status.phase == node::NodePhase::kServing,
                    absl::StrCat(AbslView(node::ToString(status.phase)), ": ", status.detail)});
  const bool is_hung = status.disk.condition == node::DiskCondition::kHung;
  checks.push_back({"disk", !is_hung && !status.log.disk_full,
                    is_hung ? "the disk is hung" : "the disk is full; writes are refused"});
  // A failed replica may be the reason why the node serves nothing, but the node can do without it.
  for (const node::ReplicaStatus& replica : status.replicas) {
    if (replica.failed && !report->ready) checks.push_back({"replica", false, replica.failure});
  }
  const bool is_joining = status.phase == node::NodePhase::kJoining;
  checks.push_back({"linearizable_read", report->ready,
                    is_joining ? "the node has not joined a cluster yet" : report->wait.why});
  if (report->ready && query.values.contains("caught_up")) {
    checks.push_back({"caught_up", report->catching_up == 0,
                      absl::StrCat("replicas that are still behind: ", report->catching_up)});
  }
  return Page(checks, query, report->wait.next_step);
}

}  // namespace flotilla::server
