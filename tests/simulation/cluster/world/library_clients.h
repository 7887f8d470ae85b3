// LibraryClients owns the clients of a cluster run that use the client library. It disturbs them in
// the safety phase, and gives them calls that must succeed in the liveness phase. A wait returns
// false if the run has failed.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LIBRARY_CLIENTS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LIBRARY_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/clients/sim_client.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/convergence_check.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class LibraryClients {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  LibraryClients(ClusterRun& run, KnownShards& shards, Supervisor& supervisor,
                 InspectingRunner& runner, ConvergenceCheck& convergence)
      : run_(run),
        shards_(shards),
        supervisor_(supervisor),
        runner_(runner),
        convergence_(convergence) {}

  void StartClients();
  // Ends, disconnects, delays or cuts off a random client.
  void DisturbClient(Random& random);
  // Restores the clocks and links of all clients. Precondition: the core is chosen.
  void HealClients();

  // The clients read every key. Each also writes to every shard and makes every other kind of call.
  bool AwaitFinalCalls();
  // The clients read every key again, to show that the data has survived all moves.
  bool AwaitFinalReads();

  // The clients finish their current calls and then rest.
  void StopClients();
  // Records the calls in flight with an unknown outcome.
  void AbandonCalls();
  // Ends the processes of the clients. The owner calls this before it destroys the host.
  void DestroyClients() { clients_.clear(); }

 private:
  SimClient::Surroundings MakeSurroundings() const;
  void CutClient(NodeIndex client, std::optional<NodeIndex> one, uint64_t ways, Duration time);
  void OnClientDeath(size_t client);
  bool AwaitClients();
  std::vector<SimClientWorker::Demand> FinalCallsOf(size_t client) const;
  std::vector<SimClientWorker::Demand> FinalReadsOf(size_t client) const;

  ClusterRun& run_;
  KnownShards& shards_;
  Supervisor& supervisor_;
  InspectingRunner& runner_;
  ConvergenceCheck& convergence_;
  Random client_random_ = run_.world.Stream("clients");
  const SimClient::Surroundings client_surroundings_ = MakeSurroundings();
  SimClientOptions idle_client_ = run_.options.client;
  // The clients exist from StartClients until DestroyClients.
  std::vector<std::unique_ptr<SimClient>> clients_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LIBRARY_CLIENTS_H_
