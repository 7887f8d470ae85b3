// A LeaseJudge has its own model of leases, their keys and locks. It follows the committed commands
// of all shards, and compares the answers that callers get. Every check returns the broken promise,
// or an empty text.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_LEASE_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_LEASE_JUDGE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "tests/simulation/coordination/applied_command.h"

namespace flotilla::simulation {

class LeaseJudge {
 public:
  // With sound clocks, a shard's clock gains at most `gain` on the true time. Nullopt: any amount.
  std::string OnApplied(const AppliedCommand& command, std::optional<Duration> gain);

  // A grant or renewal that was first sent at `sent` has succeeded.
  std::string OnRenewed(const std::string& lease, Duration sent);
  std::string OnAcquired(const std::string& lease, const std::string& key, uint64_t token) const;
  std::string OnNotFound(const std::string& lease) const;
  // A holder still trusts its lease.
  std::string OnTrusted(const std::string& lease) const;

  // Names a lease that should have ended by `time`, if all time counts from `counts_since` on.
  std::string Overdue(Duration time, Duration counts_since) const;
  size_t living() const { return leases_.size() - ended_; }

 private:
  struct Lease {
    uint64_t ttl_ms = 0;
    // The last grant or renewal was applied then.
    Duration renewed_at{};
    uint64_t renewed_clock_ms = 0;
    // Callers have been promised this much.
    Duration promised_until{};
    std::optional<Duration> ended_at;
    bool was_revoked = false;
  };
  struct Key {
    std::string lease;  // empty: none
    uint64_t created_version = 0;
    uint64_t deadline_ms = 0;

    bool HasExpired(uint64_t clock_ms) const { return deadline_ms != 0 && deadline_ms < clock_ms; }
  };

  std::string JudgeLeaseUse(const AppliedCommand& command);
  std::string JudgeFence(const AppliedCommand& command) const;
  std::string JudgeLock(const AppliedCommand& command);
  std::string JudgeEnd(const AppliedCommand& command, const std::string& id,
                       std::optional<Duration> gain);
  std::string JudgePut(const AppliedCommand& command, const KeyChange& put);
  std::string JudgeRemoval(const AppliedCommand& command, const KeyChange& removal);
  // Returns null if the key is absent or has expired.
  const Key* Find(const std::string& key, uint64_t clock_ms) const;

  std::map<std::string, Lease> leases_;
  size_t ended_ = 0;
  std::map<std::string, Key> keys_;
  // The lease of every acquisition, by key and token.
  std::map<std::string, std::map<uint64_t, std::string>> holders_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_LEASE_JUDGE_H_
