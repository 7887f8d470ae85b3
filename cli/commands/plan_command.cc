#include <algorithm>
#include <ostream>
#include <vector>

#include "base/decimal.h"
#include "cli/commands/admin_operation.h"
#include "cli/commands/cluster_commands.h"
#include "cli/io/json_values.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::ordered_json;

// A request for the plan, optionally assuming that nodes had other duties.
struct Question {
  std::string name;  // of the command
  std::vector<NodeDutyChange> changes;
  std::vector<ClusterOperation> recent_splits{};  // shown after the plan
};

std::string ShardLabel(uint64_t shard) {
  return shard == 0 ? "the metadata shard" : "shard " + std::to_string(shard);
}

std::string InWords(const std::string& obstacle) {
  if (obstacle == "no_quorum") return "a majority of its voters is down";
  if (obstacle == "no_target") return "no node is available for a new replica";
  return obstacle;
}

std::string Copies(uint64_t replicas, uint64_t bytes) {
  return CountOf(replicas, "replica") + " and " + CountOf(bytes, "byte");
}

// Counts the replicas that the finished plan leaves on nodes that should be empty.
uint64_t LeftOn(const ClusterPlan& plan, const std::vector<NodeDutyChange>& changes) {
  uint64_t left = 0;
  for (const NodeDutyChange& change : changes) {
    if (change.duty == NodeDuty::kServe) continue;
    for (const PlannedNode& node : plan.nodes) {
      if (node.node_id == change.node_id) left += node.planned_replicas;
    }
  }
  return plan.unsettled_shards.empty() || !plan.shortfalls.empty() ? left : 0;
}

std::string DescribeShortfalls(const std::vector<PlanShortfall>& shortfalls) {
  const auto without_majority =
      static_cast<uint64_t>(std::ranges::count(shortfalls, "no_quorum", &PlanShortfall::obstacle));
  if (without_majority > 0) {
    return CountOf(without_majority, "shard") + " cannot be changed without a majority of voters";
  }
  return "no node is available for " + CountOf(shortfalls.size(), "new replica") +
         "; add a node or free disk space";
}

// Returns what prevents a part of the plan, or OK.
Status Blockers(const ClusterPlan& plan, const std::vector<NodeDutyChange>& changes) {
  const uint64_t left = LeftOn(plan, changes);
  const std::string stay = left == 0 ? "" : CountOf(left, "replica") + " would stay on the node";
  std::string why;
  if (!plan.shortfalls.empty()) {
    why = stay.empty() ? DescribeShortfalls(plan.shortfalls) : stay;
  } else if (left > 0) {
    why = stay +
          ": the replicas of a node that is down move after --dead-after, or at once with "
          "flotilla node remove";
  } else if (plan.balancer_off && !plan.steps.empty()) {
    why = "the balancer is off (--balance=false), so none of these steps will run";
  } else {
    return Status();
  }
  return Status(StatusCode::kUnavailable, why);
}

// Returns the latest splits that have happened, oldest first.
std::vector<ClusterOperation> RecentSplits(Admin& admin) {
  constexpr ptrdiff_t kShown = 10;
  // The plan is worth showing even if this call fails.
  StatusOr<std::vector<ClusterOperation>> operations = admin.ListOperations();
  if (!operations.ok()) return {};
  std::erase_if(*operations, [](const ClusterOperation& operation) {
    return operation.state != "succeeded" || !operation.what.starts_with("split ");
  });
  return {operations->end() - std::min(kShown, std::ssize(*operations)), operations->end()};
}

std::string CauseWith(const std::string& cause, const std::string& reason) {
  return reason.empty() ? cause : cause + " (" + reason + ")";
}

void PrintSteps(Context& context, const ClusterPlan& plan) {
  Printer printer = context.MakePrinter();
  for (const PlannedStep& step : plan.steps) {
    const Field::Value bytes = step.bytes == 0 ? Field::Value(nullptr) : Field::Value(step.bytes);
    const std::string cause = CauseWith(step.cause, context.WantsSentences() ? step.reason : "");
    printer.Print({{"step", step.what, Field::Use::kKey},
                   {"cause", cause, Field::Use::kKey},
                   {"bytes", bytes, Field::Use::kKey}});
  }
}

void PrintPlanSummary(Context& context, const ClusterPlan& plan, bool possible) {
  std::ostream& out = context.environment().out;
  if (plan.steps.empty()) {
    out << (possible ? "nothing to do\n" : "nothing can be done now\n");
  } else {
    out << CountOf(plan.steps.size(), "step") << ", "
        << Copies(plan.replicas_to_copy, plan.bytes_to_copy)
        << " to copy; a perfect balance would copy at least "
        << Copies(plan.ideal_replicas_to_copy, plan.ideal_bytes_to_copy) << "\n";
  }
  if (plan.steps_under_way > 0) {
    out << "the plan counts " << CountOf(plan.steps_under_way, "running step")
        << " as done; see flotilla op list\n";
  }
  if (!plan.complete && plan.unsettled_shards.empty()) {
    out << "more steps may follow once the splits have finished\n";
  }
  for (const uint64_t shard : plan.unsettled_shards) {
    out << "more steps may follow once the change to " << ShardLabel(shard) << " has finished\n";
  }
  for (const PlanShortfall& shortfall : plan.shortfalls) {
    out << (context.WantsSentences() ? "blocked: " : "undone: ") << ShardLabel(shortfall.shard_id)
        << ": " << InWords(shortfall.obstacle) << "\n";
  }
}

