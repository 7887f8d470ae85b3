// Strong types for identifiers and log positions, so that the compiler rejects swapped arguments.
// All are 64-bit values, cheap to copy, totally ordered and hashable with absl. 0 means "none".
#ifndef FLOTILLA_BASE_IDS_H_
#define FLOTILLA_BASE_IDS_H_

#include <compare>
#include <cstdint>
#include <ostream>
#include <string>

namespace flotilla {

// An identifier. It supports comparison but no arithmetic.
template <typename Tag>
class StrongId {
 public:
  constexpr StrongId() = default;
  constexpr explicit StrongId(uint64_t value) : value_(value) {}

  constexpr uint64_t value() const { return value_; }
  constexpr bool is_none() const { return value_ == 0; }

  friend constexpr auto operator<=>(StrongId, StrongId) = default;

  template <typename H>
  friend H AbslHashValue(H h, StrongId id) {
    return H::combine(std::move(h), id.value_);
  }
  friend std::ostream& operator<<(std::ostream& os, StrongId id) { return os << id.value_; }

 private:
  uint64_t value_ = 0;
};

// A position in a sequence. It supports comparison, increments and distances.
template <typename Tag>
class StrongPosition {
 public:
  constexpr StrongPosition() = default;
  constexpr explicit StrongPosition(uint64_t value) : value_(value) {}

  constexpr uint64_t value() const { return value_; }
  constexpr bool is_none() const { return value_ == 0; }
  constexpr StrongPosition next() const { return StrongPosition(value_ + 1); }
  // The previous position. Saturates at 0.
  constexpr StrongPosition prev() const { return StrongPosition(value_ == 0 ? 0 : value_ - 1); }

  constexpr StrongPosition& operator++() {
    ++value_;
    return *this;
  }
  constexpr StrongPosition& operator+=(uint64_t n) {
    value_ += n;
    return *this;
  }

  friend constexpr auto operator<=>(StrongPosition, StrongPosition) = default;
  friend constexpr StrongPosition operator+(StrongPosition p, uint64_t n) {
    return StrongPosition(p.value_ + n);
  }
  // Precondition: a >= b.
  friend constexpr uint64_t operator-(StrongPosition a, StrongPosition b) {
    return a.value_ - b.value_;
  }

  template <typename H>
  friend H AbslHashValue(H h, StrongPosition p) {
    return H::combine(std::move(h), p.value_);
  }
  friend std::ostream& operator<<(std::ostream& os, StrongPosition p) { return os << p.value_; }

 private:
  uint64_t value_ = 0;
};

template <typename T>
inline constexpr bool kIsStrongNumber = false;
template <typename Tag>
inline constexpr bool kIsStrongNumber<StrongId<Tag>> = true;
template <typename Tag>
inline constexpr bool kIsStrongNumber<StrongPosition<Tag>> = true;

// A process with a data directory. Chosen by the operator, from 1.
using NodeId = StrongId<struct NodeIdTag>;
// A member of one Raft group. The configuration entry that adds the member assigns the id, and the
// group never reuses it: a node that leaves and rejoins hosts a new replica.
using ReplicaId = StrongId<struct ReplicaIdTag>;
// A shard and the Raft group that replicates it. From 1.
using ShardId = StrongId<struct ShardIdTag>;
// Chosen at random when a cluster is formed. A node refuses peers from another cluster.
using ClusterId = StrongId<struct ClusterIdTag>;
// Chosen at random when a data directory is formatted, to distinguish a wiped disk from a restart.
using Incarnation = StrongId<struct IncarnationTag>;

// Raft's logical clock (Raft thesis 3.3).
using Term = StrongPosition<struct TermTag>;
// Position of an entry in a group's log, from 1.
using LogIndex = StrongPosition<struct LogIndexTag>;
// Position of a batch in one write-ahead log stream, from 1.
using Lsn = StrongPosition<struct LsnTag>;
// Identifies one installed state of a replica on its node; grows with every installed snapshot.
using Generation = StrongPosition<struct GenerationTag>;

template <typename Tag>
std::string ToString(StrongId<Tag> id) {
  return std::to_string(id.value());
}
template <typename Tag>
std::string ToString(StrongPosition<Tag> position) {
  return std::to_string(position.value());
}

}  // namespace flotilla

#endif  // FLOTILLA_BASE_IDS_H_
