// Login sessions that expire when they have not been used for a while.
//
//   session_store login USER [TTL_SECONDS]    prints a new token
//   session_store check TOKEN [TTL_SECONDS]   prints the user, and renews the session
//   session_store logout TOKEN
#include <flotilla/client.h>

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <random>
#include <string>

namespace {

using flotilla::Status;
using flotilla::StatusCode;
using flotilla::StatusOr;

// Returns 128 random bits, too many to guess or to draw twice.
std::string NewToken() {
  std::random_device random;
  std::string token(32, '0');
  for (char& digit : token) digit = "0123456789abcdef"[random() % 16];
  return token;
}

// Takes a KvClient, so that a test can pass flotilla::testing::FakeKvClient. Thread-safe.
class SessionStore {
 public:
  SessionStore(flotilla::KvClient& client, std::chrono::seconds ttl) : client_(client) {
    expiring_.ttl = ttl;
  }

  StatusOr<std::string> LogIn(const std::string& user) {
    std::string token = NewToken();
    auto put = client_.Put("session/" + token, user, expiring_);
    if (!put.ok()) return put.status();
    return token;
  }

  // Returns the session's user and restarts its TTL. NOT_FOUND: it has expired or was ended.
  StatusOr<std::string> Check(const std::string& token) {
    auto session = client_.Get("session/" + token);
    if (!session.ok()) return session.status();
    // A Put would bring back a session that was ended after the Get. Expire never creates a key.
    auto renewal = client_.Expire(session->key, expiring_.ttl);
    if (!renewal.ok()) return renewal.status();
    if (!renewal->found) return Status(StatusCode::kNotFound, "the session has ended");
    return session->value;
  }

  Status LogOut(const std::string& token) { return client_.Delete("session/" + token).status(); }

 private:
  flotilla::KvClient& client_;
  flotilla::WriteOptions expiring_;
};

int Fail(const Status& status) {
  std::cerr << "error: " << (IsNotFound(status) ? "no such session" : status.ToString()) << "\n";
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const std::string command = argc == 3 || argc == 4 ? argv[1] : "";
  const std::chrono::seconds ttl(argc == 4 ? std::atoi(argv[3]) : 1800);
  if ((command != "login" && command != "check" && command != "logout") || ttl.count() <= 0) {
    std::cerr << "usage: session_store login USER | check TOKEN | logout TOKEN [TTL_SECONDS]\n";
    return 2;
  }
  const char* endpoints = std::getenv("FLOTILLA_ENDPOINTS");
  auto client = flotilla::Client::Connect(endpoints ? endpoints : "localhost:6170");
  if (!client.ok()) return Fail(client.status());

  SessionStore sessions(**client, ttl);
  if (command == "logout") {
    const Status status = sessions.LogOut(argv[2]);
    return status.ok() ? 0 : Fail(status);
  }
  const auto answer = command == "login" ? sessions.LogIn(argv[2]) : sessions.Check(argv[2]);
  if (!answer.ok()) return Fail(answer.status());
  std::cout << *answer << "\n";
}
