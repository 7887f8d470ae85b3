#include "storage/disks/forgetful_tree.h"

#include <algorithm>
#include <vector>

#include "base/status_macros.h"

namespace flotilla::storage {
namespace {

using Node = ForgetfulNode;

constexpr std::string_view kAtticDir = "UNSYNCED";
constexpr std::string_view kLockFile = "LOCK";

absl::Status NoSuchFile(std::string_view path) {
  return absl::NotFoundError(std::string(path) + ": no such file or folder");
}

Node::Ptr Child(const Node& dir, const std::string& name) {
  const auto it = dir.names.find(name);
  return it == dir.names.end() ? nullptr : it->second;
}

// Takes the first part off the path; empty at its end.
std::string_view NextPart(std::string_view& path) {
  std::string_view part;
  while (!path.empty() && (part.empty() || part == ".")) {
    const size_t end = std::min(path.find('/'), path.size());
    part = path.substr(0, end);
    path.remove_prefix(std::min(end + 1, path.size()));
  }
  return part == "." ? std::string_view() : part;
}

}  // namespace

ForgetfulNode::~ForgetfulNode() {
  if (attic_path.empty()) return;
  // What cannot be removed is left to the next process.
  if (!is_dir) {
    disk.Remove(attic_path).IgnoreError();
  } else if (parent == nullptr) {
    disk.RemoveTree(attic_path).IgnoreError();
  }
}

std::string ForgetfulNode::DirPath() const {
  if (parent != nullptr) return JoinPath(parent->DirPath(), durable_name);
  return durable_name.empty() ? attic_path : durable_name;
}

// --- The attic.

absl::Status ForgetfulTree::RemoveAttic(Disk& disk, const std::string& dir) {
  const std::string attic = JoinPath(dir, kAtticDir);
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk.Exists(attic));
  if (!exists) return absl::OkStatus();
  const auto lock = disk.Lock(JoinPath(attic, kLockFile));
  if (absl::IsFailedPrecondition(lock.status())) return absl::OkStatus();
  FLOTILLA_RETURN_IF_ERROR(lock.status());
  return disk.RemoveTree(attic);
}

absl::StatusOr<std::unique_ptr<ForgetfulTree>> ForgetfulTree::Load(Disk& disk,
                                                                   const std::string& dir) {
  const std::string attic = JoinPath(dir, kAtticDir);
  FLOTILLA_RETURN_IF_ERROR(disk.CreateDir(attic));
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<FileLock> lock, disk.Lock(JoinPath(attic, kLockFile)));
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> left, disk.List(attic));
  for (const std::string& name : left) {
    if (name != kLockFile) FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(JoinPath(attic, name)));
  }
  std::unique_ptr<ForgetfulTree> tree(new ForgetfulTree(disk, dir, std::move(lock)));
  FLOTILLA_RETURN_IF_ERROR(tree->LoadNames(*tree->root_));
  return tree;
}

ForgetfulTree::ForgetfulTree(Disk& disk, const std::string& dir, std::unique_ptr<FileLock> lock)
    : disk_(disk),
      attic_(JoinPath(dir, kAtticDir)),
      lock_(std::move(lock)),
      root_(std::make_shared<Node>(disk, "", true)) {
  root_->durable_name = dir;
}

ForgetfulTree::~ForgetfulTree() {
  root_.reset();
  lock_.reset();
  disk_.RemoveTree(attic_).IgnoreError();
}

// Keeps the file's extension, because the underlying disk may treat tables specially.
Node::Ptr ForgetfulTree::NewNode(std::string_view name, bool is_dir) {
  const std::string_view ending = name.substr(std::min(name.rfind('.'), name.size()));
  std::string path = JoinPath(attic_, std::to_string(++last_number_));
  path += ending;
  return std::make_shared<Node>(disk_, std::move(path), is_dir);
}

absl::Status ForgetfulTree::LoadNames(Node& dir) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk_.List(dir.DirPath()));
  for (const std::string& name : names) {
    if (&dir == root_.get() && name == kAtticDir) continue;
    FLOTILLA_RETURN_IF_ERROR(Adopt(dir, name));
  }
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Adopt(Node& dir, const std::string& name) {
  const std::string path = JoinPath(dir.DirPath(), name);
  const absl::Status listed = disk_.List(path).status();
  // Another user's, such as lost+found of a whole disk.
  if (absl::IsPermissionDenied(listed)) return absl::OkStatus();
  const Node::Ptr node = NewNode(name, listed.ok());
  if (node->is_dir) {
    node->parent = &dir;
    node->durable_name = name;
    FLOTILLA_RETURN_IF_ERROR(LoadNames(*node));
  } else {
    FLOTILLA_RETURN_IF_ERROR(disk_.Link(path, node->attic_path));
  }
  dir.names[name] = node;
  dir.durable_names[name] = node;
  return absl::OkStatus();
}

// --- What is seen.

Node::Ptr ForgetfulTree::Find(std::string_view path) const {
  Node::Ptr node = root_;
  for (std::string_view part = NextPart(path); !part.empty(); part = NextPart(path)) {
    if (node == nullptr || !node->is_dir) return nullptr;
    node = Child(*node, std::string(part));
  }
  return node;
}

ForgetfulTree::Place ForgetfulTree::Locate(std::string_view path) const {
  Place place;
  place.dir = Find(ParentDir(path));
  if (place.dir == nullptr || !place.dir->is_dir) return {};
  place.name = path.substr(path.rfind('/') + 1);
  place.node = Child(*place.dir, place.name);
  return place;
}

