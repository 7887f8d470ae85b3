// One walk of a shard's leader over all rows: it judges the members' digests page by page, and says
// in the end who is to be replaced. A plain value.
//
// The judgement waits for the end because a replacement is a copy of the leader. A leader that is
// damaged on a later page would pass its damage on.
#ifndef FLOTILLA_NODE_SCRUB_SCRUB_PASS_H_
#define FLOTILLA_NODE_SCRUB_SCRUB_PASS_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "kv/rows/digest.h"
#include "node/peer/copy_history.h"
#include "raft/types.h"

namespace flotilla::node {

// The digests of one page, from the members that have answered.
using PageDigests = std::map<raft::Member, kv::PageDigest>;

struct Divergence {
  // If a majority agrees, `nodes` are those that differ from it. Otherwise they are all that
  // answered.
  bool has_majority = false;
  std::vector<NodeId> nodes;
  // The rows differ somewhere in [from, to). An empty `to` is the end.
  std::string from;
  std::string to;
};

class ScrubPass {
 public:
  // Begins at the first row. Where replicas are repaired in place, one that cannot read a page only
  // abstains on that page. Otherwise it differs from the majority.
  explicit ScrubPass(const raft::Configuration& configuration, bool repairs_in_place = false);
  // Takes over from another leader. Such a pass finds differences, but vouches for nobody.
  explicit ScrubPass(std::string from) : from_(std::move(from)) {}

  // The row key at which the current page begins.
  const std::string& from() const { return from_; }
  bool has_ended() const { return has_ended_; }
  uint64_t pages() const { return pages_; }
  uint64_t divergent_pages() const { return divergent_pages_; }

  // Takes the ancestors that a member has reported with a page. Without any, they are unknown.
  void NoteAncestors(ReplicaId replica, const Ancestors& ancestors);
  // Judges the current page and turns to the next. Precondition: a majority has answered.
  std::optional<Divergence> Judge(const raft::Configuration& configuration,
                                  const PageDigests& digests);

  // These judge a pass that has ended.
  //
  // Whether the replica has read every page, and has sided with a majority or met no opposition.
  bool VouchesFor(ReplicaId replica) const {
    return witnesses_.contains(replica) && !abstainers_.contains(replica);
  }
  // Whether every member has agreed on every page.
  bool AllAgree(const raft::Configuration& configuration) const;
  // Whether all who were members at the beginning have. Unlike AllAgree, it cannot come true by the
  // removal of a member, which may yet be rolled back.
  bool IsUnanimous() const { return is_unanimous_; }
  // The members that have differed, provided that a majority has agreed on every page.
  std::set<raft::Member> Dissenters(const raft::Configuration& configuration) const;
  // The dissenters that are to be replaced. These are all of them if the majority still is one when
  // copies count once, and otherwise those whose only fault is that they cannot read their rows.
  std::set<raft::Member> Outvoted(const raft::Configuration& configuration) const;
  // The members that could not read some page, provided that all readable pages were equal and that
  // some voter has read every page. A copy of that voter repairs them.
  std::set<raft::Member> Repairable(const raft::Configuration& configuration) const;

 private:
  bool AreWitnessesIndependent(const raft::Configuration& configuration) const;

  std::string from_;
  bool repairs_in_place_ = false;
  bool has_ended_ = false;
  // Two replicas have read a page and found different rows.
  bool has_conflict_ = false;
  bool is_unanimous_ = false;
  uint64_t pages_ = 0;
  uint64_t divergent_pages_ = 0;
  // These have sided with a majority on every page from the first on that needed one.
  std::set<ReplicaId> witnesses_;
  // These could not read some page.
  std::set<ReplicaId> abstainers_;
  // These have differed from a majority on some page.
  std::set<raft::Member> dissenters_;
  // These have missed some page, or have read it and differed from a majority.
  std::set<raft::Member> contradicting_;
  // Over all pages, since a snapshot may replace a member's rows between two of them.
  std::map<ReplicaId, Ancestors> ancestors_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_SCRUB_SCRUB_PASS_H_
