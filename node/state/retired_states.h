// Closes the states that replicas have stopped using, off the node's loop: closing an engine waits
// for its compactions, and background jobs may still be reading from it. A folder is removed only
// after everything in it is closed, because a compaction that found its folder gone would assume a
// broken disk and end the process.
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

  // Closes `state`, which is open in `folder`, in the background once all other owners have
  // released it. `sequences` are those that use it; their queued jobs still run.
  void Close(std::string folder, std::shared_ptr<void> state,
             std::vector<std::unique_ptr<Sequence>> sequences = {});
  // Removes the folder in the background once everything in it is closed. On failure the next start
  // removes it.
  void RemoveFolder(std::string folder);
  // Whether something in this folder, or below it, is not closed yet.
  bool IsOpen(std::string_view folder) const;
  // Call periodically. Starts closing the states that all other owners have released.
  void Tick();

 private:
  struct Retired {
    std::shared_ptr<void> state;  // null while it is being closed
    // After `state`, so that they end before it does.
    std::vector<std::unique_ptr<Sequence>> sequences;
    bool remove_folder = false;
  };

  void OnClosed(const std::string& folder);
  void Remove(std::string folder);

  Disk& disk_;
  std::map<std::string, Retired> retired_;  // by folder
  // Declared last, so that it is destroyed first.
  const std::unique_ptr<Sequence> bulk_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_RETIRED_STATES_H_
