// The scripts that a node knows by their SHA-1. Clients load a script again after NOSCRIPT, so the
// cache is neither replicated nor stored, and it drops the least recently used ones when it is
// full.
#ifndef FLOTILLA_SERVER_SCRIPTS_SCRIPT_CACHE_H_
#define FLOTILLA_SERVER_SCRIPTS_SCRIPT_CACHE_H_

#include <cstddef>
#include <list>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "server/lua/interpreter.h"

namespace flotilla::server::scripts {

// Lives on the node's executor.
class ScriptCache {
 public:
  using Shared = std::shared_ptr<const lua::Script>;
  static constexpr size_t kMaxBytes = 16 << 20;

  // Returns null for an unknown script.
  Shared Find(std::string_view sha) {
    const auto found = places_.find(sha);
    if (found == places_.end()) return nullptr;
    by_use_.splice(by_use_.begin(), by_use_, found->second);
    return by_use_.front();
  }

  void Add(Shared script) {
    if (Find(script->sha) != nullptr) return;
    bytes_ += BytesOf(*script);
    by_use_.push_front(std::move(script));
    places_[by_use_.front()->sha] = by_use_.begin();
    while (bytes_ > kMaxBytes) Remove(by_use_.back()->sha);
  }

  void Remove(std::string_view sha) {
    const auto found = places_.extract(sha);
    if (found.empty()) return;
    bytes_ -= BytesOf(**found.mapped());
    by_use_.erase(found.mapped());
  }

  size_t size() const { return places_.size(); }
  size_t bytes() const { return bytes_; }

 private:
  static size_t BytesOf(const lua::Script& script) {
    constexpr size_t kBytesPerEntry = 256;
    return kBytesPerEntry + script.source.size();
  }

  std::list<Shared> by_use_;  // the most recent first
  absl::flat_hash_map<std::string_view, std::list<Shared>::iterator> places_;
  size_t bytes_ = 0;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_SCRIPTS_SCRIPT_CACHE_H_
