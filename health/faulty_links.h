// The links between nodes that do not work, as either end reports them.
#ifndef FLOTILLA_HEALTH_FAULTY_LINKS_H_
#define FLOTILLA_HEALTH_FAULTY_LINKS_H_

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "flotilla/cluster_status.h"

namespace flotilla::health {

class FaultyLinks {
 public:
  // Some links that have one end in common.
  struct Group {
    uint64_t node_id = 0;
    std::vector<uint64_t> peers;
  };

  explicit FaultyLinks(const std::vector<NodeStatus>& nodes);

  // The links that drop large messages, and the other ones that need a relay. A node with several
  // of them is the likely cause, so it comes first.
  std::vector<Group> Stalled() const { return GroupsOf(stalled_); }
  std::vector<Group> Broken() const { return GroupsOf(broken_); }
  // Whether large messages pass between the two neither directly nor through a relay.
  bool Separates(uint64_t one, uint64_t other) const;
  // How many of these nodes are left once those are set aside that lack a sound link to the rest.
  uint64_t CountLinked(const std::set<uint64_t>& nodes) const;

 private:
  // Has each link under both of its ends.
  using Links = std::map<uint64_t, std::set<uint64_t>>;

  static std::vector<Group> GroupsOf(Links links);

  Links stalled_;
  Links relayed_;
  Links broken_;
};

}  // namespace flotilla::health

#endif  // FLOTILLA_HEALTH_FAULTY_LINKS_H_
