// The order that calls must have in any serial execution that respects real time. A cycle shows
// that there is no such execution. The classes of cycles are Adya's, as Jepsen's Elle names them.
#ifndef FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_DEPENDENCY_GRAPH_H_
#define FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_DEPENDENCY_GRAPH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"

namespace flotilla::simulation {

class DependencyGraph {
 public:
  // Each kind is one bit.
  enum Kind : uint8_t {
    kWriteWrite = 1,  // the later call has appended the next element
    kWriteRead = 2,   // it has read a list that ends in the earlier call's element
    kReadWrite = 4,   // it has appended the first element that the earlier call did not read
    kRealTime = 8,    // it was invoked after the earlier call had completed
  };
  struct Span {
    Duration invoked{};
    std::optional<Duration> completed{};
  };
  struct Edge {
    size_t to = 0;
    Kind kind = kWriteWrite;
  };
  struct Cycle {
    std::string name;         // "G0", "G1c", "G-single" or "G2", perhaps with "-realtime"
    std::vector<Edge> edges;  // the first one starts where the last one ends
  };

  // The calls have the numbers of their spans, which give the edges of real time.
  explicit DependencyGraph(const std::vector<Span>& spans);

  // An edge from a call to itself is left out.
  void Add(size_t from, size_t to, Kind kind);
  // Returns a cycle of the gravest class that the graph has. Without one, this takes linear time.
  std::optional<Cycle> FindCycle() const;

 private:
  // Returns the nodes that are on a cycle or behind one.
  std::vector<size_t> UnsortableNodes() const;
  // Returns a shortest path by edges of these kinds, or none. The two nodes differ.
  std::vector<Edge> FindPath(size_t from, size_t to, unsigned kinds) const;

  // Further nodes follow those of the calls: one for each moment at which a call has completed.
  const size_t calls_;
  std::vector<std::vector<Edge>> edges_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_TRANSACTIONS_DEPENDENCY_GRAPH_H_
