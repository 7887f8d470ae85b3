// Lets a callback find out whether the object that scheduled it still exists.
//
//   executor_.Post(lifetime_.Guard([this] { Turn(); }));
#ifndef FLOTILLA_BASE_LIFETIME_H_
#define FLOTILLA_BASE_LIFETIME_H_

#include <memory>
#include <utility>

namespace flotilla {

// A member of the object. It does not keep the object alive, so a callback that uses the object
// must run on the thread that destroys it. Tokens may be copied and destroyed on any thread.
class Lifetime {
 public:
  using Token = std::weak_ptr<void>;

  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  // The token expires when the object is destroyed.
  Token token() const { return alive_; }

  // Returns a callback that calls `callback` unless the object has been destroyed.
  template <typename Callback>
  auto Guard(Callback callback) const {
    return [alive = token(), call = std::move(callback)](auto&&... arguments) mutable {
      if (!alive.expired()) call(std::forward<decltype(arguments)>(arguments)...);
    };
  }

 private:
  const std::shared_ptr<void> alive_ = std::make_shared<bool>();
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_LIFETIME_H_
