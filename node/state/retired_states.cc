#include "node/state/retired_states.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace flotilla::node {

RetiredStates::RetiredStates(Disk& disk, SequenceSource& sequences, Executor& home)
    : disk_(disk), bulk_(sequences.NewSequence(SequenceSource::Use::kBulk, home)) {}

void RetiredStates::Close(std::string folder, std::shared_ptr<void> state,
                          std::vector<std::unique_ptr<Sequence>> sequences) {
  const bool added = retired_
                         .emplace(std::move(folder), Retired{.state = std::move(state),
                                                             .sequences = std::move(sequences)})
                         .second;
  FLOTILLA_CHECK(added);  // a folder is open once
}

void RetiredStates::Tick() {
  for (auto& [folder, retired] : retired_) {
    if (retired.state.use_count() != 1) continue;
    retired.sequences.clear();  // nothing long runs on them
    bulk_->Run([state = std::exchange(retired.state, nullptr)]() mutable { state.reset(); },
               [this, folder = folder] { OnClosed(folder); });
  }
}

void RetiredStates::OnClosed(const std::string& folder) {
  if (retired_.extract(folder).mapped().remove_folder) Remove(folder);
}

void RetiredStates::RemoveFolder(std::string folder) {
  const auto open = retired_.find(folder);
  if (open != retired_.end()) {
    open->second.remove_folder = true;
  } else {
    Remove(std::move(folder));
  }
}

void RetiredStates::Remove(std::string folder) {
  bulk_->Run([&disk = disk_, folder = std::move(folder)] { (void)disk.RemoveTree(folder); }, [] {});
}

bool RetiredStates::IsOpen(std::string_view folder) const {
  return std::any_of(retired_.begin(), retired_.end(), [&](const auto& retired) {
    const std::string& open = retired.first;
    return open.starts_with(folder) && (open.size() == folder.size() || open[folder.size()] == '/');
  });
}

}  // namespace flotilla::node
