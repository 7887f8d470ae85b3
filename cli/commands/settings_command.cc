#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/decimal.h"
#include "base/utf8.h"
#include "cli/commands/admin_operation.h"
#include "cli/commands/cluster_commands.h"
#include "sharding/cluster_settings.h"

namespace flotilla::cli {

namespace {

void PrintSettings(const Context& context, const ClusterSettings& settings) {
  const bool as_json = context.WantsJson();
  Row row;
  const auto add = [&](std::string name, Field::Value value) {
    if (as_json) std::ranges::replace(name, '-', '_');
    row.push_back({std::move(name), std::move(value)});
  };
  const auto number = [&](const char* name, auto value) { add(name, value.value_or(0)); };
  const auto zone = [&](const char* name, const auto& value) { add(name, value.value_or("")); };
  const auto flag = [&](const char* name, auto value) { add(name, value.value_or(false)); };
  const auto size = [&](const std::string& name, std::optional<uint64_t> bytes) {
    if (as_json) return add(name + "_bytes", bytes.value_or(0));
    constexpr Unit kUnits[] = {{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"", 1}};
    add(name, FormatQuantity(bytes.value_or(0), kUnits));
  };
#define FLOTILLA_SETTING(field, kind, option, help) kind(option, settings.field);
  FLOTILLA_CLUSTER_SETTINGS(FLOTILLA_SETTING)
#undef FLOTILLA_SETTING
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
