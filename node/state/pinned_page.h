// A replica's rows as of an entry with a kv::DigestPage, held while later entries are applied.
#ifndef FLOTILLA_NODE_STATE_PINNED_PAGE_H_
#define FLOTILLA_NODE_STATE_PINNED_PAGE_H_

#include <memory>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "kv/command.h"
#include "storage/engine.h"

namespace flotilla::node {

struct PinnedPage {
  LogIndex index;
  Term term;
  kv::DigestPage page;
  // Declared before the view, which must go first. A snapshot may replace the state meanwhile.
  std::shared_ptr<storage::Engine> engine;
  absl::StatusOr<std::unique_ptr<storage::StateReader>> view;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_PINNED_PAGE_H_
