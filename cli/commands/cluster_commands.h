// The commands on a whole cluster: status, health, plan, settings and upgrade.
#ifndef FLOTILLA_CLI_COMMANDS_CLUSTER_COMMANDS_H_
#define FLOTILLA_CLI_COMMANDS_CLUSTER_COMMANDS_H_

#include <chrono>
#include <optional>
#include <string>

#include "cli/io/context.h"
#include "flotilla/cluster_plan.h"
#include "flotilla/cluster_settings.h"

namespace flotilla::cli {

// cluster status: every node and replica, and what is wrong.
struct ClusterStatusArguments {
  // Asks again until the cluster is healthy, for that long at most.
  std::optional<std::chrono::milliseconds> wait;
  // Lists every replica on a terminal too, where the default is a summary.
  bool all = false;
};
// Exit code 4 unless every node is ready and every shard has a leader.
ExitCode RunClusterStatus(Context& context, const ClusterStatusArguments& arguments);

// cluster health: shows a cluster's state, its problems, how many failures it tolerates, and the
// running steps.
struct ClusterHealthArguments {
  // Prints the report again at every change, until the user interrupts.
  bool watch = false;
};
// Exit code 4 unless the cluster is healthy.
ExitCode RunClusterHealth(Context& context, const ClusterHealthArguments& arguments);

// cluster plan, and the dry runs of node drain, serve and remove: what the balancer would do.
// RunClusterPlan and RunDryRun print the plan. If a part of it is impossible, they say which and
// exit with code 4.

struct ClusterPlanArguments {};
ExitCode RunClusterPlan(Context& context, const ClusterPlanArguments& arguments);

// Describes the part of `change` that is impossible; empty if all of it can be done.
std::string WhatStaysUndone(Context& context, const NodeDutyChange& change);

// `command` as in "node drain".
ExitCode RunDryRun(Context& context, const std::string& command, const NodeDutyChange& change);

// cluster settings: changes the settings that are given, and prints all of them.
struct ClusterSettingsArguments {
  ClusterSettings changed;
};
ExitCode RunClusterSettings(Context& context, const ClusterSettingsArguments& arguments);

// cluster upgrade: raises the cluster version.
struct ClusterUpgradeArguments {
  bool check = false;
};

// Prints a row for each node. Exits with code 3 if a node is in the way of the upgrade.
ExitCode RunClusterUpgrade(Context& context, const ClusterUpgradeArguments& arguments);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_COMMANDS_CLUSTER_COMMANDS_H_
