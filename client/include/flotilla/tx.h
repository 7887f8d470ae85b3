// The reads and writes of one attempt of KvClient::Transact.
//
//   Status moved = client.Transact([](flotilla::Tx& tx) -> Status {
//     auto job = tx.Get("queue/7");
//     if (!job.ok()) return job.status();
//     tx.Delete("queue/7");
//     tx.Put("done/7", job->value);
//     return {};
//   });
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TX_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TX_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "flotilla/await_check.h"
#include "flotilla/export.h"
#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {

struct TransactOptions {
  // No attempt begins later than this after the first. A commit that is under way still gets its
  // whole call_timeout, because cutting it short would leave its outcome unknown.
  std::chrono::milliseconds timeout{30'000};
  uint32_t max_attempts = 0;                  // 0: unlimited
  std::chrono::milliseconds call_timeout{0};  // of each read and commit; 0: the client's default
  std::string traceparent{};
  internal::AwaitCheck await_check{};
};

struct TxScanOptions {
  uint64_t limit = 0;    // total entries; 0: unlimited
  bool reverse = false;  // from the highest key down
};

namespace internal {
class AttemptQueue;
class TransactWorkers;
class TxAttempt;
}  // namespace internal

// Reads go to the cluster and take no locks. They are repeatable, and see the attempt's own writes.
// An entry that the attempt has written has no versions or expiry time yet. Writes are buffered
// until the function returns.
//
// An attempt may read 4,096 keys, counting the entries of its ranges, and 16 separate ranges. It
// may have 4,096 writes, and 4 MiB of keys and written values. Going past a limit, or a read that
// fails with anything but NOT_FOUND, makes Transact fail with that error, whatever the function
// returns.
//
// Use it from one thread, and only until the function returns.
class FLOTILLA_EXPORT Tx {
 public:
  Tx(const Tx&) = delete;
  Tx& operator=(const Tx&) = delete;

  // NOT_FOUND (reason::kKeyNotFound) when there is no such key. The commit checks that too.
  StatusOr<Entry> Get(std::string key);
  // Reads the keys in parallel. One element per key, in order; empty for an absent key.
  StatusOr<std::vector<std::optional<Entry>>> BatchGet(const std::vector<std::string>& keys);
  // The commit checks that the range has no new, changed or deleted key. If the scan reaches its
  // limit, that covers the range only up to the last entry.
  StatusOr<std::vector<Entry>> Scan(const KeyRange& range, const TxScanOptions& options = {});

  // These are as in Mutation. They read nothing, so they cause no conflict. To change the value of
  // a key that has a TTL or a lease, use SetValue: Put removes both.
  void Put(std::string key, std::string value, std::chrono::milliseconds ttl = {});
  void SetValue(std::string key, std::string value);
  void Delete(std::string key);
  void Increment(std::string key, int64_t delta = 1);
  void Append(std::string key, std::string value);

  // Commits only if the condition holds, such as a lock's Fence(). It sees none of the attempt's
  // writes. If it is false, Transact fails with FAILED_PRECONDITION (reason::kConditionFailed).
  void Require(Condition condition);

 private:
  friend class internal::TxAttempt;
  explicit Tx(internal::TxAttempt& attempt) : attempt_(attempt) {}

  internal::TxAttempt& attempt_;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_TX_H_
