// A NameResolver that knows what the test says.
#ifndef FLOTILLA_TESTS_SUPPORT_FIXED_NAMES_H_
#define FLOTILLA_TESTS_SUPPORT_FIXED_NAMES_H_

#include <map>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/net/name_resolver.h"

namespace flotilla {

class FixedNames : public NameResolver {
 public:
  HostAddresses Find(const std::string& host) override {
    MutexLock lock(mu_);
    return hosts_[host];
  }
  void ReportUnreachable(const std::string& host, const std::string& address) override {
    MutexLock lock(mu_);
    unreachable_.push_back(host + " at " + address);
  }
  std::vector<UnresolvedName> Unresolved() override {
    MutexLock lock(mu_);
    std::vector<UnresolvedName> unresolved;
    for (const auto& [name, known] : hosts_) {
      if (!known.complaint.empty()) unresolved.push_back({name, known.complaint});
    }
    return unresolved;
  }

  void Set(const std::string& host, std::vector<std::string> addresses) {
    MutexLock lock(mu_);
    hosts_[host] = {.addresses = std::move(addresses), .complaint = ""};
  }
  void SetComplaint(const std::string& host, const std::string& complaint) {
    MutexLock lock(mu_);
    hosts_[host].complaint = complaint;
  }
  std::vector<std::string> unreachable() {
    MutexLock lock(mu_);
    return unreachable_;
  }

 private:
  Mutex mu_;
  std::map<std::string, HostAddresses> hosts_ ABSL_GUARDED_BY(mu_);
  std::vector<std::string> unreachable_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla

#endif  // FLOTILLA_TESTS_SUPPORT_FIXED_NAMES_H_
