// A short form of a point in time.

#ifndef FLOTILLA_TESTS_NODE_SHORTHAND_H_
#define FLOTILLA_TESTS_NODE_SHORTHAND_H_

#include <chrono>

#include "base/clock.h"

namespace flotilla::node {

constexpr MonoTime At(int ms) { return MonoTime(std::chrono::milliseconds(ms)); }

}  // namespace flotilla::node

#endif  // FLOTILLA_TESTS_NODE_SHORTHAND_H_
