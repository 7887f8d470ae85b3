// One logical client: does one call at a time through the library's core, thinks, and does the next
// one. What it asked for and what it was told goes into the history. Belongs to a client process
// and dies with it.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_SIM_CLIENT_WORKER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_SIM_CLIENT_WORKER_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/executor.h"
#include "base/random.h"
#include "client/calls/operation.h"
#include "client/client_core.h"
#include "tests/simulation/cluster/clients/operation_source.h"
#include "tests/simulation/cluster/clients/workload.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

class SimClientWorker {
 public:
  // All outlive the worker. `next_process` hands out names of logical clients.
  struct Surroundings {
    const WorkloadOptions& options;
    SimWorld& world;
    RunRecord& record;
    History& history;
    uint32_t& next_process;
    Clock& clock;
    Executor& executor;
    client::ClientCore& core;
  };
  SimClientWorker(const Surroundings& surroundings, Random random);

  void Start() { Next(); }
  // Finishes what it is doing, then does what is demanded, and then rests.
  void Stop() { stopped_ = true; }
  bool resting() const { return resting_; }

  // One call of a kind; reads and writes are of `key`, the others of keys that they choose.
  struct Demand {
    enum class Kind : uint8_t {
      kRead,
      kWrite,
      kScan,
      kBatch,
      kTransaction,
      kReadMany,
      kDeleteRange
    };
    Kind kind = Kind::kRead;
    std::string key;
  };
  // To be done until each went well. Precondition: it rests.
  void DoAll(std::vector<Demand> demands);

  // The process dies: what is under way may still happen.
  void Abandon();

 private:
  void Next();
  void NextWhenIdleTimeIsOver();
  void Rest();
  Question Meet(const Demand& demand);

  // The course of a call.
  void Ask(Question question);
  void OnAnswer(const StatusOr<client::Result>& answer);
  // Whether that is an answer, too.
  bool TakeRefusal(const Status& status);
  void NoteError(const Status& status);
  void MarkAnswer();
  // `answer` is null where there is none.
  void Record(OpFate fate, const client::Result* answer, const Status& status);
  void Add(HistoryCall call, OpFate fate, const Status& status);

  const Surroundings surroundings_;
  Random random_;
  uint32_t process_;
  OperationSource source_;

  std::optional<Question> asked_;  // and not answered yet
  Duration invoked_{};
  Duration idle_until_{};
  std::deque<Demand> demands_;
  // It does not know what became of its last write, and has heard nothing since.
  bool unsure_ = false;
  bool resting_ = false;
  bool stopped_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_SIM_CLIENT_WORKER_H_
