#include "server/access/password_checker.h"

#include <utility>

#include "base/coding.h"
#include "server/access/secrets.h"

namespace flotilla::server {

namespace {

constexpr int kHashesOfAHostMax = 16;
constexpr size_t kHashesMax = 256;

}  // namespace

PasswordChecker::PasswordChecker(Executor& executor, BackgroundPool& hashing)
    : executor_(executor), hashing_(hashing), pepper_(RandomBytes(32)) {}

void PasswordChecker::Check(Attempt attempt, Done done) {
  const auto of_host = hashes_of_host_.find(attempt.host);
  if (waiting_.size() >= kHashesMax ||
      (of_host != hashes_of_host_.end() && of_host->second >= kHashesOfAHostMax)) {
    return done(Verdict::kBusy);
  }
  std::string all = pepper_;
  for (const std::string* part : {&attempt.user, &attempt.hash, &attempt.password})
    PutString(all, *part);
  const std::string digest = Sha256(all);
  const auto right = right_digests_.find(attempt.user);
  if (right != right_digests_.end() && AreSameSecret(right->second, digest))
    return done(Verdict::kRight);
  std::vector<Done>& waiting = waiting_[digest];
  waiting.push_back(std::move(done));
  if (waiting.size() > 1) return;
  ++hashes_of_host_[attempt.host];
  hashing_.Run([this, &executor = executor_, attempt = std::move(attempt), digest] {
    const bool is_right = MatchesHash(attempt.password, attempt.hash);
    executor.Post([this, attempt, digest, is_right] { OnHashed(attempt, digest, is_right); });
  });
}

void PasswordChecker::OnHashed(const Attempt& attempt, const std::string& digest, bool is_right) {
  if (--hashes_of_host_[attempt.host] == 0) hashes_of_host_.erase(attempt.host);
  if (is_right) right_digests_[attempt.user] = digest;
  auto waiting = waiting_.extract(digest);
  for (Done& done : waiting.mapped()) done(is_right ? Verdict::kRight : Verdict::kWrong);
}

void PasswordChecker::Hash(std::string password, absl::AnyInvocable<void(std::string)> done) {
  hashing_.Run(
      [&executor = executor_, password = std::move(password), done = std::move(done)]() mutable {
        executor.Post(
            [hash = HashPassword(password), done = std::move(done)]() mutable { done(hash); });
      });
}

}  // namespace flotilla::server
