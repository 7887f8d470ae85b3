// DirectCallers simulates programs that call random nodes without the client library. It adds what
// they see to the history, and fails the run if an answer is late, doubled or malformed.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_DIRECT_CALLERS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_DIRECT_CALLERS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/node.h"
#include "tests/simulation/cluster/clients/repeating_caller.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/history/history.h"

namespace flotilla::v1 {
class ScanResponse;
}  // namespace flotilla::v1

namespace flotilla::simulation {

class DirectCallers {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  DirectCallers(ClusterRun& run, KnownShards& shards) : run_(run), shards_(shards) {}

  // These two start and stop the programs that repeat requests under sessions of their own.
  void StartCallers();
  void StopCallers();

  // Sends one stale read to a random replica.
  void AskAnyReplica();
  // Sends one read or write to a random node, and never repeats it.
  void AskAnyNode();
  // Begins a scan for which a random node merges the pages of all shards.
  void ScanAtAnyNode();
  // Fills most of a random node's room for unsent answers for a while.
  void ReadSlowly();
  // Sends a few requests, then stops the node in order within `limit`.
  void StopUnderLoad(NodeIndex machine, Duration limit);
  // A fault of the schedule: has a node's sends refused, and gives it a few requests to forward.
  void RefuseSendsUnderLoad(Random& random);
  // A fault of the schedule: stops a leader at once when it has proposed a forwarded write.
  void StopAmidForwardedWrite(Random& random);
  // Records the unanswered writes with an unknown outcome.
  void GiveUpUnanswered();

 private:
  struct ScanAtNode {
    Question question;
    Duration invoked;  // the node begins the next page after this
    std::shared_ptr<SimCall> call{};
  };

  void Ask(NodeIndex machine);
  void NoteStaleRead(const std::string& key, Duration invoked, const node::ReadReply& reply);
  void ReadFrom(NodeIndex machine, node::Node& node);
  void NoteRead(const std::vector<std::string>& keys, Duration invoked,
                const node::ReadReply& reply);
  Operation NewIncrement();
  Operation NewAppend(const std::string& key);
  void WriteTo(NodeIndex machine, node::Node& node, Operation write);
  void CheckRefusalIsNoticed(const std::string& request_id, const node::WriteReply& reply);
  void NoteWritten(uint32_t process, const node::WriteReply& reply);
  void AddSingle(Operation operation, Refusal refusal = Refusal::kNone);

  // Returns by how much an answer may miss its deadline.
  Duration Lateness() const;
  // Watches the deadline of a request until Unawait is called for it.
  void Await(NodeIndex machine, uint32_t process);
  void LookForAnswer(SimMachine& asked, uint32_t process, MonoTime due);
  // Fails the run and returns false if the answer is a second one or asks the caller to find the
  // shard.
  bool Unawait(uint32_t process, const node::Error& error);

  // Returns whether the scan goes on to another page.
  bool NotePage(ScanAtNode& scan, const v1::ScanResponse& page);

  ClusterRun& run_;
  KnownShards& shards_;
  // A write without a session stays here, under its process, until it is answered or given up.
  std::map<uint32_t, Operation> unanswered_;
  // The process of a request that names no shard stays here until the answer arrives.
  std::set<uint32_t> awaited_;
  // The list is empty until StartCallers is called.
  std::vector<std::unique_ptr<RepeatingCaller>> callers_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_DIRECT_CALLERS_H_
