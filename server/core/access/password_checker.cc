#include "server/core/access/password_checker.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/limit.h"
#include "base/sha256.h"
#include "server/core/access/secrets.h"

namespace flotilla::server {

namespace {

FLOTILLA_LIMIT(size_t, kLongQueue, 16, 2);
// About half a minute of hashing, after which few callers still wait.
FLOTILLA_LIMIT(size_t, kLoginsOfAHostMax, 1024, 8);
FLOTILLA_LIMIT(size_t, kCallersOfAHostMax, 4096, 16);
// Long queues may fill half of this, so that they do not keep other hosts out.
FLOTILLA_LIMIT(size_t, kCallersMax, 16384, 64);

}  // namespace

PasswordChecker::PasswordChecker(Executor& executor, BackgroundPool& hashing, SecretOptions secrets)
    : executor_(executor),
      hashing_(hashing),
      secrets_(std::move(secrets)),
      pepper_(secrets_.random(32)) {}

void PasswordChecker::Check(Attempt attempt, Done done) {
  const auto own = queues_.find(attempt.host);
  const bool is_long = own != queues_.end() && own->second.logins.size() >= kLongQueue;
  const bool is_full =
      is_long && (own->second.logins.size() >= kLoginsOfAHostMax ||
                  own->second.callers >= kCallersOfAHostMax || callers_ >= kCallersMax / 2);
  if (is_full || callers_ >= kCallersMax) return done(Verdict::kBusy);
  std::string all = pepper_;
  for (const std::string* part : {&attempt.user, &attempt.hash, &attempt.password})
    PutString(all, *part);
  const std::string digest = Sha256(all);
  if (!is_long && IsRemembered(attempt.user, digest)) return done(Verdict::kRight);

  if (own == queues_.end()) turns_.push_back(attempt.host);
  Queue& queue = queues_[attempt.host];
  auto login = std::ranges::find(queue.logins, digest, &Login::digest);
  if (login == queue.logins.end())
    login = queue.logins.insert(login, Login{std::move(attempt), digest, {}});
  login->callers.push_back(std::move(done));
  ++queue.callers;
  ++callers_;
  CheckNext();
}

bool PasswordChecker::IsRemembered(const std::string& user, const std::string& digest) const {
  const auto right = right_digests_.find(user);
  return right != right_digests_.end() && AreSameSecret(right->second, digest);
}

// The pool gets one hash at a time, so that its other work does not wait behind the queues.
void PasswordChecker::CheckNext() {
  while (!is_checking_ && !turns_.empty()) {
    is_checking_ = true;
    const Login& login = queues_.at(turns_.front()).logins.front();
    if (IsRemembered(login.attempt.user, login.digest)) {
      FinishTurn(/*is_right=*/true);
      continue;
    }
    hashing_.Run([this, &executor = executor_, secrets = secrets_, attempt = login.attempt] {
      executor.Post([this, is_right = MatchesHash(attempt.password, attempt.hash, secrets)] {
        FinishTurn(is_right);
        CheckNext();
      });
    });
  }
}

void PasswordChecker::FinishTurn(bool is_right) {
  Queue& queue = queues_.at(turns_.front());
  turns_.pop_front();
  Login login = std::move(queue.logins.front());
  queue.logins.pop_front();
  queue.callers -= login.callers.size();
  callers_ -= login.callers.size();
  if (queue.logins.empty()) {
    queues_.erase(login.attempt.host);
  } else {
    turns_.push_back(login.attempt.host);
  }
  if (is_right) right_digests_[login.attempt.user] = login.digest;
  // A caller may call Check again, which must not begin a turn within this one.
  for (Done& done : login.callers) done(is_right ? Verdict::kRight : Verdict::kWrong);
  is_checking_ = false;
}

void PasswordChecker::Hash(std::string password, absl::AnyInvocable<void(std::string)> done) {
  hashing_.Run([&executor = executor_, secrets = secrets_, password = std::move(password),
                done = std::move(done)]() mutable {
    executor.Post(
        [hash = HashPassword(password, secrets), done = std::move(done)]() mutable { done(hash); });
  });
}

}  // namespace flotilla::server
