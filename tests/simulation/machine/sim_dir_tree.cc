#include "tests/simulation/machine/sim_dir_tree.h"

#include <set>
#include <utility>

namespace flotilla::simulation {

namespace {

using Ptr = SimFileNode::Ptr;

std::vector<std::string> Components(std::string_view path) {
  std::vector<std::string> parts;
  while (!path.empty()) {
    const size_t slash = path.find('/');
    const std::string_view part = path.substr(0, slash);
    if (!part.empty() && part != ".") parts.emplace_back(part);
    path = slash == std::string_view::npos ? std::string_view() : path.substr(slash + 1);
  }
  return parts;
}

Ptr Child(const SimFileNode& dir, const std::string& name) {
  const auto it = dir.names.find(name);
  return it == dir.names.end() ? nullptr : it->second;
}

absl::Status NoSuchFile(std::string_view path) {
  return absl::NotFoundError(std::string(path) + ": no such file or folder");
}

// Visits everything below a directory once, by name, parents first.
void Walk(const Ptr& node, SimFileNode::Names SimFileNode::*names, std::set<SimFileNode*>& seen,
          const std::function<void(const Ptr&)>& visit) {
  if (!seen.insert(node.get()).second) return;
  visit(node);
  for (const auto& [name, child] : (*node).*names) Walk(child, names, seen, visit);
}

}  // namespace

SimDirTree::SimDirTree() : root_(std::make_shared<SimFileNode>()) { root_->is_dir = true; }

Ptr SimDirTree::Find(std::string_view path) const {
  Ptr node = root_;
  for (const std::string& part : Components(path)) {
    if (!node->is_dir) return nullptr;
    node = Child(*node, part);
    if (node == nullptr) return nullptr;
  }
  return node;
}

SimDirTree::Place SimDirTree::Locate(std::string_view path) const {
  std::vector<std::string> parts = Components(path);
  if (parts.empty()) return {};
  std::string name = std::move(parts.back());
  parts.pop_back();
  Ptr dir = root_;
  for (const std::string& part : parts) {
    dir = Child(*dir, part);
    if (dir == nullptr || !dir->is_dir) return {};
  }
  return {.dir = std::move(dir), .name = std::move(name)};
}

absl::Status SimDirTree::Create(std::string_view path, Ptr node) {
  const Place place = Locate(path);
  if (place.dir == nullptr) return NoSuchFile(path);
  if (Child(*place.dir, place.name) != nullptr) {
    return absl::AlreadyExistsError(std::string(path) + ": exists");
  }
  if (all_.size() >= prune_at_) {
    std::erase_if(all_, [](const auto& weak) { return weak.expired(); });
    prune_at_ = 2 * all_.size() + 64;
  }
  all_.push_back(node);
  place.dir->names[place.name] = node;
  place.dir->unsynced.push_back({.put_name = place.name, .node = std::move(node)});
  return absl::OkStatus();
}

absl::Status SimDirTree::Remove(std::string_view path) {
  const Place place = Locate(path);
  const Ptr node = place.dir == nullptr ? nullptr : Child(*place.dir, place.name);
  if (node == nullptr) return NoSuchFile(path);
  if (node->is_dir) return absl::InvalidArgumentError(std::string(path) + ": is a folder");
  place.dir->names.erase(place.name);
  place.dir->unsynced.push_back({.erase_from = place.dir, .erase_name = place.name, .node = node});
  return absl::OkStatus();
}

absl::Status SimDirTree::RemoveTree(std::string_view path) {
  const Place place = Locate(path);
  const Ptr node = place.dir == nullptr ? nullptr : Child(*place.dir, place.name);
  if (node == nullptr) return absl::OkStatus();
  if (node->is_dir) EmptyDir(node);
  place.dir->names.erase(place.name);
  place.dir->unsynced.push_back({.erase_from = place.dir, .erase_name = place.name, .node = node});
  return absl::OkStatus();
}

void SimDirTree::EmptyDir(const Ptr& dir) {
  for (const auto& [name, child] : dir->names) {
    if (child->is_dir) EmptyDir(child);
    dir->unsynced.push_back({.erase_from = dir, .erase_name = name, .node = child});
  }
  dir->names.clear();
}

absl::Status SimDirTree::Rename(std::string_view from, std::string_view to) {
  const Place source = Locate(from);
  const Ptr node = source.dir == nullptr ? nullptr : Child(*source.dir, source.name);
  if (node == nullptr) return NoSuchFile(from);
  const Place target = Locate(to);
  if (target.dir == nullptr) return NoSuchFile(to);
  const Ptr replaced = Child(*target.dir, target.name);
  if (replaced == node) return absl::OkStatus();
  if (replaced != nullptr && (replaced->is_dir != node->is_dir || !replaced->names.empty())) {
    return absl::AlreadyExistsError(std::string(to) + ": cannot be replaced");
  }
  source.dir->names.erase(source.name);
  target.dir->names[target.name] = node;
  target.dir->unsynced.push_back(
      {.erase_from = source.dir, .erase_name = source.name, .put_name = target.name, .node = node});
  return absl::OkStatus();
}

absl::Status SimDirTree::Link(std::string_view from, std::string_view to) {
  const Ptr node = Find(from);
  if (node == nullptr) return NoSuchFile(from);
  if (node->is_dir) return absl::PermissionDeniedError(std::string(from) + ": is a folder");
  const Place target = Locate(to);
  if (target.dir == nullptr) return NoSuchFile(to);
  if (Child(*target.dir, target.name) != nullptr) {
    return absl::AlreadyExistsError(std::string(to) + ": exists");
  }
  target.dir->names[target.name] = node;
  target.dir->unsynced.push_back({.put_name = target.name, .node = node});
  return absl::OkStatus();
}

absl::Status SimDirTree::SyncDir(std::string_view path) {
  const Ptr dir = Find(path);
  if (dir == nullptr || !dir->is_dir) return NoSuchFile(path);
  for (const SimFileNode::Change& change : dir->unsynced) MakeDurable(*dir, change);
  dir->unsynced.clear();
  return absl::OkStatus();
}

void SimDirTree::MakeDurable(SimFileNode& dir, const SimFileNode::Change& change) {
  if (const Ptr source = change.erase_from.lock(); source != nullptr) {
    // The name may have been given to another file since, by a change that is durable already.
    const auto it = source->durable_names.find(change.erase_name);
    if (it != source->durable_names.end() && it->second == change.node) {
      source->durable_names.erase(it);
    }
  }
  if (!change.put_name.empty()) dir.durable_names[change.put_name] = change.node;
}

CrashLoss SimDirTree::Crash(const CrashModel& model, Random& random) {
  CrashLoss loss;
  const std::vector<Ptr> nodes = Living();
  for (const Ptr& node : nodes) {
    for (const SimFileNode::Change& change : node->unsynced) {
      if (random.Chance(model.keep_name, 1000)) {
        MakeDurable(*node, change);
      } else {
        ++loss.names;
      }
    }
  }
  std::set<SimFileNode*> seen;
  Walk(root_, &SimFileNode::durable_names, seen, [&](const Ptr& node) {
    if (!node->is_dir) loss += node->image.Crash(model, random);
  });
  // What no name leads to is gone, also from the directories that are gone themselves.
  for (const Ptr& node : nodes) {
    node->unsynced.clear();
    if (!seen.contains(node.get())) node->durable_names.clear();
    node->names = node->durable_names;
  }
  return loss;
}

std::vector<Ptr> SimDirTree::Living() const {
  std::vector<Ptr> nodes = {root_};
  for (const auto& weak : all_) {
    if (Ptr node = weak.lock(); node != nullptr) nodes.push_back(std::move(node));
  }
  return nodes;
}

SimDirTree SimDirTree::Clone() const {
  SimDirTree copy;
  const std::vector<Ptr> nodes = Living();
  std::map<const SimFileNode*, Ptr> twins = {{root_.get(), copy.root_}};
  for (const Ptr& node : nodes) {
    if (node == root_) continue;
    const Ptr twin = std::make_shared<SimFileNode>(*node);
    copy.all_.push_back(twin);
    twins[node.get()] = twin;
  }
  *copy.root_ = *root_;
  // The twins still point to the originals.
  for (const auto& [node, twin] : twins) {
    for (auto& [name, child] : twin->names) child = twins.at(child.get());
    for (auto& [name, child] : twin->durable_names) child = twins.at(child.get());
    for (SimFileNode::Change& change : twin->unsynced) {
      change.node = twins.at(change.node.get());
      if (const Ptr from = change.erase_from.lock(); from != nullptr) {
        change.erase_from = twins.at(from.get());
      }
    }
  }
  return copy;
}

uint64_t SimDirTree::CountNodes() const {
  std::set<SimFileNode*> seen;
  Walk(root_, &SimFileNode::names, seen, [](const Ptr&) {});
  return seen.size();
}

void SimDirTree::ForEachFile(std::string_view dir,
                             const std::function<void(SimFileNode&)>& visit) const {
  const Ptr start = Find(dir);
  if (start == nullptr) return;
  std::set<SimFileNode*> seen;
  Walk(start, &SimFileNode::names, seen, [&](const Ptr& node) {
    if (!node->is_dir) visit(*node);
  });
}

}  // namespace flotilla::simulation
