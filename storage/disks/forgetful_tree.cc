#include "storage/disks/forgetful_tree.h"

#include <algorithm>
#include <vector>

#include "base/status_macros.h"

namespace flotilla::storage {
namespace {

using Node = ForgetfulNode;

constexpr std::string_view kAtticFolder = "UNSYNCED";
constexpr std::string_view kLockFile = "LOCK";

absl::Status NoSuchFile(std::string_view path) {
  return absl::NotFoundError(std::string(path) + ": no such file or folder");
}

Node::Ptr Child(const Node& folder, const std::string& name) {
  const auto it = folder.names.find(name);
  return it == folder.names.end() ? nullptr : it->second;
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
  if (!is_folder) {
    disk.Remove(attic_path).IgnoreError();
  } else if (parent == nullptr) {
    disk.RemoveTree(attic_path).IgnoreError();
  }
}

std::string ForgetfulNode::FolderPath() const {
  if (parent != nullptr) return JoinPath(parent->FolderPath(), durable_name);
  return durable_name.empty() ? attic_path : durable_name;
}

// --- The attic.

absl::Status ForgetfulTree::RemoveAttic(Disk& disk, const std::string& folder) {
  const std::string attic = JoinPath(folder, kAtticFolder);
  FLOTILLA_ASSIGN_OR_RETURN(const bool exists, disk.Exists(attic));
  if (!exists) return absl::OkStatus();
  const auto lock = disk.Lock(JoinPath(attic, kLockFile));
  if (absl::IsFailedPrecondition(lock.status())) return absl::OkStatus();
  FLOTILLA_RETURN_IF_ERROR(lock.status());
  return disk.RemoveTree(attic);
}

absl::StatusOr<std::unique_ptr<ForgetfulTree>> ForgetfulTree::Load(Disk& disk,
                                                                   const std::string& folder) {
  const std::string attic = JoinPath(folder, kAtticFolder);
  FLOTILLA_RETURN_IF_ERROR(disk.CreateFolder(attic));
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<FileLock> lock, disk.Lock(JoinPath(attic, kLockFile)));
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> left, disk.List(attic));
  for (const std::string& name : left) {
    if (name != kLockFile) FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(JoinPath(attic, name)));
  }
  std::unique_ptr<ForgetfulTree> tree(new ForgetfulTree(disk, folder, std::move(lock)));
  FLOTILLA_RETURN_IF_ERROR(tree->LoadNames(*tree->root_));
  return tree;
}

ForgetfulTree::ForgetfulTree(Disk& disk, const std::string& folder, std::unique_ptr<FileLock> lock)
    : disk_(disk),
      attic_(JoinPath(folder, kAtticFolder)),
      lock_(std::move(lock)),
      root_(std::make_shared<Node>(disk, "", true)) {
  root_->durable_name = folder;
}

ForgetfulTree::~ForgetfulTree() {
  root_.reset();
  lock_.reset();
  disk_.RemoveTree(attic_).IgnoreError();
}

// Keeps the file's extension, because the underlying disk may treat tables specially.
Node::Ptr ForgetfulTree::NewNode(std::string_view name, bool is_folder) {
  const std::string_view ending = name.substr(std::min(name.rfind('.'), name.size()));
  std::string path = JoinPath(attic_, std::to_string(++last_number_));
  path += ending;
  return std::make_shared<Node>(disk_, std::move(path), is_folder);
}

absl::Status ForgetfulTree::LoadNames(Node& folder) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk_.List(folder.FolderPath()));
  for (const std::string& name : names) {
    if (&folder == root_.get() && name == kAtticFolder) continue;
    FLOTILLA_RETURN_IF_ERROR(Adopt(folder, name));
  }
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Adopt(Node& folder, const std::string& name) {
  const std::string path = JoinPath(folder.FolderPath(), name);
  const absl::Status listed = disk_.List(path).status();
  // Another user's, such as lost+found of a whole disk.
  if (absl::IsPermissionDenied(listed)) return absl::OkStatus();
  const Node::Ptr node = NewNode(name, listed.ok());
  if (node->is_folder) {
    node->parent = &folder;
    node->durable_name = name;
    FLOTILLA_RETURN_IF_ERROR(LoadNames(*node));
  } else {
    FLOTILLA_RETURN_IF_ERROR(disk_.Link(path, node->attic_path));
  }
  folder.names[name] = node;
  folder.durable_names[name] = node;
  return absl::OkStatus();
}

// --- What is seen.

Node::Ptr ForgetfulTree::Find(std::string_view path) const {
  Node::Ptr node = root_;
  for (std::string_view part = NextPart(path); !part.empty(); part = NextPart(path)) {
    if (node == nullptr || !node->is_folder) return nullptr;
    node = Child(*node, std::string(part));
  }
  return node;
}

ForgetfulTree::Place ForgetfulTree::Locate(std::string_view path) const {
  Place place;
  place.folder = Find(ParentFolder(path));
  if (place.folder == nullptr || !place.folder->is_folder) return {};
  place.name = path.substr(path.rfind('/') + 1);
  place.node = Child(*place.folder, place.name);
  return place;
}

absl::StatusOr<Node::Ptr> ForgetfulTree::CreateFile(std::string_view path) {
  const Place place = Locate(path);
  if (place.folder == nullptr) return NoSuchFile(path);
  Node::Ptr node = NewNode(place.name, false);
  FLOTILLA_RETURN_IF_ERROR(disk_.Open(node->attic_path, OpenMode::kCreate).status());
  place.folder->names[place.name] = node;
  place.folder->unsynced.push_back({.put = place.name, .node = node});
  return node;
}

