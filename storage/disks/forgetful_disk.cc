#include "storage/disks/forgetful_disk.h"

#include <algorithm>
#include <utility>

#include "base/status_macros.h"

namespace flotilla::storage {
namespace {

absl::Status MissingPath(const std::string& path) {
  return absl::NotFoundError(path + ": no such file or folder");
}

std::string WithoutSlashes(std::string dir) {
  while (dir.size() > 1 && dir.back() == '/') dir.pop_back();
  return dir;
}

}  // namespace

class ForgetfulDisk::OpenFile : public File {
 public:
  // `file` has what is synced.
  OpenFile(ForgetfulNode::Ptr node, std::unique_ptr<File> file, bool writable)
      : node_(std::move(node)), file_(std::move(file)), writable_(writable) {}

  absl::StatusOr<std::string> Read(uint64_t offset, size_t size) const override {
    FLOTILLA_RETURN_IF_ERROR(CheckOpen());
    {
      MutexLock lock(node_->mu);
      if (!node_->contents->empty()) return node_->contents->Read(*file_, offset, size);
    }
    // Without the lock, for several may read a table at the same time.
    return file_->Read(offset, size);
  }

  bool ReadCached(uint64_t offset, size_t size, char* out) const override {
    MutexLock lock(node_->mu);
    return file_ != nullptr && node_->contents->empty() && file_->ReadCached(offset, size, out);
  }

  absl::Status Write(uint64_t offset, std::string_view data) override {
    FLOTILLA_RETURN_IF_ERROR(CheckWritable());
    MutexLock lock(node_->mu);
    UnsyncedContents& contents = *node_->contents;
    if (offset + data.size() > contents.synced_size()) {
      FLOTILLA_RETURN_IF_ERROR(CheckSpace(contents.held_bytes() + data.size()));
    }
    contents.Write(offset, data);
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    FLOTILLA_RETURN_IF_ERROR(CheckOpen());
    FLOTILLA_RETURN_IF_ERROR(HandOnContents());
    return file_->Sync();
  }

  absl::Status DropCache() override {
    FLOTILLA_RETURN_IF_ERROR(CheckOpen());
    return file_->DropCache();
  }

  absl::Status Truncate(uint64_t size) override {
    FLOTILLA_RETURN_IF_ERROR(CheckWritable());
    MutexLock lock(node_->mu);
    node_->contents->Truncate(size);
    return absl::OkStatus();
  }

  absl::Status Allocate(uint64_t size) override {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t have, Size());
    return size > have ? Write(have, std::string(size - have, '\0')) : CheckWritable();
  }

  absl::StatusOr<uint64_t> Size() const override {
    FLOTILLA_RETURN_IF_ERROR(CheckOpen());
    MutexLock lock(node_->mu);
    return node_->contents->size();
  }

  absl::Status Close() override {
    const std::unique_ptr<File> file = std::move(file_);
    return file == nullptr ? absl::OkStatus() : file->Close();
  }

 private:
  absl::Status CheckOpen() const {
    return file_ == nullptr ? absl::InternalError("the file is closed") : absl::OkStatus();
  }
  absl::Status CheckWritable() const {
    FLOTILLA_RETURN_IF_ERROR(CheckOpen());
    return writable_ ? absl::OkStatus()
                     : absl::PermissionDeniedError("the file was opened for reading only");
  }
  // Checks for space at write time, because running out during the sync would be fatal.
  absl::Status CheckSpace(uint64_t bytes) const {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free,
                              node_->disk.FreeBytes(ParentDir(node_->attic_path)));
    return bytes <= free ? absl::OkStatus()
                         : absl::ResourceExhaustedError("write: no space left on disk");
  }
  absl::Status HandOnContents() {
    MutexLock lock(node_->mu);
    if (node_->contents->empty()) return absl::OkStatus();
    if (writable_) return node_->contents->MoveInto(*file_);
    // A sync through any handle covers the writes of all handles.
    FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> writable,
                              node_->disk.Open(node_->attic_path, OpenMode::kReadWrite));
    return node_->contents->MoveInto(*writable);
  }

  const ForgetfulNode::Ptr node_;
  std::unique_ptr<File> file_;  // null once it is closed
  const bool writable_;
};

