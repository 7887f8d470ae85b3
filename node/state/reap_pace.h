// Chooses how soon a leader's next kv::Reap may come, and how many rows it takes.
//
// A page covers all that was written since the last one, so reaping keeps up with any load. It also
// grows while a backlog lasts, within a limit, because clients wait behind it.
//
// The search for leftovers is slow while it finds little, so that it costs a small share of the
// writes. It speeds up while it finds much, which bounds the share of leftovers.
#ifndef FLOTILLA_NODE_STATE_REAP_PACE_H_
#define FLOTILLA_NODE_STATE_REAP_PACE_H_

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "kv/applied_state.h"
#include "kv/command.h"
#include "kv/expiry.h"

namespace flotilla::node {

class ReapPace {
 public:
  explicit ReapPace(MonoTime now) : earliest_(now), search_at_(now) {}

  MonoTime earliest() const { return earliest_; }
  // Returns nullopt if the shard has no leftovers to search for.
  std::optional<MonoTime> NextSearchAt(const kv::ExpiryState& expiry) const;
  // Returns nullopt if no rows of dropped collections remain.
  std::optional<MonoTime> NextRemovalAt(const kv::AppliedState& applied,
                                        uint64_t fields_written) const;
  // `fields_written` counts the fields of hashes that this replica has written so far.
  kv::Reap BeginPage(MonoTime now, const kv::AppliedState& applied, uint64_t fields_written);
  // `leftovers` is the number that the page has removed.
  void EndPage(uint64_t leftovers);

 private:
  uint32_t BeginSearch(MonoTime now, const kv::AppliedState& applied);

  MonoTime earliest_;
  // What the last page took on top of the writes before it; 0 before the first page.
  uint64_t backlog_rows_ = 0;
  // These three are as of the beginning of the last page.
  uint64_t revision_ = 0;
  uint64_t fields_written_ = 0;
  kv::ExpiryState expiry_;

  MonoTime search_at_;
  uint64_t searched_revision_ = 0;  // as of the last page that searched
  uint32_t checks_ = 0;             // of the page that is under way
  uint32_t hurried_checks_ = 0;     // for the next search, if the last one has found much
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_REAP_PACE_H_
