#include "server/network/peer/lasting_names.h"

#include <algorithm>
#include <map>
#include <optional>
#include <sstream>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_join.h"
#include "base/mutex.h"
#include "base/net/name_book.h"

namespace flotilla::server {

namespace {

bool IsSame(const std::vector<std::string>& one, const std::vector<std::string>& other) {
  // Name servers return addresses in varying order.
  return std::is_permutation(one.begin(), one.end(), other.begin(), other.end());
}

}  // namespace

// A line for each name: the name and its addresses, separated by spaces. A line that a full disk or
// a bad sector has spoilt costs one name, or one attempt to connect.
class LastingNames::Record {
 public:
  Record(Disk& disk, std::string path) : disk_(disk), path_(std::move(path)) {}

  void Load() {
    const absl::StatusOr<std::string> text = ReadWholeFile(disk_, path_);
    if (!text.ok()) return;
    MutexLock lock(mu_);
    std::istringstream lines(*text);
    for (std::string line; known_.size() < NameBook::kNamesMax && std::getline(lines, line);) {
      std::istringstream words(line);
      std::string name;
      words >> name;
      for (std::string address; words >> address;) known_[name].push_back(address);
    }
  }

  std::vector<std::string> Find(const std::string& name) {
    MutexLock lock(mu_);
    const auto found = known_.find(name);
    return found == known_.end() ? std::vector<std::string>() : found->second;
  }

  // Records the addresses. Returns true if the caller must call Save once.
  bool Note(const std::string& name, const std::vector<std::string>& addresses) {
    MutexLock lock(mu_);
    const auto found = known_.find(name);
    if (found == known_.end() ? known_.size() >= NameBook::kNamesMax
                              : IsSame(found->second, addresses)) {
      return false;
    }
    known_[name] = addresses;
    unsaved_ = true;
    return !std::exchange(saving_, true);
  }

  void Postpone(const std::string& name, const std::string& address) {
    MutexLock lock(mu_);
    const auto found = known_.find(name);
    if (found == known_.end() || found->second.front() != address) return;
    std::rotate(found->second.begin(), found->second.begin() + 1, found->second.end());
  }

  void Save() {
    while (const std::optional<std::string> text = TakeUnsaved()) {
      // If the write fails, this process still has the addresses in memory.
      ReplaceFileDurably(disk_, path_, *text).IgnoreError();
    }
  }

 private:
  std::optional<std::string> TakeUnsaved() {
    MutexLock lock(mu_);
    saving_ = std::exchange(unsaved_, false);
    if (!saving_) return std::nullopt;
    std::string text;
    for (const auto& [name, addresses] : known_) {
      text += name + " " + absl::StrJoin(addresses, " ") + "\n";
    }
    return text;
  }

  Disk& disk_;
  const std::string path_;
  Mutex mu_;
  std::map<std::string, std::vector<std::string>> known_ ABSL_GUARDED_BY(mu_);
  bool unsaved_ ABSL_GUARDED_BY(mu_) = false;
  bool saving_ ABSL_GUARDED_BY(mu_) = false;
};

LastingNames::LastingNames(NameResolver& names, Disk& disk, BackgroundPool& pool, std::string path)
    : names_(names), pool_(pool), record_(std::make_shared<Record>(disk, std::move(path))) {}

LastingNames::~LastingNames() = default;

void LastingNames::Load() { record_->Load(); }

HostAddresses LastingNames::Find(const std::string& host) {
  HostAddresses found = names_.Find(host);
  if (found.addresses.empty()) {
    // The file is used only once the resolver reports a problem: the host may have moved, and a
    // lookup usually shows that at once.
    if (!found.complaint.empty()) found.addresses = record_->Find(host);
  } else if (found.addresses.front() != host && record_->Note(host, found.addresses)) {
    pool_.Run([record = record_] { record->Save(); });
  }
  return found;
}

void LastingNames::ReportUnreachable(const std::string& host, const std::string& address) {
  names_.ReportUnreachable(host, address);
  record_->Postpone(host, address);
}

}  // namespace flotilla::server
