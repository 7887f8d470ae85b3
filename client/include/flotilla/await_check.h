// Warns of a use of co_await that g++ 12 compiles wrongly (docs/client.md, "Coroutines").
//
// If the operand of co_await initializes a struct with braces, that compiler builds each member
// elsewhere, copies its bytes into the struct, and destroys both. A string does not survive that.
// The asynchronous calls therefore write their default arguments as Options(), never as {}.
// The captures of a lambda in that operand are corrupted in the same way.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_AWAIT_CHECK_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_AWAIT_CHECK_H_

namespace flotilla {
inline namespace client_v1 {
namespace internal {

// The last member of an asynchronous call's options. It holds nothing.
struct AwaitCheck {
#if defined(__cpp_impl_coroutine) && defined(__GNUC__) && !defined(__clang__) && __GNUC__ < 13
  struct Member {
    Member() noexcept {}
    [[gnu::noipa,
      gnu::warning("this compiler corrupts options in braces, and captures by value, inside "
                   "co_await; put the future in a variable first")]] ~Member() {}
  };
  // A union does not destroy its member, so only wrongly compiled code calls ~Member.
  union Holder {
    Member member;
    ~Holder() {}
  };
  AwaitCheck(const Holder& = Holder{Member()}) noexcept {}
#endif
};

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_AWAIT_CHECK_H_
