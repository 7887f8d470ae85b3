// The names of a ForgetfulDisk (forgetful_disk.h): a tree in memory, in which every change is seen
// at once, over a directory of another disk, which gets a change when the directory of the name is
// synced.
//
// A separate directory, the attic, holds whatever lacks a durable name. Every file has a hard link
// there, which stays valid when its other names change, and a directory stays there until its own
// name is durable. The attic is the only difference between a kill and a power cut; the next
// process empties it.
//
// Not thread-safe, but for the contents of files.
#ifndef FLOTILLA_STORAGE_DISKS_FORGETFUL_TREE_H_
#define FLOTILLA_STORAGE_DISKS_FORGETFUL_TREE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/disk.h"
#include "base/mutex.h"
#include "storage/disks/unsynced_contents.h"

namespace flotilla::storage {

// A file or a directory, whatever its names. Hard links are several names of one node. It lives as
// long as it has a name, seen or durable, or is open.
struct ForgetfulNode {
  using Ptr = std::shared_ptr<ForgetfulNode>;
  using Names = std::map<std::string, Ptr>;
  // A name change within one directory. Either name may be empty; a rename has both.
  struct Change {
    std::string erase{};
    std::string put{};
    Ptr node{};
  };

  ForgetfulNode(Disk& its_disk, std::string path, bool dir)
      : disk(its_disk), attic_path(std::move(path)), is_dir(dir) {}
  // Takes it off the disk.
  ~ForgetfulNode();
  ForgetfulNode(const ForgetfulNode&) = delete;
  ForgetfulNode& operator=(const ForgetfulNode&) = delete;

  // Where the disk has this directory.
  std::string DirPath() const;

  Disk& disk;
  // Empty for the root.
  const std::string attic_path;
  const bool is_dir;

  // Used for files that this process has opened.
  Mutex mu;
  std::optional<UnsyncedContents> contents ABSL_GUARDED_BY(mu);

  // Used for directories. Applying `unsynced` in order to `durable_names` gives `names`.
  Names names;
  Names durable_names;
  std::deque<Change> unsynced;
  // Where its durable name is; null when it has none, and for the root, whose name is a path.
  const ForgetfulNode* parent = nullptr;
  std::string durable_name;
};

class ForgetfulTree {
 public:
  // Empties the attic and reads `dir`, which exists. kFailedPrecondition when another process
  // uses it in this way.
  static absl::StatusOr<std::unique_ptr<ForgetfulTree>> Load(Disk& disk, const std::string& dir);
  // Removes the attic that an earlier process left, unless one uses it.
  static absl::Status RemoveAttic(Disk& disk, const std::string& dir);
  ~ForgetfulTree();

  // All paths are relative to the directory; "" is itself. Null when there is none.
  ForgetfulNode::Ptr Find(std::string_view path) const;

  // Errors: as those of Disk.
  absl::StatusOr<ForgetfulNode::Ptr> CreateFile(std::string_view path);
  absl::Status CreateDir(std::string_view path);
  absl::Status Remove(std::string_view path);
  absl::Status RemoveTree(std::string_view path);
  absl::Status Rename(std::string_view from, std::string_view to);
  absl::Status Link(std::string_view from, std::string_view to);
  // Applies the directory's pending changes to the disk, each atomically, so a kill leaves a
  // prefix.
  absl::Status HandOnNames(ForgetfulNode& dir);
  // Adds a file to the tree that was created directly on the underlying disk.
  absl::Status Adopt(ForgetfulNode& dir, const std::string& name);

  const std::string& attic() const { return attic_; }

 private:
  struct Place {
    ForgetfulNode::Ptr dir;  // null when missing
    std::string name;
    ForgetfulNode::Ptr node;  // null when missing
  };

  ForgetfulTree(Disk& disk, const std::string& dir, std::unique_ptr<FileLock> lock);
  Place Locate(std::string_view path) const;
  ForgetfulNode::Ptr NewNode(std::string_view name, bool is_dir);
  absl::Status LoadNames(ForgetfulNode& dir);
  absl::Status HandOn(ForgetfulNode& dir, const ForgetfulNode::Change& change);
  absl::Status Move(ForgetfulNode& from, const std::string& name, ForgetfulNode& to,
                    const std::string& new_name);

  Disk& disk_;
  const std::string attic_;
  std::unique_ptr<FileLock> lock_;
  ForgetfulNode::Ptr root_;
  uint64_t last_number_ = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_DISKS_FORGETFUL_TREE_H_
