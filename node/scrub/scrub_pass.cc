#include "node/scrub/scrub_pass.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "raft/quorum.h"

namespace flotilla::node {

namespace {

// Damaged replicas agree with nobody, each other included.
std::set<ReplicaId> Sharing(const kv::PageDigest& digest, const PageDigests& digests) {
  std::set<ReplicaId> replicas;
  for (const auto& [member, other] : digests) {
    if (digest.is_readable() && other == digest) replicas.insert(member.replica);
  }
  return replicas;
}

bool AreMajority(const std::set<ReplicaId>& replicas, const raft::Configuration& configuration) {
  return raft::IsQuorum(configuration, [&](ReplicaId id) { return replicas.contains(id); });
}

// Returns the replicas that share the digest of a majority; none if there is no such digest.
std::set<ReplicaId> FindMajority(const raft::Configuration& configuration,
                                 const PageDigests& digests) {
  for (const auto& [member, digest] : digests) {
    std::set<ReplicaId> replicas = Sharing(digest, digests);
    if (AreMajority(replicas, configuration)) return replicas;
  }
  return {};
}

bool HaveConflict(const PageDigests& digests) {
  const kv::PageDigest* first = nullptr;
  for (const auto& [member, digest] : digests) {
    if (!digest.is_readable()) continue;
    if (first == nullptr) first = &digest;
    if (digest != *first) return true;
  }
  return false;
}

// Replicas with different rows may end their pages at different keys. Returns these in ascending
// order, in which the empty key of a last page comes last.
std::vector<std::string> EndsOf(const PageDigests& digests) {
  std::vector<std::string> ends;
  for (const auto& [member, digest] : digests) {
    if (digest.is_readable()) ends.push_back(digest.next);
  }
  if (ends.empty()) ends.emplace_back();
  std::sort(ends.begin(), ends.end(), [](const std::string& a, const std::string& b) {
    return !a.empty() && (b.empty() || a < b);
  });
  return ends;
}

}  // namespace

ScrubPass::ScrubPass(const raft::Configuration& configuration, bool repairs_in_place)
    : repairs_in_place_(repairs_in_place), is_unanimous_(true) {
  for (const raft::Member& member : configuration.AllMembers()) witnesses_.insert(member.replica);
}

void ScrubPass::NoteAncestors(ReplicaId replica, const Ancestors& ancestors) {
  Ancestors& all = ancestors_.try_emplace(replica, ancestors).first->second;
  if (all.has_value() && ancestors.has_value()) {
    all->insert(ancestors->begin(), ancestors->end());
  } else {
    all.reset();
  }
}

std::optional<Divergence> ScrubPass::Judge(const raft::Configuration& configuration,
                                           const PageDigests& digests) {
  FLOTILLA_CHECK(!has_ended_);
  FLOTILLA_CHECK(!digests.empty());
  const std::set<ReplicaId> majority = FindMajority(configuration, digests);
  const bool has_conflict = HaveConflict(digests);
  has_conflict_ |= has_conflict;
  std::set<ReplicaId> unopposed = majority;
  for (const auto& [member, digest] : digests) {
    if (repairs_in_place_ && !has_conflict) unopposed.insert(member.replica);
    if (repairs_in_place_ && !digest.is_readable()) abstainers_.insert(member.replica);
  }
  const auto is_outside = [&](ReplicaId id) { return !unopposed.contains(id); };
  if (std::erase_if(witnesses_, is_outside) > 0) is_unanimous_ = false;
  const std::vector<std::string> ends = EndsOf(digests);
  Divergence found{.has_majority = !majority.empty(), .from = from_, .to = ends.back()};
  for (const auto& [member, digest] : digests) {
    if (majority.contains(member.replica)) continue;
    found.nodes.push_back(member.node);
    if (!found.has_majority || (repairs_in_place_ && !digest.is_readable())) continue;
    dissenters_.insert(member);
    if (digest.is_readable()) contradicting_.insert(member);
  }
  // A silent member might have contradicted the others on this page.
  for (const raft::Member& member : configuration.AllMembers()) {
    if (!digests.contains(member)) contradicting_.insert(member);
  }
  // Only the rows before the earliest end have been read by all.
  from_ = ends.front();
  has_ended_ = from_.empty();
  ++pages_;
  if (found.nodes.empty()) return std::nullopt;
  ++divergent_pages_;
  is_unanimous_ = false;
  return found;
}

bool ScrubPass::AllAgree(const raft::Configuration& configuration) const {
  return std::ranges::all_of(configuration.AllMembers(), [this](const raft::Member& member) {
    return VouchesFor(member.replica);
  });
}

std::set<raft::Member> ScrubPass::Dissenters(const raft::Configuration& configuration) const {
  if (!AreMajority(witnesses_, configuration)) return {};
  return dissenters_;
}

std::set<raft::Member> ScrubPass::Outvoted(const raft::Configuration& configuration) const {
  std::set<raft::Member> outvoted = Dissenters(configuration);
  if (AreWitnessesIndependent(configuration)) return outvoted;
  for (const raft::Member& member : contradicting_) outvoted.erase(member);
  return outvoted;
}

std::set<raft::Member> ScrubPass::Repairable(const raft::Configuration& configuration) const {
  const auto is_source = [this](const raft::Member& voter) { return VouchesFor(voter.replica); };
  if (has_conflict_ || std::ranges::none_of(configuration.voters, is_source)) return {};
  std::set<raft::Member> repairable;
  for (const raft::Member& member : configuration.AllMembers()) {
    if (abstainers_.contains(member.replica)) repairable.insert(member);
  }
  return repairable;
}

// A witness counts unless it has a replica in its line that an earlier one has too. Each other
// voter counts against them, copy or not, which can only prevent a repair.
bool ScrubPass::AreWitnessesIndependent(const raft::Configuration& configuration) const {
  std::set<ReplicaId> counted;
  size_t independent = 0;
  size_t others = 0;
  for (const raft::Member& member : configuration.AllMembers()) {
    if (!configuration.IsVoter(member.replica)) continue;
    if (!witnesses_.contains(member.replica)) {
      ++others;
      continue;
    }
    const auto noted = ancestors_.find(member.replica);
    Ancestors line = noted == ancestors_.end() ? Ancestors() : noted->second;
    if (!line.has_value()) continue;
    line->insert(member.replica);
    if (std::ranges::none_of(*line, [&](ReplicaId id) { return counted.contains(id); })) {
      ++independent;
    }
    counted.merge(*line);
  }
  // One witness proves nothing against a learner either.
  return independent > std::max<size_t>(others, 1);
}

}  // namespace flotilla::node
