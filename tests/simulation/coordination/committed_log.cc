#include "tests/simulation/coordination/committed_log.h"

#include <algorithm>
#include <variant>

#include "base/check.h"
#include "node/peer/envelope.h"
#include "raft/messages.h"

namespace flotilla::simulation {

void CommittedLog::OnSent(std::string_view envelope) {
  const auto take = [this](const node::PeerItem& item) {
    const auto* message = std::get_if<raft::Message>(&item);
    if (message == nullptr) return;
    const auto* append = std::get_if<raft::AppendRequest>(&message->body);
    if (append == nullptr) return;
    Term before = append->prev_term;
    for (const raft::Entry& entry : append->entries) {
      sent_.try_emplace({message->group, entry.index, entry.term}, Sent{entry, before});
      before = entry.term;
    }
  };
  FLOTILLA_CHECK(node::ReadEnvelope(envelope, MonoTime(), take).ok());
}

std::vector<raft::Entry> CommittedLog::Between(ShardId shard, LogIndex after, LogIndex index,
                                               Term term) const {
  std::vector<raft::Entry> entries;
  for (; index > after; index = LogIndex(index.value() - 1)) {
    const auto sent = sent_.find(std::tuple(shard, index, term));
    FLOTILLA_CHECK_MSG(sent != sent_.end(), "an entry was applied that no leader has sent");
    entries.push_back(sent->second.entry);
    term = sent->second.term_before;
  }
  std::ranges::reverse(entries);
  return entries;
}

}  // namespace flotilla::simulation
