// The scripts that a node knows by their SHA-1. Clients load a script again after NOSCRIPT, so the
// cache is neither replicated nor stored. When it is full, the user who has loaded the most loses
// the least recently used ones.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_SCRIPT_CACHE_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_SCRIPT_CACHE_H_

#include <algorithm>
#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/fair_share.h"
#include "base/limit.h"
#include "server/core/lua/interpreter.h"

namespace flotilla::server::scripts {

// Lives on the node's executor.
class ScriptCache {
 public:
  using Shared = std::shared_ptr<const lua::Script>;
  FLOTILLA_LIMIT(size_t, kMaxBytes, 16 << 20, 16 << 10);

  // Returns null for an unknown script.
  Shared Find(std::string_view sha) {
    const auto found = places_.find(sha);
    if (found == places_.end()) return nullptr;
    by_use_.splice(by_use_.begin(), by_use_, found->second);
    return by_use_.front().script;
  }

  void Add(Shared script, const std::string& user) {
    if (Find(script->sha) != nullptr) return;
    usage_.Add(user, {.bytes = BytesOf(*script)});
    by_use_.push_front({std::move(script), user});
    places_[by_use_.front().script->sha] = by_use_.begin();
    while (bytes() > kMaxBytes) {
      const std::string& largest = usage_.Largest(&Usage::bytes);
      Remove(
          std::ranges::find(by_use_.rbegin(), by_use_.rend(), largest, &Entry::user)->script->sha);
    }
  }

  void Remove(std::string_view sha) {
    const auto found = places_.extract(sha);
    if (found.empty()) return;
    usage_.Remove(found.mapped()->user, {.bytes = BytesOf(*found.mapped()->script)});
    by_use_.erase(found.mapped());
  }

  size_t size() const { return places_.size(); }
  size_t bytes() const { return usage_.total().bytes; }

 private:
  struct Entry {
    Shared script;
    std::string user;  // who has loaded it first
  };

  static size_t BytesOf(const lua::Script& script) {
    constexpr size_t kBytesPerEntry = 256;
    return kBytesPerEntry + script.source.size();
  }

  std::list<Entry> by_use_;  // the most recent first
  absl::flat_hash_map<std::string_view, std::list<Entry>::iterator> places_;
  UsageByUser usage_;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_SCRIPT_CACHE_H_