absl::StatusOr<Node::Ptr> ForgetfulTree::CreateFile(std::string_view path) {
  const Place place = Locate(path);
  if (place.dir == nullptr) return NoSuchFile(path);
  Node::Ptr node = NewNode(place.name, false);
  FLOTILLA_RETURN_IF_ERROR(disk_.Open(node->attic_path, OpenMode::kCreate).status());
  place.dir->names[place.name] = node;
  place.dir->unsynced.push_back({.put = place.name, .node = node});
  return node;
}

absl::Status ForgetfulTree::CreateDir(std::string_view path) {
  Node::Ptr dir = root_;
  for (std::string_view part = NextPart(path); !part.empty(); part = NextPart(path)) {
    const std::string name(part);
    Node::Ptr child = Child(*dir, name);
    if (child == nullptr) {
      child = NewNode(name, true);
      FLOTILLA_RETURN_IF_ERROR(disk_.CreateDir(child->attic_path));
      dir->names[name] = child;
      dir->unsynced.push_back({.put = name, .node = child});
    } else if (!child->is_dir) {
      return absl::AlreadyExistsError(name + ": is a file");
    }
    dir = std::move(child);
  }
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Remove(std::string_view path) {
  const Place place = Locate(path);
  if (place.node == nullptr) return NoSuchFile(path);
  if (place.node->is_dir) return absl::InvalidArgumentError(std::string(path) + ": is a folder");
  return RemoveTree(path);
}

absl::Status ForgetfulTree::RemoveTree(std::string_view path) {
  const Place place = Locate(path);
  if (place.node == nullptr) return absl::OkStatus();
  place.dir->names.erase(place.name);
  place.dir->unsynced.push_back({.erase = place.name, .node = place.node});
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Rename(std::string_view from, std::string_view to) {
  const Place source = Locate(from);
  if (source.node == nullptr) return NoSuchFile(from);
  const Place target = Locate(to);
  if (target.dir == nullptr) return NoSuchFile(to);
  const Node::Ptr& replaced = target.node;
  if (replaced == source.node) return absl::OkStatus();
  if (replaced != nullptr &&
      (replaced->is_dir != source.node->is_dir || !replaced->names.empty())) {
    return absl::AlreadyExistsError(std::string(to) + ": cannot be replaced");
  }
  if (source.dir == target.dir) {
    source.dir->unsynced.push_back({.erase = source.name, .put = target.name, .node = source.node});
  } else {
    // Durable at once, with all that was done in both directories before: no part of the store
    // renames from one directory to another.
    FLOTILLA_RETURN_IF_ERROR(HandOnNames(*source.dir));
    FLOTILLA_RETURN_IF_ERROR(HandOnNames(*target.dir));
    FLOTILLA_RETURN_IF_ERROR(Move(*source.dir, source.name, *target.dir, target.name));
  }
  source.dir->names.erase(source.name);
  target.dir->names[target.name] = source.node;
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Link(std::string_view from, std::string_view to) {
  const Node::Ptr node = Find(from);
  if (node == nullptr) return NoSuchFile(from);
  if (node->is_dir) return absl::PermissionDeniedError(std::string(from) + ": is a folder");
  const Place target = Locate(to);
  if (target.dir == nullptr) return NoSuchFile(to);
  if (target.node != nullptr) return absl::AlreadyExistsError(std::string(to) + ": exists");
  target.dir->names[target.name] = node;
  target.dir->unsynced.push_back({.put = target.name, .node = node});
  return absl::OkStatus();
}

// --- What is durable.

absl::Status ForgetfulTree::HandOnNames(Node& dir) {
  while (!dir.unsynced.empty()) {
    FLOTILLA_RETURN_IF_ERROR(HandOn(dir, dir.unsynced.front()));
    dir.unsynced.pop_front();
  }
  return absl::OkStatus();
}

absl::Status ForgetfulTree::HandOn(Node& dir, const Node::Change& change) {
  Node& node = *change.node;
  if (!change.erase.empty() && !change.put.empty()) {
    return Move(dir, change.erase, dir, change.put);
  }
  const bool is_new = change.erase.empty();
  const std::string& name = is_new ? change.put : change.erase;
  const std::string path = JoinPath(dir.DirPath(), name);
  if (!node.is_dir) {
    FLOTILLA_RETURN_IF_ERROR(is_new ? disk_.Link(node.attic_path, path) : disk_.Remove(path));
  } else {
    // One rename moves the directory with all its contents.
    FLOTILLA_RETURN_IF_ERROR(is_new ? disk_.Rename(node.attic_path, path)
                                    : disk_.Rename(path, node.attic_path));
    node.parent = is_new ? &dir : nullptr;
    node.durable_name = is_new ? name : "";
  }
  if (is_new) {
    dir.durable_names[name] = change.node;
  } else {
    dir.durable_names.erase(name);
  }
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Move(Node& from, const std::string& name, Node& to,
                                 const std::string& new_name) {
  const auto replaced = to.durable_names.find(new_name);
  const bool replaces_dir = replaced != to.durable_names.end() && replaced->second->is_dir;
  // The directory is empty in memory. It must be empty on disk too, or the rename would fail.
  if (replaces_dir) FLOTILLA_RETURN_IF_ERROR(HandOnNames(*replaced->second));
  FLOTILLA_RETURN_IF_ERROR(
      disk_.Rename(JoinPath(from.DirPath(), name), JoinPath(to.DirPath(), new_name)));
  if (replaces_dir) {
    replaced->second->parent = nullptr;
    replaced->second->durable_name.clear();
  }
  const Node::Ptr node = from.durable_names.at(name);
  from.durable_names.erase(name);
  to.durable_names[new_name] = node;
  if (node->is_dir) {
    node->parent = &to;
    node->durable_name = new_name;
  }
  return absl::OkStatus();
}

}  // namespace flotilla::storage
