// One user's limits on this node, and how much of them is in use.
#ifndef FLOTILLA_SERVER_CORE_ACCESS_USER_QUOTA_H_
#define FLOTILLA_SERVER_CORE_ACCESS_USER_QUOTA_H_

#include <map>
#include <optional>
#include <string>

#include "node/api/request.h"
#include "server/core/access/policy.h"

namespace flotilla::server {

class UserQuota {
 public:
  void SetLimits(const UserLimits& limits);
  bool LimitsRequests() const {
    return limits_.requests_per_second > 0 || limits_.bytes_per_second > 0 ||
           limits_.stored_bytes > 0;
  }

  // Charges a request, or returns the refusal. A request of any size passes while the bucket is not
  // empty, and later requests wait for the excess.
  std::optional<node::Error> Take(uint64_t requests, uint64_t bytes, MonoTime now);
  // The same for a renewal or revocation. These have the user's rate once more to themselves, so
  // that other requests cannot cost the user a lock.
  std::optional<node::Error> TakeForLease(uint64_t bytes, MonoTime now);
  // Charges for what has passed already: an answer, or a further part of a request.
  void Add(uint64_t requests, uint64_t bytes, MonoTime now);

  // A connection counts once, however many calls it has. Each success needs a Disconnect.
  std::optional<node::Error> Connect(const std::string& address);
  void Disconnect(const std::string& address);

  void SetStoredBytes(uint64_t bytes) { stored_bytes_ = bytes; }
  // Returns the refusal for a write that needs space, if the user stores too much.
  std::optional<node::Error> RefuseGrowth() const;

 private:
  // Each is a token bucket, kept as the time at which it is full again.
  struct Buckets {
    MonoTime requests_full_at;
    MonoTime bytes_full_at;
    MonoTime hinted_until;
  };

  std::optional<node::Error> Take(Buckets& buckets, uint64_t requests, uint64_t bytes,
                                  MonoTime now) const;
  void Add(Buckets& buckets, uint64_t requests, uint64_t bytes, MonoTime now) const;

  UserLimits limits_;
  Buckets general_;
  Buckets of_leases_;
  std::map<std::string, int> calls_;  // by address
  uint64_t stored_bytes_ = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_ACCESS_USER_QUOTA_H_
