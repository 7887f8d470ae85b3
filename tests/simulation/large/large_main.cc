// simulate_large [--seed=S] [--nodes=10,30,100] [--shards-per-node=40]
//
// Runs the large world once. The last line is JSON. Exits with 0 when the run has kept its bounds,
// 1 when it has failed or missed one, 2 on bad usage.
#include <algorithm>
#include <cstdio>
#include <functional>
#include <string>
#include <vector>

#include "CLI/CLI.hpp"
#include "tests/simulation/large/large_world.h"

int main(int argc, char** argv) {
  using flotilla::simulation::LargeWorldOptions;
  LargeWorldOptions options;
  options.progress = stdout;
  CLI::App app("Simulates a cluster that grows, loses a zone, is drained and restarts.");
  app.add_option("--seed", options.seed);
  app.add_option("--nodes", options.sizes, "The sizes that the cluster grows through")
      ->delimiter(',')
      ->check(CLI::Range(3, 400));
  app.add_option("--shards-per-node", options.shards_per_node)->check(CLI::Range(1, 40));
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  }
  if (std::ranges::adjacent_find(options.sizes, std::greater_equal()) != options.sizes.end()) {
    std::fputs("--nodes must ascend\n", stderr);
    return 2;
  }

  const auto result = RunLargeWorld(options);
  std::printf("\n%s\n", CostTable(result).c_str());
  const std::vector<std::string> complaints = ComplaintsAbout(result);
  for (const std::string& complaint : complaints) std::printf("FAILED: %s\n", complaint.c_str());
  std::printf("%s\n", JsonLine(result).c_str());
  return complaints.empty() ? 0 : 1;
}
