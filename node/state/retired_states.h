// States that no replica uses any more, on their way out. Closing an engine takes as long as its
// compactions do, and something in the background may still be reading from it: the node's loop
// waits for neither. A folder goes when nothing in it is open: a compaction that found its folder
// gone would take the disk for broken and end the process.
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

  // Closes what is open in `folder` in the background, once nobody else shares it. `sequences` are
  // those on which it is used: what they were given is still done.
  void Close(std::string folder, std::shared_ptr<void> state,
             std::vector<std::unique_ptr<Sequence>> sequences = {});
  // In the background, and not before all in it is closed. What fails goes at the next start.
  void RemoveFolder(std::string folder);
  // Whether something in this folder, or below it, is not closed yet.
  bool IsOpen(std::string_view folder) const;
  // Looks who has let go: now and then.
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
  // The last member: ends first.
  const std::unique_ptr<Sequence> bulk_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_RETIRED_STATES_H_
