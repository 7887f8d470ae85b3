// Guesses the state of keys, so that a batch can commit without reading them first. A key is taken
// to be as this node's scripts last left it, or else absent. That is usually right for locks and
// counters. The commit checks the versions, so a wrong guess costs only time.
#ifndef FLOTILLA_SERVER_CORE_SCRIPTS_KEY_GUESSER_H_
#define FLOTILLA_SERVER_CORE_SCRIPTS_KEY_GUESSER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "base/clock.h"
#include "base/limit.h"
#include "kv/redis/store.h"

namespace flotilla::server::scripts {

// Lives on the node's executor.
class KeyGuesser {
 public:
  FLOTILLA_LIMIT(size_t, kRememberedBytes, 256, 8);  // of a key, and of a value

  // Whether the next batch should guess. After bad guesses, only a few batches do.
  bool ShouldGuess(MonoTime now);
  void OnGoodGuess();
  void OnBadGuess();

  // Returns an encoded copy, in which the remaining TTL is wrong, or nullopt if the key must be
  // read.
  std::optional<std::string> Guess(const std::string& key, int64_t unix_ms) const;
  // Takes a small string, or nullopt for an absent key. Version 0: the key must be read next time.
  void Remember(const std::string& key, const std::optional<kv::redis::Item>& item);

 private:
  absl::flat_hash_map<std::string, kv::redis::Item> items_;
  MonoTime cleared_;
  int credit_ = 1;
};

}  // namespace flotilla::server::scripts

#endif  // FLOTILLA_SERVER_CORE_SCRIPTS_KEY_GUESSER_H_
