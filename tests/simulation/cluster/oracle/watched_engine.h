// An engine source that tells what state each of its engines is in: a hash over all rows, kept up
// to date write by write. Two replicas of a shard at the same index must have the same.
//
// It also keeps a copy of what was written, and holds the engine to it: each row before it changes,
// and all rows from time to time and at closing. A view must end with the rows that it began with.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_WATCHED_ENGINE_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_WATCHED_ENGINE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "storage/engine.h"

namespace flotilla::simulation {

class WatchedEngineSource : public storage::EngineSource {
 public:
  // An engine came to stand at `index`. Opened is told after Open, and every write after it.
  struct Watcher {
    std::function<void(const std::string& dir, LogIndex index, uint64_t hash)> at;
    // By writing this; `state` has it already.
    std::function<void(const std::string& dir, LogIndex index, const storage::WriteBatch& batch,
                       const storage::StateReader& state)>
        wrote;
    // An engine or its owner has broken the contract.
    std::function<void(const std::string& dir, const std::string& what)> wrong;
  };

  WatchedEngineSource(std::unique_ptr<storage::EngineSource> source, Watcher watcher);
  // Precondition: its engines are closed.
  ~WatchedEngineSource() override;

  // Those that are open now, by directory.
  using OpenEngines = std::map<std::string, const storage::Engine*>;
  const OpenEngines& open() const { return open_; }

  absl::StatusOr<std::unique_ptr<storage::Engine>> Open(const std::string& dir,
                                                        std::string_view note,
                                                        bool create) override;
  absl::StatusOr<std::unique_ptr<storage::Engine>> OpenCopy(const std::string& dir,
                                                            std::string_view note) override;
  absl::StatusOr<std::unique_ptr<storage::StateReader>> OpenReadOnly(
      const std::string& dir, std::string_view note) override;

 private:
  absl::StatusOr<std::unique_ptr<storage::Engine>> Watched(
      const std::string& dir, absl::StatusOr<std::unique_ptr<storage::Engine>> engine);

  const std::unique_ptr<storage::EngineSource> source_;
  const Watcher watcher_;
  OpenEngines open_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_WATCHED_ENGINE_H_
