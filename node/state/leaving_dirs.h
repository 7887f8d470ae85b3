// Removes directories in the background, after a sequence's pending jobs. Destroy this after the
// sequence: it passes the remaining directories to the node for removal, or they would stay until
// the next start.
#ifndef FLOTILLA_NODE_STATE_LEAVING_DIRS_H_
#define FLOTILLA_NODE_STATE_LEAVING_DIRS_H_

#include <memory>
#include <set>
#include <string>

#include "base/disk.h"
#include "base/executor.h"
#include "node/state/retired_states.h"

namespace flotilla::node {

class LeavingDirs {
 public:
  // Both outlive this.
  LeavingDirs(Disk& disk, RetiredStates& retired) : disk_(disk), retired_(retired) {}
  ~LeavingDirs() {
    for (const std::string& dir : *dirs_) retired_.RemoveDir(dir);
  }
  LeavingDirs(const LeavingDirs&) = delete;
  LeavingDirs& operator=(const LeavingDirs&) = delete;

  // If the removal fails, the next start removes the directory.
  void Remove(const std::string& dir, Sequence& after) {
    dirs_->insert(dir);
    after.Run([&disk = disk_, dir] { (void)disk.RemoveTree(dir); },
              [dirs = std::weak_ptr(dirs_), dir] {
                if (const auto left = dirs.lock()) left->erase(dir);
              });
  }

 private:
  Disk& disk_;
  RetiredStates& retired_;
  const std::shared_ptr<std::set<std::string>> dirs_ = std::make_shared<std::set<std::string>>();
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_LEAVING_DIRS_H_
