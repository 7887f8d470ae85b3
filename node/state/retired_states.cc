#include "node/state/retired_states.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace flotilla::node {

RetiredStates::RetiredStates(Disk& disk, SequenceSource& sequences, Executor& home)
    : disk_(disk), bulk_(sequences.NewSequence(SequenceSource::Use::kBulk, home)) {}

void RetiredStates::Close(std::string dir, std::shared_ptr<void> state,
                          std::vector<std::unique_ptr<Sequence>> sequences) {
  const bool added = retired_
                         .emplace(std::move(dir), Retired{.state = std::move(state),
                                                          .sequences = std::move(sequences)})
                         .second;
  FLOTILLA_CHECK(added);  // a directory is open once
}

void RetiredStates::Tick() {
  for (auto& [dir, retired] : retired_) {
    if (retired.state.use_count() != 1) continue;
    retired.sequences.clear();  // nothing long runs on them
    bulk_->Run([state = std::exchange(retired.state, nullptr)]() mutable { state.reset(); },
               [this, dir = dir] { OnClosed(dir); });
  }
}

void RetiredStates::OnClosed(const std::string& dir) {
  if (retired_.extract(dir).mapped().remove_dir) Remove(dir);
}

void RetiredStates::RemoveDir(std::string dir) {
  const auto open = retired_.find(dir);
  if (open != retired_.end()) {
    open->second.remove_dir = true;
  } else {
    Remove(std::move(dir));
  }
}

void RetiredStates::Remove(std::string dir) {
  bulk_->Run([&disk = disk_, dir = std::move(dir)] { (void)disk.RemoveTree(dir); }, [] {});
}

bool RetiredStates::IsOpen(std::string_view dir) const {
  return std::any_of(retired_.begin(), retired_.end(), [&](const auto& retired) {
    const std::string& open = retired.first;
    return open.starts_with(dir) && (open.size() == dir.size() || open[dir.size()] == '/');
  });
}

}  // namespace flotilla::node