absl::Status ForgetfulTree::CreateFolder(std::string_view path) {
  Node::Ptr folder = root_;
  for (std::string_view part = NextPart(path); !part.empty(); part = NextPart(path)) {
    const std::string name(part);
    Node::Ptr child = Child(*folder, name);
    if (child == nullptr) {
      child = NewNode(name, true);
      FLOTILLA_RETURN_IF_ERROR(disk_.CreateFolder(child->attic_path));
      folder->names[name] = child;
      folder->unsynced.push_back({.put = name, .node = child});
    } else if (!child->is_folder) {
      return absl::AlreadyExistsError(name + ": is a file");
    }
    folder = std::move(child);
  }
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Remove(std::string_view path) {
  const Place place = Locate(path);
  if (place.node == nullptr) return NoSuchFile(path);
  if (place.node->is_folder) return absl::InvalidArgumentError(std::string(path) + ": is a folder");
  return RemoveTree(path);
}

absl::Status ForgetfulTree::RemoveTree(std::string_view path) {
  const Place place = Locate(path);
  if (place.node == nullptr) return absl::OkStatus();
  place.folder->names.erase(place.name);
  place.folder->unsynced.push_back({.erase = place.name, .node = place.node});
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Rename(std::string_view from, std::string_view to) {
  const Place source = Locate(from);
  if (source.node == nullptr) return NoSuchFile(from);
  const Place target = Locate(to);
  if (target.folder == nullptr) return NoSuchFile(to);
  const Node::Ptr& replaced = target.node;
  if (replaced == source.node) return absl::OkStatus();
  if (replaced != nullptr &&
      (replaced->is_folder != source.node->is_folder || !replaced->names.empty())) {
    return absl::AlreadyExistsError(std::string(to) + ": cannot be replaced");
  }
  if (source.folder == target.folder) {
    source.folder->unsynced.push_back(
        {.erase = source.name, .put = target.name, .node = source.node});
  } else {
    // Durable at once, with all that was done in both folders before: no part of the store renames
    // from one folder to another.
    FLOTILLA_RETURN_IF_ERROR(HandOnNames(*source.folder));
    FLOTILLA_RETURN_IF_ERROR(HandOnNames(*target.folder));
    FLOTILLA_RETURN_IF_ERROR(Move(*source.folder, source.name, *target.folder, target.name));
  }
  source.folder->names.erase(source.name);
  target.folder->names[target.name] = source.node;
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Link(std::string_view from, std::string_view to) {
  const Node::Ptr node = Find(from);
  if (node == nullptr) return NoSuchFile(from);
  if (node->is_folder) return absl::PermissionDeniedError(std::string(from) + ": is a folder");
  const Place target = Locate(to);
  if (target.folder == nullptr) return NoSuchFile(to);
  if (target.node != nullptr) return absl::AlreadyExistsError(std::string(to) + ": exists");
  target.folder->names[target.name] = node;
  target.folder->unsynced.push_back({.put = target.name, .node = node});
  return absl::OkStatus();
}

// --- What is durable.

absl::Status ForgetfulTree::HandOnNames(Node& folder) {
  while (!folder.unsynced.empty()) {
    FLOTILLA_RETURN_IF_ERROR(HandOn(folder, folder.unsynced.front()));
    folder.unsynced.pop_front();
  }
  return absl::OkStatus();
}

absl::Status ForgetfulTree::HandOn(Node& folder, const Node::Change& change) {
  Node& node = *change.node;
  if (!change.erase.empty() && !change.put.empty()) {
    return Move(folder, change.erase, folder, change.put);
  }
  const bool is_new = change.erase.empty();
  const std::string& name = is_new ? change.put : change.erase;
  const std::string path = JoinPath(folder.FolderPath(), name);
  if (!node.is_folder) {
    FLOTILLA_RETURN_IF_ERROR(is_new ? disk_.Link(node.attic_path, path) : disk_.Remove(path));
  } else {
    // One rename moves the folder with all its contents.
    FLOTILLA_RETURN_IF_ERROR(is_new ? disk_.Rename(node.attic_path, path)
                                    : disk_.Rename(path, node.attic_path));
    node.parent = is_new ? &folder : nullptr;
    node.durable_name = is_new ? name : "";
  }
  if (is_new) {
    folder.durable_names[name] = change.node;
  } else {
    folder.durable_names.erase(name);
  }
  return absl::OkStatus();
}

absl::Status ForgetfulTree::Move(Node& from, const std::string& name, Node& to,
                                 const std::string& new_name) {
  const auto replaced = to.durable_names.find(new_name);
  const bool replaces_folder = replaced != to.durable_names.end() && replaced->second->is_folder;
  // The folder is empty in memory. It must be empty on disk too, or the rename would fail.
  if (replaces_folder) FLOTILLA_RETURN_IF_ERROR(HandOnNames(*replaced->second));
  FLOTILLA_RETURN_IF_ERROR(
      disk_.Rename(JoinPath(from.FolderPath(), name), JoinPath(to.FolderPath(), new_name)));
  if (replaces_folder) {
    replaced->second->parent = nullptr;
    replaced->second->durable_name.clear();
  }
  const Node::Ptr node = from.durable_names.at(name);
  from.durable_names.erase(name);
  to.durable_names[new_name] = node;
  if (node->is_folder) {
    node->parent = &to;
    node->durable_name = new_name;
  }
  return absl::OkStatus();
}

}  // namespace flotilla::storage
