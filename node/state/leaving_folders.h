// Removes folders in the background, after a sequence's pending jobs. Destroy this after the
// sequence: it passes the remaining folders to the node for removal, or they would stay until the
// next start.
#ifndef FLOTILLA_NODE_STATE_LEAVING_FOLDERS_H_
#define FLOTILLA_NODE_STATE_LEAVING_FOLDERS_H_

#include <memory>
#include <set>
#include <string>

#include "base/disk.h"
#include "base/executor.h"
#include "node/state/retired_states.h"

namespace flotilla::node {

class LeavingFolders {
 public:
  // Both outlive this.
  LeavingFolders(Disk& disk, RetiredStates& retired) : disk_(disk), retired_(retired) {}
  ~LeavingFolders() {
    for (const std::string& folder : *folders_) retired_.RemoveFolder(folder);
  }
  LeavingFolders(const LeavingFolders&) = delete;
  LeavingFolders& operator=(const LeavingFolders&) = delete;

  // If the removal fails, the next start removes the folder.
  void Remove(const std::string& folder, Sequence& after) {
    folders_->insert(folder);
    after.Run([&disk = disk_, folder] { (void)disk.RemoveTree(folder); },
              [folders = std::weak_ptr(folders_), folder] {
                if (const auto left = folders.lock()) left->erase(folder);
              });
  }

 private:
  Disk& disk_;
  RetiredStates& retired_;
  const std::shared_ptr<std::set<std::string>> folders_ = std::make_shared<std::set<std::string>>();
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_LEAVING_FOLDERS_H_