void PrintPlannedNodes(std::ostream& out, const ClusterPlan& plan,
                       const std::vector<NodeDutyChange>& changes) {
  for (const PlannedNode& node : plan.nodes) {
    const bool changed = std::any_of(changes.begin(), changes.end(), [&](const auto& change) {
      return change.node_id == node.node_id;
    });
    if (!changed) continue;
    out << "node " << node.node_id << " has " << CountOf(node.replicas, "replica")
        << " and would have " << node.planned_replicas << "\n";
  }
}

ordered_json PlanJson(const ClusterPlan& plan, const Question& question, bool possible) {
  ordered_json object = {{"operation", question.name}, {"dry_run", true}, {"possible", possible}};
  object["steps"] = ordered_json::array();
  for (const PlannedStep& step : plan.steps) {
    object["steps"].push_back({{"step", step.what},
                               {"cause", step.cause},
                               {"shard_id", step.shard_id},
                               {"bytes", step.bytes}});
    if (!step.reason.empty()) object["steps"].back()["reason"] = step.reason;
  }
  object["shortfalls"] = ordered_json::array();
  for (const PlanShortfall& shortfall : plan.shortfalls) {
    object["shortfalls"].push_back({{"shard_id", shortfall.shard_id},
                                    {"obstacle", shortfall.obstacle},
                                    {"text", InWords(shortfall.obstacle)}});
  }
  object["replicas_to_copy"] = plan.replicas_to_copy;
  object["bytes_to_copy"] = plan.bytes_to_copy;
  object["ideal_replicas_to_copy"] = plan.ideal_replicas_to_copy;
  object["ideal_bytes_to_copy"] = plan.ideal_bytes_to_copy;
  object["complete"] = plan.complete;
  object["unsettled_shard_ids"] = plan.unsettled_shards;
  object["steps_under_way"] = plan.steps_under_way;
  object["balancer_off"] = plan.balancer_off;
  for (const ClusterOperation& split : question.recent_splits) {
    object["recent_splits"].push_back({{"step", split.what},
                                       {"cause", split.cause},
                                       {"reason", split.reason},
                                       {"shard_id", split.shard_id},
                                       {"begin_unix_ms", split.begin_unix_ms}});
  }
  object["nodes"] = ordered_json::array();
  for (const PlannedNode& node : plan.nodes) {
    object["nodes"].push_back({{"node_id", node.node_id},
                               {"replicas", node.replicas},
                               {"planned_replicas", node.planned_replicas}});
  }
  return object;
}

void PrintPlan(Context& context, const ClusterPlan& plan, const Question& question, bool possible) {
  std::ostream& out = context.environment().out;
  if (context.WantsJson()) return PrintJson(out, PlanJson(plan, question, possible));
  PrintSteps(context, plan);
  if (!plan.steps.empty()) out << "\n";
  PrintPlanSummary(context, plan, possible);
  PrintPlannedNodes(out, plan, question.changes);
  if (context.WantsSentences() && !question.recent_splits.empty()) {
    out << "\nrecent splits:\n";
    for (const ClusterOperation& split : question.recent_splits) {
      out << "  " << split.what << ": " << CauseWith(split.cause, split.reason) << "\n";
    }
  }
  out << std::flush;
}

ExitCode RunPlan(Context& context, const std::string& title, Question question) {
  AdminOperation operation(context, title, "flotilla node list shows the nodes");
  Admin* admin = operation.Connect();
  if (admin == nullptr) return kExitUsage;
  const StatusOr<ClusterPlan> plan = admin->PlanChanges(question.changes);
  if (!plan.ok()) return operation.Report(plan.status());
  if (question.changes.empty()) question.recent_splits = RecentSplits(*admin);
  operation.Finish();
  const Status obstacles = Blockers(*plan, question.changes);
  PrintPlan(context, *plan, question, obstacles.ok());
  if (obstacles.ok()) return kExitOk;
  return ReportError(
      context.environment().err, title, obstacles,
      plan->balancer_off
          ? "move the replicas with flotilla shard move"
          : "add or restart a node, or free disk space; see flotilla cluster health");
}

}  // namespace

ExitCode RunClusterPlan(Context& context, const ClusterPlanArguments&) {
  return RunPlan(context, "cluster plan", {.name = "cluster plan", .changes = {}});
}

std::string WhatStaysUndone(Context& context, const NodeDutyChange& change) {
  if (change.duty == NodeDuty::kServe) return "";
  AdminOptions options = context.ForAnyNode();
  // A new metadata shard leader needs some seconds before it can plan, and the node being drained
  // was often the old leader. The duty change itself does not depend on this request.
  options.timeout = std::chrono::seconds(10);
  const auto admin = context.environment().connect_admin(context.options.endpoints, options);
  if (!admin.ok()) return "";
  const StatusOr<ClusterPlan> plan = (*admin)->PlanChanges({change});
  if (plan.ok()) return Blockers(*plan, {change}).message();
  return "could not check whether all replicas can leave the node: " + plan.status().message();
}

ExitCode RunDryRun(Context& context, const std::string& command, const NodeDutyChange& change) {
  return RunPlan(context, command + " " + std::to_string(change.node_id) + " --dry-run",
                 {.name = command, .changes = {change}});
}

}  // namespace flotilla::cli
