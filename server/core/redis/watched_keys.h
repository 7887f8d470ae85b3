// The keys that a connection has named in WATCH, each with the version that it first saw.
#ifndef FLOTILLA_SERVER_CORE_REDIS_WATCHED_KEYS_H_
#define FLOTILLA_SERVER_CORE_REDIS_WATCHED_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "kv/commands/redis_call.h"

namespace flotilla::server::redis {

class WatchedKeys {
 public:
  void Add(const std::string& key, uint64_t version) {
    if (versions_.try_emplace(key, version).second) key_bytes_ += key.size();
  }
  void clear() { *this = {}; }

  bool empty() const { return versions_.empty(); }
  size_t size() const { return versions_.size(); }
  size_t key_bytes() const { return key_bytes_; }
  size_t memory() const { return key_bytes_ + size() * kBytesPerMapNode; }

  std::vector<kv::redis::WatchedKey> List() const {
    std::vector<kv::redis::WatchedKey> keys;
    keys.reserve(size());
    for (const auto& [key, version] : versions_) keys.push_back({key, version});
    return keys;
  }

 private:
  static constexpr size_t kBytesPerMapNode = 80;

  std::map<std::string, uint64_t> versions_;
  size_t key_bytes_ = 0;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_WATCHED_KEYS_H_
