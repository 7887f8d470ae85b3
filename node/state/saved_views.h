// Carries the views of snapshot reads across an orderly restart, so that a long export survives the
// restart of every node. The node owns this object, and calls it on its executor. A view that
// cannot be saved or loaded is logged and left to the other replicas. Layout: docs/formats.md.
#ifndef FLOTILLA_NODE_STATE_SAVED_VIEWS_H_
#define FLOTILLA_NODE_STATE_SAVED_VIEWS_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/disk.h"
#include "base/executor.h"
#include "base/ids.h"
#include "base/lifetime.h"
#include "kv/state_machine.h"
#include "node/api/environment.h"
#include "node/state/pinned_views.h"
#include "node/state/retired_states.h"

namespace flotilla::node {

// The contents of a saved view's file VIEW.
struct ViewFile {
  std::string engine_note;
  kv::ViewToPin pinned_as;
};
std::string EncodeViewFile(const ViewFile& file);
// kDataLoss when damaged, kUnimplemented when newer.
absl::StatusOr<ViewFile> DecodeViewFile(std::string_view bytes);

class SavedViews {
 public:
  using View = std::shared_ptr<const PinnedView>;

  SavedViews(const std::string& data_dir, NodeEnvironment& env, RetiredStates& retired,
             Sequence& sequence)
      : dir_(JoinPath(data_dir, "views")), env_(env), retired_(retired), sequence_(sequence) {}

  // Opens what the last process has saved. Blocking.
  std::vector<View> Load();
  // Deletes the loaded views that nobody else refers to.
  void RemoveUnused();

  // Queues a view for saving, unless it is on disk already.
  void Add(const View& view);
  // Starts to save the queued views whose entries are flushed. `flush` asks for that, and fails if
  // it cannot happen. Returns whether all work is done.
  bool Save(absl::FunctionRef<absl::StatusOr<bool>(ShardId, LogIndex)> flush);

 private:
  void LogLoss(const std::string& dir, const absl::Status& why);

  const std::string dir_;
  NodeEnvironment& env_;
  RetiredStates& retired_;
  Sequence& sequence_;
  // Both are by directory.
  std::map<std::string, std::shared_ptr<PinnedView>> loaded_;
  std::map<std::string, View> queued_;
  int saving_ = 0;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_SAVED_VIEWS_H_