ForgetfulDisk::ForgetfulDisk(Disk& disk, std::string dir)
    : disk_(disk), dir_(WithoutSlashes(std::move(dir))) {}

std::optional<std::string_view> ForgetfulDisk::Inside(std::string_view path) const {
  if (!path.starts_with(dir_)) return std::nullopt;
  path.remove_prefix(dir_.size());
  if (!path.empty() && path.front() != '/') return std::nullopt;
  return path.substr(std::min(path.find_first_not_of('/'), path.size()));
}

absl::StatusOr<ForgetfulTree*> ForgetfulDisk::Tree() {
  if (tree_ == nullptr) {
    FLOTILLA_ASSIGN_OR_RETURN(tree_, ForgetfulTree::Load(disk_, dir_));
  }
  return tree_.get();
}

absl::StatusOr<ForgetfulNode::Ptr> ForgetfulDisk::FindFile(std::string_view path, OpenMode mode) {
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(ForgetfulTree* const tree, Tree());
  ForgetfulNode::Ptr node = tree->Find(path);
  const bool may_create = mode == OpenMode::kCreate || mode == OpenMode::kCreateOrReuse;
  if (node == nullptr && may_create) return tree->CreateFile(path);
  if (node == nullptr) return MissingPath(std::string(path));
  if (node->is_dir) return absl::InvalidArgumentError(std::string(path) + ": is a folder");
  if (mode == OpenMode::kCreate) return absl::AlreadyExistsError(std::string(path) + ": exists");
  return node;
}

absl::StatusOr<std::unique_ptr<File>> ForgetfulDisk::Open(const std::string& path, OpenMode mode) {
  const auto inside = Inside(path);
  if (!inside.has_value()) return disk_.Open(path, mode);
  FLOTILLA_ASSIGN_OR_RETURN(ForgetfulNode::Ptr node, FindFile(*inside, mode));
  const bool writable = mode != OpenMode::kReadOnly;
  FLOTILLA_ASSIGN_OR_RETURN(
      std::unique_ptr<File> file,
      disk_.Open(node->attic_path, writable ? OpenMode::kReadWrite : OpenMode::kReadOnly));
  {
    MutexLock lock(node->mu);
    if (!node->contents.has_value()) {
      FLOTILLA_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
      node->contents.emplace(size);
    }
  }
  return std::make_unique<OpenFile>(std::move(node), std::move(file), writable);
}

absl::StatusOr<bool> ForgetfulDisk::Exists(const std::string& path) {
  const auto inside = Inside(path);
  if (!inside.has_value() || inside->empty()) return disk_.Exists(path);
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(const ForgetfulTree* const tree, Tree());
  return tree->Find(*inside) != nullptr;
}

absl::StatusOr<std::vector<std::string>> ForgetfulDisk::List(const std::string& dir) {
  const auto inside = Inside(dir);
  if (!inside.has_value()) return disk_.List(dir);
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(const ForgetfulTree* const tree, Tree());
  const ForgetfulNode::Ptr node = tree->Find(*inside);
  if (node == nullptr) return MissingPath(dir);
  if (!node->is_dir) return absl::InvalidArgumentError(dir + ": is not a folder");
  std::vector<std::string> names;
  for (const auto& [name, child] : node->names) names.push_back(name);
  return names;
}

absl::Status ForgetfulDisk::Remove(const std::string& path) {
  const auto inside = Inside(path);
  if (!inside.has_value()) return disk_.Remove(path);
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(ForgetfulTree* const tree, Tree());
  return tree->Remove(*inside);
}

