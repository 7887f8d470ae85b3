#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/utf8.h"
#include "cli/commands/admin_operation.h"
#include "cli/commands/cluster_commands.h"

namespace flotilla::cli {

namespace {

// Formats a size as the options take it.
std::string ExactSize(uint64_t bytes) {
  for (const auto& [shift, unit] : {std::pair(30, "GiB"), {20, "MiB"}, {10, "KiB"}}) {
    if (bytes > 0 && bytes >> shift << shift == bytes) return std::to_string(bytes >> shift) + unit;
  }
  return std::to_string(bytes);
}

void PrintSettings(const Context& context, const ClusterSettings& settings) {
  const bool as_json = context.WantsJson();
  Row row;
  const auto add = [&](const char* option, const char* field, Field::Value value) {
    row.push_back({as_json ? field : option, std::move(value)});
  };
  const auto size = [as_json](const std::optional<uint64_t>& bytes) {
    return as_json ? Field::Value(bytes.value_or(0)) : ExactSize(bytes.value_or(0));
  };
  add("replicas", "replicas", settings.replicas.value_or(0));
  add("leader-zone", "leader_zone", settings.leader_zone.value_or(""));
  add("max-key-size", "max_key_size_bytes", size(settings.max_key_bytes));
  add("max-value-size", "max_value_size_bytes", size(settings.max_value_bytes));
  add("max-command-size", "max_command_size_bytes", size(settings.max_command_bytes));
  add("split-size", "split_size_bytes", size(settings.split_bytes));
  add("split-load", "split_load", settings.split_load.value_or(0));
  add("min-shards-per-node", "min_shards_per_node", settings.min_shards_per_node.value_or(0));
  add("max-shards-per-node", "max_shards_per_node", settings.max_shards_per_node.value_or(0));
  Printer printer = context.MakePrinter();
  if (as_json) return printer.Print(row);
  for (const Field& field : row) {
    printer.Print({{"setting", field.name}, {"value", field.value, Field::Use::kValue}});
  }
}

}  // namespace

ExitCode RunClusterSettings(Context& context, const ClusterSettingsArguments& arguments) {
  if (!IsUtf8(arguments.changed.leader_zone.value_or(""))) {
    return ReportUsageError(context.environment().err, "--leader-zone is not UTF-8",
                            "flotilla node list shows the zones");
  }
  AdminOperation operation(context, "cluster settings",
                           "flotilla node list shows the nodes and their zones");
  Admin* const admin = operation.Connect();
  if (admin == nullptr) return kExitUsage;
  const StatusOr<ClusterSettings> settings =
      arguments.changed.empty() ? admin->GetSettings() : admin->UpdateSettings(arguments.changed);
  if (!settings.ok()) return operation.Report(settings.status());
  operation.Finish();
  PrintSettings(context, *settings);
  return kExitOk;
}

}  // namespace flotilla::cli
