#include "base/net/name_book.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/backoff.h"
#include "base/status_macros.h"

namespace flotilla {

namespace {

// An answer for IPv4 alone says nothing of the others: they stay, behind.
void KeepIPv6(const NameBook::Addresses& known, NameBook::Addresses& answer) {
  std::copy_if(known.begin(), known.end(), std::back_inserter(answer),
               [](const std::string& one) { return one.find(':') != std::string::npos; });
}

}  // namespace

HostAddresses NameBook::Find(const std::string& name) {
  Entry* const entry = FindOrAdd(name);
  if (entry == nullptr) return {.addresses = {}, .complaint = "too many names are being looked up"};
  entry->used_at = clock_.Now();
  AskIfDue(name, *entry);
  return {
      .addresses = entry->addresses, .complaint = ComplaintOf(*entry), .pending = entry->asking};
}

NameBook::Entry* NameBook::FindOrAdd(const std::string& name) {
  const auto found = entries_.find(name);
  if (found != entries_.end()) return &found->second;
  if (entries_.size() >= kNamesMax) {
    auto oldest = entries_.end();
    for (auto it = entries_.begin(); it != entries_.end(); ++it) {
      if (it->second.asking) continue;
      if (oldest == entries_.end() || it->second.used_at < oldest->second.used_at) oldest = it;
    }
    if (oldest == entries_.end()) return nullptr;
    entries_.erase(oldest);
  }
  return &entries_[name];
}

void NameBook::AskIfDue(const std::string& name, Entry& entry) {
  const MonoTime now = clock_.Now();
  if (now < entry.ask_at) return;
  if (!entry.asking) {
    entry.answered = false;
    entry.begun_at = now;
    Ask(name, NameLookup::Family::kAny, entry);
  } else if (!entry.asking_ipv4 && now - entry.begun_at >= kIPv4Alone) {
    Ask(name, NameLookup::Family::kIPv4, entry);
  }
}

void NameBook::Ask(const std::string& name, NameLookup::Family family, Entry& entry) {
  const bool begun = lookup_.Begin(name, family);
  entry.asked_at = clock_.Now();
  (family == NameLookup::Family::kAny ? entry.asking : entry.asking_ipv4) = begun;
  if (!begun) NoteFailure(entry, "too many names are being looked up");
}

void NameBook::NoteFailure(Entry& entry, std::string why) {
  entry.failure = std::move(why);
  entry.ask_at = clock_.Now() + DoubledDelay({kPauseLeast, kPauseMost}, entry.failures++);
}

void NameBook::OnAnswer(const std::string& name, NameLookup::Family family,
                        absl::StatusOr<Addresses> answer) {
  const auto found = entries_.find(name);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  const bool ipv4_alone = family == NameLookup::Family::kIPv4;
  (ipv4_alone ? entry.asking_ipv4 : entry.asking) = false;
  if (answer.ok() && !answer->empty()) {
    if (ipv4_alone) KeepIPv6(entry.addresses, *answer);
    // Name servers shuffle; whoever found out which address works keeps it in front.
    if (!std::is_permutation(answer->begin(), answer->end(), entry.addresses.begin(),
                             entry.addresses.end())) {
      entry.addresses = *std::move(answer);
    }
    entry.answered = true;
    entry.failure.clear();
    entry.failures = 0;
    entry.ask_at = clock_.Now() + kFresh;
  } else if (!entry.answered) {
    // That a host has no IPv4 address is no failure, as long as it may have another.
    std::string why =
        answer.ok() ? "it has no address" : std::string(StdView(answer.status().message()));
    NoteFailure(entry, ipv4_alone && entry.asking ? entry.failure : std::move(why));
  }
}

void NameBook::ReportUnreachable(const std::string& name, const std::string& address) {
  const auto found = entries_.find(name);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  // Several connections may report the same address; it goes to the end once.
  if (!entry.addresses.empty() && entry.addresses.front() == address) {
    std::rotate(entry.addresses.begin(), entry.addresses.begin() + 1, entry.addresses.end());
  }
  entry.ask_at = std::min(entry.ask_at, entry.asked_at + kMoved);
}

std::string NameBook::ComplaintOf(const Entry& entry) const {
  if (!entry.failure.empty()) return entry.failure;
  const bool slow = entry.asking && !entry.answered && clock_.Now() - entry.begun_at >= kSlow;
  return slow ? "no name server has answered yet" : "";
}

std::vector<UnresolvedName> NameBook::Unresolved() const {
  std::vector<UnresolvedName> unresolved;
  for (const auto& [name, entry] : entries_) {
    if (clock_.Now() - entry.used_at >= kForgotten) continue;
    if (std::string why = ComplaintOf(entry); !why.empty()) unresolved.push_back({name, why});
  }
  return unresolved;
}

}  // namespace flotilla
