// A program that speaks flotilla.v1 without the library, in sessions of its own, as docs/api.md
// tells it to. It repeats a write at any node until its end is known, and believes what it is told
// of it. Often it repeats once more: what comes back then must be the same, and nothing may happen
// a second time. It closes sessions, and goes on to use them.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_REPEATING_CALLER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_REPEATING_CALLER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/random.h"
#include "client/calls/server_error.h"
#include "tests/simulation/cluster/clients/operation_source.h"
#include "tests/simulation/cluster/clients/workload.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/simulation/run_record.h"

namespace flotilla::v1 {
class PipelineRequest;
class PipelineResult;
}  // namespace flotilla::v1

namespace flotilla::simulation {

class RepeatingCaller {
 public:
  using Answered = std::function<void(v1::PipelineResult& result)>;
  // All outlive the caller.
  struct Surroundings {
    const WorkloadOptions& options;
    SimWorld& world;
    RunRecord& record;
    History& history;
    uint32_t& next_process;
    // Has some node carry out a message of one operation. It may never answer.
    std::function<void(const v1::PipelineRequest& message, Answered done)> ask;
    std::function<ShardId(const std::string& key)> shard_of;
  };
  RepeatingCaller(Surroundings surroundings, Random random);

  void Start() { Next(); }
  // What is under way may still happen.
  void Stop();

 private:
  struct Session {
    std::string token;
    uint64_t last_sequence = 0;
    bool closed = false;
  };
  struct Write {
    Question question;
    ShardId shard;
    std::string token;
    uint64_t sequence = 0;
    uint64_t acknowledged_below = 0;
    Duration invoked{};
    int tries = 0;
    bool maybe_applied = false;         // a try came to an end that is not known
    std::optional<std::string> answer;  // the first
  };

  void Next();
  void BeginWrite();
  void After(Duration mean, void (RepeatingCaller::*what)());
  // `done` gets null when no answer comes.
  void Ask(const v1::PipelineRequest& message, std::function<void(v1::PipelineResult*)> done);
  void OpenSession();
  // Has it ended, or last longer.
  void TendSession();
  void TryWrite();
  void OnResult(v1::PipelineResult* result);
  void OnError(const client::ServerError& error);
  void OnRepeated(const std::string& answer, bool replayed);
  void Finish(OpFate fate, const client::Result* answer, const Status& status);

  const Surroundings surroundings_;
  Random random_;
  const bool says_first_try_;
  OperationSource source_;
  std::map<ShardId, Session> sessions_;
  std::optional<Write> write_;
  uint64_t turn_ = 0;  // of who waits for an answer
  bool stopped_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLIENTS_REPEATING_CALLER_H_
