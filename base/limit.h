// Sizes, counts and time limits that the simulator can shrink, so that small workloads reach them.
//
//   FLOTILLA_LIMIT(size_t, kPageBytes, 1 << 20, 1);
//   FLOTILLA_LIMIT(Duration, kPatience, 5s, 500ms);
//
// This defines a constant in a namespace, class or function, and states its value and its floor.
// With any value between the two, whatever the other limits are, the code must stay correct, and
// make progress in the simulator. All nodes of a simulation see the same value, so it may be part
// of the log's meaning.
//
// A use costs one load, and is not a constant expression. The value is there before any
// initialiser runs. Only the simulator can change it, and does so between runs.
#ifndef FLOTILLA_BASE_LIMIT_H_
#define FLOTILLA_BASE_LIMIT_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>
#include <utility>

#define FLOTILLA_LIMIT(type, name, value, floor)                                  \
  static constexpr const type& name =                                             \
      ::flotilla::LimitValue<type, #name, ::flotilla::LimitAsNumber<type>(value), \
                             ::flotilla::LimitAsNumber<type>(floor)>::Get()

namespace flotilla {

using namespace std::chrono_literals;

namespace simulation {
class ShrunkLimits;
}

// An entry in the list of the program's limits, which is complete when main begins.
class LimitEntry {
 public:
  LimitEntry(std::string_view name, int64_t usual, int64_t floor, void (*set)(int64_t))
      : name_(name), usual_(usual), floor_(floor), set_(set), next_(std::exchange(first, this)) {}

 private:
  friend class simulation::ShrunkLimits;
  static constinit inline const LimitEntry* first = nullptr;

  const std::string_view name_;
  const int64_t usual_;
  const int64_t floor_;
  void (*const set_)(int64_t);
  const LimitEntry* const next_;
};

template <size_t Size>
struct LimitName {
  constexpr LimitName(const char (&name)[Size]) {  // NOLINT(google-explicit-constructor)
    for (size_t i = 0; i < Size; ++i) text[i] = name[i];
  }
  char text[Size]{};
};

template <typename T>
constexpr int64_t LimitAsNumber(T value) {
  if constexpr (std::is_integral_v<T>) {
    return static_cast<int64_t>(value);
  } else {
    return value.count();
  }
}

template <typename T, LimitName Name, int64_t Usual, int64_t Floor>
class LimitValue {
 public:
  static constexpr const T& Get() {
    static_assert(0 < Floor && Floor < Usual);
    static_cast<void>(&kEntry);  // A template's member exists only if something uses it.
    return value;
  }

 private:
  static void Set(int64_t number) { value = static_cast<T>(number); }

  static constinit inline T value{Usual};
  static inline const LimitEntry kEntry{Name.text, Usual, Floor, Set};
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_LIMIT_H_
