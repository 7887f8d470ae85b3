// The comparison in a condition, for the state machine and the fake client alike.
#ifndef FLOTILLA_BASE_RELATION_H_
#define FLOTILLA_BASE_RELATION_H_

#include <cstdint>

namespace flotilla {

// Each has its own enum, whose values are sets of the three possible orders.
template <typename T, typename Enum>
bool Relates(const T& left, Enum relation, const T& right) {
  const Enum order = left < right ? Enum::kLess : left == right ? Enum::kEqual : Enum::kGreater;
  return (static_cast<uint8_t>(relation) & static_cast<uint8_t>(order)) != 0;
}

}  // namespace flotilla

#endif  // FLOTILLA_BASE_RELATION_H_
