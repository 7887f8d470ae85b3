// The names of a simulated disk: a tree of directories in which every change is seen at once and
// becomes durable when its directory is synced. A crash keeps some of the changes not covered by a
// sync and loses others, each whole: a rename is never half done.
#ifndef FLOTILLA_TESTS_SIMULATION_MACHINE_SIM_DIR_TREE_H_
#define FLOTILLA_TESTS_SIMULATION_MACHINE_SIM_DIR_TREE_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "base/random.h"
#include "tests/simulation/machine/sim_file_image.h"

namespace flotilla::simulation {

// A file or a directory, whatever its names. Hard links are two names of one node.
struct SimFileNode {
  using Ptr = std::shared_ptr<SimFileNode>;
  using Names = std::map<std::string, Ptr>;

  // One change of one directory. Either name may be empty; a rename has both.
  struct Change {
    std::weak_ptr<SimFileNode> erase_from{};  // may be the directory itself
    std::string erase_name{};
    std::string put_name{};
    Ptr node{};  // what was erased, put or moved
  };

  bool is_dir = false;
  SimFileImage image;            // of a file
  Names names;                   // of a directory, as seen
  Names durable_names;           // as a crash would leave them without luck
  std::vector<Change> unsynced;  // in order
};

class SimDirTree {
 public:
  SimDirTree();

  // Null when there is none. "", "." and "/" are the root.
  SimFileNode::Ptr Find(std::string_view path) const;

  // All: kNotFound when a parent directory is missing.
  absl::Status Create(std::string_view path, SimFileNode::Ptr node);  // kAlreadyExists
  absl::Status Remove(std::string_view path);  // kInvalidArgument: a directory
  absl::Status RemoveTree(std::string_view path);
  absl::Status Rename(std::string_view from, std::string_view to);
  absl::Status Link(std::string_view from, std::string_view to);
  absl::Status SyncDir(std::string_view path);

  CrashLoss Crash(const CrashModel& model, Random& random);
  SimDirTree Clone() const;

  // Every file below `dir` that can be opened now, once, in the order of the first path.
  void ForEachFile(std::string_view dir, const std::function<void(SimFileNode&)>& visit) const;
  // The files and directories that have a name.
  uint64_t CountNodes() const;

 private:
  struct Place {
    SimFileNode::Ptr dir;  // null when missing
    std::string name;
  };
  Place Locate(std::string_view path) const;
  std::vector<SimFileNode::Ptr> Living() const;
  static void EmptyDir(const SimFileNode::Ptr& dir);
  static void MakeDurable(SimFileNode& dir, const SimFileNode::Change& change);

  SimFileNode::Ptr root_;
  // Every directory and file, in order of creation; those that nothing leads to any more (no name,
  // no durable name, no unsynced change, no open file) have expired.
  std::vector<std::weak_ptr<SimFileNode>> all_;
  size_t prune_at_ = 64;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_MACHINE_SIM_DIR_TREE_H_
