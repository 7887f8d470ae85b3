#include "server/core/scripts/key_guesser.h"

#include <algorithm>

#include "base/limit.h"
#include "kv/redis/key_copies.h"

namespace flotilla::server::scripts {

namespace {

FLOTILLA_LIMIT(size_t, kRememberedKeys, 4096, 1);
// After a restore, a version may stand for another value. A restore must wait until the session of
// the last commit has expired, which takes much longer than this.
FLOTILLA_LIMIT(Duration, kRememberedFor, 30s, 100ms);
// Guessing goes on while four of five guesses are good. If none is, one batch in 33 guesses.
constexpr int kCreditForGoodGuess = 8;
constexpr int kCostOfBadGuess = 32;
FLOTILLA_LIMIT(int, kMostCredit, 256, 8);

}  // namespace

bool KeyGuesser::ShouldGuess(MonoTime now) {
  if (now - cleared_ > kRememberedFor) {
    items_.clear();
    cleared_ = now;
  }
  if (credit_ > 0) return true;
  ++credit_;
  return false;
}

void KeyGuesser::OnGoodGuess() { credit_ = std::min(credit_ + kCreditForGoodGuess, kMostCredit); }
void KeyGuesser::OnBadGuess() { credit_ -= kCostOfBadGuess; }

std::optional<std::string> KeyGuesser::Guess(const std::string& key, int64_t unix_ms) const {
  if (key.size() > kRememberedBytes) return std::nullopt;
  const auto found = items_.find(key);
  if (found == items_.end()) return kv::redis::EncodeCopy({});
  const kv::redis::Item& item = found->second;
  if (item.version == 0) return std::nullopt;
  const bool has_expired = item.lifetime.has_value() && item.lifetime->end_unix_ms < unix_ms;
  return kv::redis::EncodeCopy(has_expired ? kv::redis::Item() : item);
}

void KeyGuesser::Remember(const std::string& key, const std::optional<kv::redis::Item>& item) {
  if (!item.has_value() || key.size() > kRememberedBytes) {
    items_.erase(key);
    return;
  }
  if (items_.size() >= kRememberedKeys) items_.clear();
  items_[key] = *item;
}

}  // namespace flotilla::server::scripts
