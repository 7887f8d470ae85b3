#include "client/routing/node_set.h"

#include <algorithm>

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

template <typename MayBeAsked>
NodeLink* NodeSet::Find(std::string_view advice, NodeSearch& search, MayBeAsked may_be_asked) {
  const auto allowed = [&](size_t index) { return may_be_asked(*links_[index]); };
  if (!search.follows_advice()) {
    const size_t index = search.NextInRing(links_.size(), allowed);
    return index < links_.size() ? links_[index].get() : nullptr;
  }
  search.Advised();
  for (size_t i = 0; i < links_.size(); ++i) {
    if (links_[i]->endpoint() != advice) continue;
    if (allowed(i)) return links_[i].get();
    links_[i]->ProbeIfDue();
  }
  for (size_t i = 0; i < links_.size(); ++i) {
    const size_t index = (favourite_ + i) % links_.size();
    if (!allowed(index)) continue;
    favourite_ = index;
    return links_[index].get();
  }
  return nullptr;
}

NodeLink* NodeSet::Choose(std::string_view advice, NodeSearch& search) {
  NodeLink* const link = Find(advice, search, [](const NodeLink& each) { return each.usable(); });
  if (link == nullptr) ProbeDue();
  return link;
}

NodeLink* NodeSet::ChooseForMap(std::string_view advice, NodeSearch& search) {
  NodeLink* const link = Find(advice, search, [](const NodeLink& each) {
    return each.usable() && !each.IsInDoubt() && !each.owes_map();
  });
  return link != nullptr ? link : Choose(advice, search);
}

NodeLink* NodeSet::FindInDoubt() const {
  for (const auto& link : links_) {
    if (link->IsInDoubt()) return link.get();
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

void NodeSet::Disfavour(const NodeLink& link) {
  if (links_[favourite_].get() == &link) favourite_ = (favourite_ + 1) % links_.size();
  // This node did not help, but a node that failed earlier may have recovered.
  ProbeDue();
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

std::string NodeSet::Describe() const {
  std::string names;
  for (const auto& link : links_) {
    if (!names.empty()) names += ", ";
    names += link->endpoint();
  }
  return names;
}

}  // namespace flotilla::client