absl::Status ForgetfulDisk::RemoveTree(const std::string& dir) {
  const auto inside = Inside(dir);
  if (!inside.has_value()) return disk_.RemoveTree(dir);
  MutexLock lock(mu_);
  if (inside->empty()) {
    tree_.reset();
    return disk_.RemoveTree(dir);
  }
  FLOTILLA_ASSIGN_OR_RETURN(ForgetfulTree* const tree, Tree());
  return tree->RemoveTree(*inside);
}

absl::Status ForgetfulDisk::Rename(const std::string& from, const std::string& to) {
  const auto source = Inside(from);
  const auto target = Inside(to);
  if (!source.has_value() && !target.has_value()) return disk_.Rename(from, to);
  if (!source.has_value() || !target.has_value()) return MissingPath(to);
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(ForgetfulTree* const tree, Tree());
  return tree->Rename(*source, *target);
}

absl::Status ForgetfulDisk::Link(const std::string& from, const std::string& to) {
  const auto source = Inside(from);
  const auto target = Inside(to);
  if (!source.has_value() && !target.has_value()) return disk_.Link(from, to);
  if (!source.has_value() || !target.has_value()) return MissingPath(to);
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(ForgetfulTree* const tree, Tree());
  return tree->Link(*source, *target);
}

absl::Status ForgetfulDisk::CreateDir(const std::string& dir) {
  const auto inside = Inside(dir);
  if (!inside.has_value() || inside->empty()) return disk_.CreateDir(dir);
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(ForgetfulTree* const tree, Tree());
  return tree->CreateDir(*inside);
}

absl::StatusOr<std::string> ForgetfulDisk::HandOnNames(std::string_view dir) {
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(ForgetfulTree* const tree, Tree());
  const ForgetfulNode::Ptr node = tree->Find(dir);
  if (node == nullptr || !node->is_dir) return MissingPath(std::string(dir));
  FLOTILLA_RETURN_IF_ERROR(tree->HandOnNames(*node));
  return node->DirPath();
}

absl::Status ForgetfulDisk::SyncDir(const std::string& dir) {
  const auto inside = Inside(dir);
  if (!inside.has_value()) return disk_.SyncDir(dir);
  std::string before;
  for (;;) {
    FLOTILLA_ASSIGN_OR_RETURN(std::string path, HandOnNames(*inside));
    absl::Status synced = disk_.SyncDir(path);
    // Retry if the directory has moved, which happens when its own name becomes durable.
    if (!absl::IsNotFound(synced) || path == before) return synced;
    before = std::move(path);
  }
}

absl::StatusOr<uint64_t> ForgetfulDisk::FreeBytes(const std::string& dir) {
  const auto inside = Inside(dir);
  if (!inside.has_value() || inside->empty()) return disk_.FreeBytes(dir);
  MutexLock lock(mu_);
  FLOTILLA_ASSIGN_OR_RETURN(const ForgetfulTree* const tree, Tree());
  if (tree->Find(*inside) == nullptr) return MissingPath(dir);
  return disk_.FreeBytes(tree->attic());
}

absl::StatusOr<std::unique_ptr<FileLock>> ForgetfulDisk::Lock(const std::string& path) {
  MutexLock lock(mu_);
  const auto inside = Inside(path);
  // The first lock must be available before the directory is read.
  if (!inside.has_value() || tree_ == nullptr) return disk_.Lock(path);
  const std::string parent = ParentDir(*inside);
  const ForgetfulNode::Ptr dir = tree_->Find(parent);
  if (dir == nullptr || !dir->is_dir) return MissingPath(path);
  const std::string name(inside->substr(inside->rfind('/') + 1));
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<FileLock> held,
                            disk_.Lock(JoinPath(dir->DirPath(), name)));
  if (!dir->names.contains(name)) FLOTILLA_RETURN_IF_ERROR(tree_->Adopt(*dir, name));
  return held;
}

}  // namespace flotilla::storage
