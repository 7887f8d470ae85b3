#include "client/routing/node_set.h"

#include <algorithm>
#include <utility>

namespace flotilla::client {

NodeSet::NodeSet(const LinkLimits& limits, const Clock& clock, Random random, KvChannel& channel,
                 NodeLink::Owner& owner)
    : limits_(limits), clock_(clock), random_(random), channel_(channel), owner_(owner) {}

void NodeSet::Add(const std::string& endpoint) {
  for (const auto& link : links_) {
    if (link->endpoint() == endpoint) return;
  }
  links_.push_back(
      std::make_unique<NodeLink>(endpoint, limits_, clock_, random_.Split(), channel_, owner_));
}

template <typename IsEligible>
NodeLink* NodeSet::Find(std::string_view hint, NodeSearch& search, IsEligible is_eligible) {
  const auto allowed = [&](size_t index) { return is_eligible(*links_[index]); };
  if (!search.follows_hint()) {
    const size_t index = search.NextInRing(links_.size(), allowed);
    return index < links_.size() ? links_[index].get() : nullptr;
  }
  search.UseHint();
  for (size_t i = 0; i < links_.size(); ++i) {
    if (links_[i]->endpoint() != hint) continue;
    if (allowed(i)) return links_[i].get();
    links_[i]->ProbeIfDue();
  }
  for (size_t i = 0; i < links_.size(); ++i) {
    const size_t index = (preferred_ + i) % links_.size();
    if (!allowed(index)) continue;
    preferred_ = index;
    return links_[index].get();
  }
  return nullptr;
}

NodeLink* NodeSet::Choose(std::string_view hint, NodeSearch& search) {
  NodeLink* const link = Find(hint, search, [](const NodeLink& each) { return each.usable(); });
  if (link == nullptr) ProbeDue();
  return link;
}

NodeLink* NodeSet::ChooseForMap(std::string_view hint, NodeSearch& search) {
  NodeLink* const link = Find(hint, search, [](const NodeLink& each) {
    return each.usable() && !each.IsStalled() && !each.owes_map();
  });
  return link != nullptr ? link : Choose(hint, search);
}

NodeLink* NodeSet::IfUsable(std::string_view endpoint) {
  for (const auto& link : links_) {
    if (link->endpoint() != endpoint) continue;
    if (link->usable()) return link.get();
    link->ProbeIfDue();
  }
  return nullptr;
}

NodeLink* NodeSet::FindStalled() const {
  for (const auto& link : links_) {
    if (link->IsStalled()) return link.get();
  }
  return nullptr;
}

bool NodeSet::IsUsable(std::string_view endpoint) const {
  return std::any_of(links_.begin(), links_.end(), [&](const auto& link) {
    return link->endpoint() == endpoint && link->usable();
  });
}

bool NodeSet::AnyAnswers() const {
  return std::any_of(links_.begin(), links_.end(),
                     [](const auto& link) { return link->usable() && link->is_open(); });
}

std::vector<Status> NodeSet::Mismatches() const {
  std::vector<Status> mismatches;
  for (const auto& link : links_) {
    if (link->usable()) return {};
    if (Status why = link->Mismatch(); !why.ok()) mismatches.push_back(std::move(why));
  }
  return mismatches;
}

void NodeSet::Deprioritize(const NodeLink& link) {
  if (links_[preferred_].get() == &link) preferred_ = (preferred_ + 1) % links_.size();
  // This node did not help, but a node that failed earlier may have recovered.
  ProbeDue();
}

MonoTime NodeSet::LateBefore(MonoTime now) const {
  MonoTime latest = now;
  for (const auto& link : links_) latest = std::max(latest, link->LateBefore(now));
  return latest;
}

std::optional<MonoTime> NodeSet::next_probe_at() const {
  std::optional<MonoTime> next;
  for (const auto& link : links_) {
    if (!link->breaker().AwaitsProbe()) continue;
    const MonoTime at = link->breaker().retry_at();
    next = next.has_value() ? std::min(*next, at) : at;
  }
  return next;
}

void NodeSet::ProbeDue() {
  for (const auto& link : links_) link->ProbeIfDue();
}

void NodeSet::FlushAll(const RouteTable& routes) {
  for (const auto& link : links_) link->Flush(routes);
}

std::vector<std::string> NodeSet::Endpoints() const {
  std::vector<std::string> endpoints;
  endpoints.reserve(links_.size());
  for (const auto& link : links_) endpoints.push_back(link->endpoint());
  return endpoints;
}

std::string NodeSet::Describe() const {
  std::string names;
  for (const auto& link : links_) {
    if (!names.empty()) names += ", ";
    names += link->endpoint();
  }
  return names;
}

}  // namespace flotilla::client
