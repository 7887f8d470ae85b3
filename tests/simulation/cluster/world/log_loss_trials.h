// LogLossTrials follows the batches that one process writes to its log, and asks what recovery
// would make of them if some were damaged. No group may come out changed unless it is suspect, and
// one lost batch may make none suspect. Real damage tests the same, but rarely hits the few batches
// that hold a vote or an overwrite.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LOG_LOSS_TRIALS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LOG_LOSS_TRIALS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/wal/log_format.h"
#include "storage/wal/log_replay.h"

namespace flotilla::simulation {

class LogLossTrials {
 public:
  // Takes each batch from the first one with a summary on. `is_rare`: it has an item that is not
  // plain. Returns what recovery would get wrong, or an empty text.
  std::string OnBatch(const storage::BatchView& batch, std::string_view bytes, bool is_rare);

 private:
  struct Trial {
    storage::LogReplay replay;
    Lsn first_lost;
    Lsn last_lost;
    Lsn end;  // the last batch before the restart
  };

  std::string Judge(Trial trial) const;

  storage::LogReplay undamaged_;
  std::optional<Trial> trial_;
  Lsn last_;
  uint64_t batches_ = 0;
  uint64_t trials_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LOG_LOSS_TRIALS_H_
