// Folders that go in the background, after what a sequence still does in them. What that has not
// come to when this is destroyed, which is to be after the sequence, the node removes: else it
// would stay until the next start.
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

  // What fails is removed by the next start.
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
