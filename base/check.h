// Assertions. FLOTILLA_CHECK aborts the process when an invariant is broken, in every build, before
// the bug can corrupt data or return a wrong result. Use absl::Status for errors that the disk, the
// network, a peer or a caller can cause.
#ifndef FLOTILLA_BASE_CHECK_H_
#define FLOTILLA_BASE_CHECK_H_

#include <sstream>
#include <string>
#include <string_view>

namespace flotilla {

// Receives "FILE:LINE: CHECK failed: ..." on the failing thread, just before the process aborts.
// The default reporter writes to standard error.
using CheckReporter = void (*)(std::string_view message);
void SetCheckReporter(CheckReporter reporter);

namespace check_internal {

// Reports the failure and aborts.
[[noreturn]] void Fail(const char* file, int line, std::string_view what);
[[noreturn]] void Fail(const char* file, int line, const char* condition, std::string_view meaning);

template <typename A, typename B>
[[noreturn]] void FailOp(const char* file, int line, const char* text, const A& a, const B& b) {
  std::ostringstream os;
  os << text << " (" << a << " vs " << b << ")";
  Fail(file, line, os.str());
}

// The operands are passed as function arguments, which keeps their temporaries alive during the
// comparison. A local reference to `Find().value()` would dangle.
template <typename Op, typename A, typename B>
void CheckOp(Op op, const char* file, int line, const char* text, const A& a, const B& b) {
  if (!op(a, b)) [[unlikely]] {
    FailOp(file, line, text, a, b);
  }
}

}  // namespace check_internal

}  // namespace flotilla

#define FLOTILLA_CHECK(cond)                                       \
  do {                                                             \
    if (!(cond)) [[unlikely]]                                      \
      ::flotilla::check_internal::Fail(__FILE__, __LINE__, #cond); \
  } while (false)

// CHECK with a message (std::string or string literal) that explains the failure.
#define FLOTILLA_CHECK_MSG(cond, msg)                                     \
  do {                                                                    \
    if (!(cond)) [[unlikely]]                                             \
      ::flotilla::check_internal::Fail(__FILE__, __LINE__, #cond, (msg)); \
  } while (false)

#define FLOTILLA_CHECK_OP_(op, a, b)                                                       \
  ::flotilla::check_internal::CheckOp([](const auto& x, const auto& y) { return x op y; }, \
                                      __FILE__, __LINE__, #a " " #op " " #b, (a), (b))

#define FLOTILLA_CHECK_EQ(a, b) FLOTILLA_CHECK_OP_(==, a, b)
#define FLOTILLA_CHECK_NE(a, b) FLOTILLA_CHECK_OP_(!=, a, b)
#define FLOTILLA_CHECK_LE(a, b) FLOTILLA_CHECK_OP_(<=, a, b)
#define FLOTILLA_CHECK_LT(a, b) FLOTILLA_CHECK_OP_(<, a, b)
#define FLOTILLA_CHECK_GE(a, b) FLOTILLA_CHECK_OP_(>=, a, b)
#define FLOTILLA_CHECK_GT(a, b) FLOTILLA_CHECK_OP_(>, a, b)

// For checks too slow for production: on in debug and sanitizer builds only.
#ifdef NDEBUG
#define FLOTILLA_DCHECK(cond) \
  do {                        \
  } while (false && (cond))
#else
#define FLOTILLA_DCHECK(cond) FLOTILLA_CHECK(cond)
#endif

#endif  // FLOTILLA_BASE_CHECK_H_
