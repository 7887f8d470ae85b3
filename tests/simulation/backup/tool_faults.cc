#include "tests/simulation/backup/tool_faults.h"

#include <cstdint>
#include <vector>

namespace flotilla::simulation {

void ArmToolFault(SimDisk& disk, Random& random) {
  const uint64_t kind = random.Below(6);
  // Small numbers are as likely as large ones.
  const uint64_t scale = uint64_t{1} << random.Below(8);
  const uint64_t number = random.Between(scale, 2 * scale);
  if (kind == 0) {
    disk.DieAtCall(number);
  } else if (kind == 1) {
    disk.SetCapacity(disk.UsedBytes() + 16 * number);
  } else if (kind == 2) {
    const auto chance = static_cast<uint32_t>(2'000 * number);
    const uint64_t call = random.Below(3);
    disk.SetErrors(call == 0 ? chance : 0, call == 1 ? chance : 0, call == 2 ? chance : 0);
  } else {
    // These calls begin and end the steps that belong together.
    const DiskCall call = random.Pick<DiskCall>(
        {DiskCall::kName, DiskCall::kName, DiskCall::kSyncDir, DiskCall::kRemove});
    const uint64_t count = random.Between(1, random.Chance(3, 4) ? 8 : 24);
    disk.DieAfterCall(call, count, random.Chance(2, 3) ? 0 : random.Below(4));
  }
}

bool HasFailedSince(const SimDisk& disk, const DiskCounts& before) {
  const auto errors = [](const DiskCounts& counts) {
    return counts.read_errors + counts.write_errors + counts.sync_errors + counts.no_space;
  };
  return disk.dead() || errors(disk.counts()) > errors(before);
}

void EndToolProcess(SimDisk& disk, const CrashModel& model, Random& random, RunRecord& record) {
  if (disk.dead()) record.Mark("backup.tool_died");
  if (disk.counts().no_space > 0) record.Mark("backup.tool_disk_full");
  disk.SetOptions({});
  if (random.Chance(2, 3)) return disk.KillProcess();
  record.Trace("tool: power cut");
  disk.Crash(model);
}

storage::MapEngineSource CliEngines(Disk& disk) {
  return {{.reserved_disk_bytes = 0},
          {.disk = disk, .on_fatal = [](const absl::Status&) {}},
          Random(0)};
}

}  // namespace flotilla::simulation
