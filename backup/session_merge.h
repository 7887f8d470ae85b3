// Gathers the sessions of the old shards, and says which of them a new shard may have.
//
// A new shard that knows a session promises to know all its unacknowledged writes to the shard's
// slots. So it goes without a session that one of the old shards with those slots had forgotten.
// The client then hears that the outcome is unknown, as it would have from the old cluster.
#ifndef FLOTILLA_BACKUP_SESSION_MERGE_H_
#define FLOTILLA_BACKUP_SESSION_MERGE_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "kv/applied_state.h"
#include "kv/command.h"
#include "kv/commands/restore_page.h"

namespace flotilla::backup {

class SessionMerge {
 public:
  void AddShard(const kv::AppliedState& shard) { shards_.push_back(shard); }
  // Adds a session row of the shard that was added last.
  absl::Status AddRow(std::string_view key, std::string_view value);

  std::vector<kv::RestorePage::Session> For(const sharding::SlotRange& slot_range) const;

 private:
  // Maps the place of an old shard in `shards_` to what it knew.
  using Copies = std::map<size_t, kv::RestorePage::Session>;

  std::vector<kv::AppliedState> shards_;
  std::map<kv::SessionToken, Copies> sessions_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_SESSION_MERGE_H_
