// Closes the states that replicas have stopped using, off the node's loop: closing an engine waits
// for its compactions, and background jobs may still be reading from it. A directory is removed
// only after everything in it is closed, because a compaction that found its directory gone would
// assume a broken disk and end the process.
//
// On the node's executor. What is left when this is destroyed is closed at once.
#ifndef FLOTILLA_NODE_STATE_RETIRED_STATES_H_
#define FLOTILLA_NODE_STATE_RETIRED_STATES_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/disk.h"
#include "base/executor.h"

namespace flotilla::node {

class RetiredStates {
 public:
  // All three outlive this.
  RetiredStates(Disk& disk, SequenceSource& sequences, Executor& home);

  // Closes `state`, which is open in `dir`, in the background once all other owners have
  // released it. `sequences` are those that use it; their queued jobs still run.
  void Close(std::string dir, std::shared_ptr<void> state,
             std::vector<std::unique_ptr<Sequence>> sequences = {});
  // Removes the directory in the background once everything in it is closed. On failure the next
  // start removes it.
  void RemoveDir(std::string dir);
  // Whether something in this directory, or below it, is not closed yet.
  bool IsOpen(std::string_view dir) const;
  // Call periodically. Starts closing the states that all other owners have released.
  void Tick();

 private:
  struct Retired {
    std::shared_ptr<void> state;  // null while it is being closed
    // After `state`, so that they end before it does.
    std::vector<std::unique_ptr<Sequence>> sequences;
    bool remove_dir = false;
  };

  void OnClosed(const std::string& dir);
  void Remove(std::string dir);

  Disk& disk_;
  std::map<std::string, Retired> retired_;  // by directory
  // Declared last, so that it is destroyed first.
  const std::unique_ptr<Sequence> bulk_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_RETIRED_STATES_H_
