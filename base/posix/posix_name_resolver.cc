#include "base/posix/posix_name_resolver.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/net/name_book.h"
#include "base/posix/posix_clock.h"

namespace flotilla {

namespace {

// Look-ups that hang at the same time; more fail at once and are tried again.
constexpr int kThreadsMax = 64;

bool IsNumeric(const std::string& host) {
  in_addr ignored{};
  // No name has a colon.
  return host.find(':') != std::string::npos || ::inet_pton(AF_INET, host.c_str(), &ignored) == 1;
}

absl::StatusOr<NameBook::Addresses> Ask(const std::string& name, NameLookup::Family family) {
  addrinfo hints{};
  hints.ai_family = family == NameLookup::Family::kIPv4 ? AF_INET : AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(name.c_str(), nullptr, &hints, &found);
  if (error != 0) {
    return absl::UnavailableError(error == EAI_SYSTEM ? std::strerror(errno)
                                                      : ::gai_strerror(error));
  }
  NameBook::Addresses addresses;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    char text[NI_MAXHOST];
    if (::getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof(text), nullptr, 0,
                      NI_NUMERICHOST) != 0) {
      continue;
    }
    if (std::find(addresses.begin(), addresses.end(), text) == addresses.end()) {
      addresses.emplace_back(text);
    }
  }
  ::freeaddrinfo(found);
  return addresses;
}

class SystemResolver final : public NameResolver, private NameLookup {
 public:
  HostAddresses Find(const std::string& host) override {
    if (IsNumeric(host)) return {.addresses = {host}, .complaint = ""};
    MutexLock lock(mu_);
    return book_.Find(host);
  }
  void ReportUnreachable(const std::string& host, const std::string& address) override {
    MutexLock lock(mu_);
    book_.ReportUnreachable(host, address);
  }
  std::vector<UnresolvedName> Unresolved() override {
    MutexLock lock(mu_);
    return book_.Unresolved();
  }

 private:
  struct Question {
    SystemResolver& resolver;
    const std::string name;
    const Family family;
  };

  // Within a method of the book, under its lock.
  bool Begin(const std::string& name, Family family) override ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (threads_ >= kThreadsMax) return false;
    auto question = std::make_unique<Question>(Question{*this, name, family});
    pthread_attr_t detached;
    ::pthread_attr_init(&detached);
    ::pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
    pthread_t thread;
    // Not std::thread, which ends the process when there can be no more of them.
    const bool begun = ::pthread_create(&thread, &detached, Run, question.get()) == 0;
    ::pthread_attr_destroy(&detached);
    if (!begun) return false;
    // The thread's now.
    (void)question.release();
    ++threads_;
    return true;
  }

  static void* Run(void* argument) {
    const std::unique_ptr<Question> question(static_cast<Question*>(argument));
    auto answer = Ask(question->name, question->family);
    SystemResolver& resolver = question->resolver;
    MutexLock lock(resolver.mu_);
    --resolver.threads_;
    resolver.book_.OnAnswer(question->name, question->family, std::move(answer));
    return nullptr;
  }

  const PosixClock clock_;
  Mutex mu_;
  NameBook book_ ABSL_GUARDED_BY(mu_){clock_, *this};
  int threads_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace

NameResolver& SystemNames() {
  // The child of a fork lacks the threads that would finish the look-ups, or release the lock. So
  // it starts afresh, without running the destructor.
  static SystemResolver* const kNames = [] {
    static auto* const kResolver = new SystemResolver;
    ::pthread_atfork(nullptr, nullptr, [] { std::construct_at(kResolver); });
    return kResolver;
  }();
  return *kNames;
}

}  // namespace flotilla
