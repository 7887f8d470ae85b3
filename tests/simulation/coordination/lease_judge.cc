#include "tests/simulation/coordination/lease_judge.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"

namespace flotilla::simulation {

namespace {

using CommandKind = AppliedCommand::Kind;

std::string LeaseName(const std::string& id) { return "lease " + id; }

}  // namespace

std::string LeaseJudge::OnApplied(const AppliedCommand& command, std::optional<Duration> gain) {
  std::string broken = JudgeLeaseUse(command);
  if (broken.empty() && command.kind == CommandKind::kFencedWrite) broken = JudgeFence(command);
  if (broken.empty() && command.kind == CommandKind::kLock) broken = JudgeLock(command);
  for (const std::string& id : command.ended_leases) {
    if (broken.empty()) broken = JudgeEnd(command, id, gain);
  }
  for (const KeyChange& change : command.changes) {
    if (!broken.empty()) break;
    const bool is_put = change.type == KeyChange::Type::kPut;
    broken = is_put ? JudgePut(command, change) : JudgeRemoval(command, change);
  }
  if (!broken.empty() || command.ended_leases.empty()) return broken;
  for (const auto& [name, key] : keys_) {
    if (std::ranges::count(command.ended_leases, key.lease) == 0) continue;
    if (!key.HasExpired(command.clock_ms)) return "outlives its lease: " + name;
  }
  return "";
}

std::string LeaseJudge::JudgeLeaseUse(const AppliedCommand& command) {
  if (command.lease.empty() || !command.succeeded) return "";
  if (command.kind == CommandKind::kGrant &&
      !leases_.emplace(command.lease, Lease{.ttl_ms = command.ttl_ms}).second) {
    return "ended lease: a grant repeats " + LeaseName(command.lease);
  }
  const auto lease = leases_.find(command.lease);
  if (lease == leases_.end() || lease->second.ended_at.has_value()) {
    return "ended lease: a command succeeds with " + LeaseName(command.lease);
  }
  if (command.kind == CommandKind::kGrant || command.kind == CommandKind::kRenew) {
    lease->second.renewed_at = command.time;
    lease->second.renewed_clock_ms = command.clock_ms;
  }
  if (command.kind == CommandKind::kRevoke && command.ended_leases.empty()) {
    return "ends late: " + LeaseName(command.lease) + " survives its revocation";
  }
  return "";
}

std::string LeaseJudge::JudgeFence(const AppliedCommand& command) const {
  const auto holders = holders_.find(command.key);
  if (command.succeeded && holders != holders_.end() &&
      holders->second.rbegin()->first > command.token) {
    return absl::StrCat("fence: token ", command.token, " writes after a later acquisition");
  }
  const Key* const key = Find(command.key, command.clock_ms);
  if (command.succeeded == (key != nullptr && key->created_version == command.token)) return "";
  return absl::StrCat("fence: token ", command.token, " of ", command.key, " is wrongly ",
                      command.succeeded ? "accepted" : "refused");
}

std::string LeaseJudge::JudgeLock(const AppliedCommand& command) {
  if (!command.succeeded) return command.changes.empty() ? "" : "lock: a refusal changes a key";
  const Key* const key = Find(command.key, command.clock_ms);
  if (key != nullptr && key->lease != command.lease) return "lock: two holders of " + command.key;
  std::map<uint64_t, std::string>& holders = holders_[command.key];
  if (key != nullptr) {
    if (key->created_version != command.token) return "token: a repeat gets another one";
  } else if (!holders.empty() && holders.rbegin()->first >= command.token) {
    return absl::StrCat("token: ", command.token, " follows ", holders.rbegin()->first);
  } else if (command.changes.empty() || command.changes.back().created_version != command.token) {
    return "token: it is not the created_version of " + command.key;
  }
  holders[command.token] = command.lease;
  return "";
}

std::string LeaseJudge::JudgeEnd(const AppliedCommand& command, const std::string& id,
                                 std::optional<Duration> gain) {
  const auto found = leases_.find(id);
  if (found == leases_.end() || found->second.ended_at.has_value()) {
    return "ended lease: " + LeaseName(id) + " ends again";
  }
  Lease& lease = found->second;
  lease.ended_at = command.time;
  lease.was_revoked = command.kind == CommandKind::kRevoke && command.lease == id;
  ++ended_;
  if (lease.was_revoked) return "";
  if (command.clock_ms < lease.renewed_clock_ms + lease.ttl_ms) {
    return "ends early: " + LeaseName(id) + ", by its shard's clock";
  }
  const bool is_early = gain.has_value() && command.time + *gain < lease.promised_until;
  return is_early ? "ends early: " + LeaseName(id) + ", by its holder's clock" : "";
}

std::string LeaseJudge::JudgePut(const AppliedCommand& command, const KeyChange& put) {
  const auto old = keys_.find(put.key);
  const Key before = old == keys_.end() ? Key() : old->second;
  const bool attaches =
      command.kind == CommandKind::kLeasePut || command.kind == CommandKind::kLock;
  const std::string lease = attaches ? command.lease : put.keeps_lease ? before.lease : "";
  keys_[put.key] = {lease, put.created_version, put.deadline_ms};
  if (put.is_leased == lease.empty()) {
    return "attachment: " + put.key + (put.is_leased ? " keeps its lease" : " has no lease");
  }
  if (lease != before.lease && put.created_version != put.version) {
    return "token: " + put.key + " changes its lease and keeps its created_version";
  }
  if (!lease.empty() && lease == before.lease && put.created_version != before.created_version) {
    return "token: " + put.key + " keeps its lease and changes its created_version";
  }
  return "";
}

std::string LeaseJudge::JudgeRemoval(const AppliedCommand& command, const KeyChange& removal) {
  const auto key = keys_.extract(removal.key);
  if (key.empty()) return "attachment: " + removal.key + " is deleted twice";
  const bool ends_leases = command.kind == CommandKind::kReap || !command.ended_leases.empty();
  if (!ends_leases || key.mapped().HasExpired(command.clock_ms)) return "";
  if (std::ranges::count(command.ended_leases, key.mapped().lease) > 0) return "";
  return "attachment: " + removal.key + " goes with a lease that it does not have";
}

const LeaseJudge::Key* LeaseJudge::Find(const std::string& key, uint64_t clock_ms) const {
  const auto found = keys_.find(key);
  return found == keys_.end() || found->second.HasExpired(clock_ms) ? nullptr : &found->second;
}

std::string LeaseJudge::OnRenewed(const std::string& id, Duration sent) {
  const auto found = leases_.find(id);
  if (found == leases_.end() || found->second.renewed_at < sent) {
    return "not applied: a grant or renewal of " + LeaseName(id) + " is acknowledged";
  }
  Lease& lease = found->second;
  const Duration until = sent + std::chrono::milliseconds(lease.ttl_ms);
  lease.promised_until = std::max(lease.promised_until, until);
  return "";
}

std::string LeaseJudge::OnAcquired(const std::string& lease, const std::string& key,
                                   uint64_t token) const {
  if (const auto holders = holders_.find(key); holders != holders_.end()) {
    const auto holder = holders->second.find(token);
    if (holder != holders->second.end() && holder->second == lease) return "";
  }
  return absl::StrCat("not applied: ", LeaseName(lease), " is given token ", token, " of ", key);
}

std::string LeaseJudge::OnNotFound(const std::string& id) const {
  const auto lease = leases_.find(id);
  if (lease == leases_.end() || lease->second.ended_at.has_value()) return "";
  return "ends early: " + LeaseName(id) + " lives and is not found";
}

std::string LeaseJudge::OnTrusted(const std::string& id) const {
  const auto lease = leases_.find(id);
  if (lease == leases_.end() || lease->second.was_revoked) return "";
  return lease->second.ended_at.has_value() ? "loss unnoticed: " + LeaseName(id) : "";
}

std::string LeaseJudge::Overdue(Duration time, Duration counts_since) const {
  for (const auto& [id, lease] : leases_) {
    const Duration end =
        std::max(lease.renewed_at, counts_since) + std::chrono::milliseconds(lease.ttl_ms);
    if (!lease.ended_at.has_value() && end < time) return "ends late: " + LeaseName(id);
  }
  return "";
}

}  // namespace flotilla::simulation
