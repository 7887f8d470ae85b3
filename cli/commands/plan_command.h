// cluster plan, and the dry runs of node drain, serve and remove: what the balancer would do.
#ifndef FLOTILLA_CLI_COMMANDS_PLAN_COMMAND_H_
#define FLOTILLA_CLI_COMMANDS_PLAN_COMMAND_H_

#include <string>

#include "cli/io/context.h"
#include "flotilla/cluster_plan.h"

namespace flotilla::client::cli {

// RunClusterPlan and RunDryRun print the plan. If a part of it is impossible, they say which and
// exit with code 4.

struct ClusterPlanArguments {};
ExitCode RunClusterPlan(Context& context, const ClusterPlanArguments& arguments);

// Describes the part of `change` that is impossible; empty if all of it can be done.
std::string WhatStaysUndone(Context& context, const NodeDutyChange& change);

// `command` as in "node drain".
ExitCode RunDryRun(Context& context, const std::string& command, const NodeDutyChange& change);

}  // namespace flotilla::client::cli

#endif  // FLOTILLA_CLI_COMMANDS_PLAN_COMMAND_H_
