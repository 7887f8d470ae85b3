// The rows of the fake client. The caller checks the arguments and holds the lock of the FakeLoop.
#ifndef FLOTILLA_CLIENT_SHELL_FAKE_FAKE_STORE_H_
#define FLOTILLA_CLIENT_SHELL_FAKE_FAKE_STORE_H_

#include <chrono>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/status.h"
#include "flotilla/types.h"
#include "flotilla/watch.h"

namespace flotilla::client::fake {

class FakeStore {
 public:
  struct Row {
    std::string value;
    uint64_t version = 0;
    uint64_t created_version = 0;
    uint64_t expire_time_ms = 0;  // 0: the key does not expire
    uint64_t lease = 0;           // 0: none
  };
  using Rows = std::map<std::string, Row>;

  explicit FakeStore(uint64_t now_ms) : now_ms_(now_ms) {}

  uint64_t now_ms() const { return now_ms_; }
  // Deletes the keys that have expired by then.
  void SetTime(uint64_t now_ms);

  const Rows& rows() const { return rows_; }
  const Row* Find(const std::string& key) const;
  static Entry ToEntry(const std::string& key, const Row& row);
  std::optional<Entry> EntryOf(const std::string& key) const;
  bool Holds(const Condition& condition) const;

  // These return the new version. Put replaces the row as a whole.
  uint64_t Put(const std::string& key, std::string value, std::chrono::milliseconds ttl);
  // Keeps the creation version, unless the key's lease changes.
  uint64_t Rewrite(const std::string& key, std::string value, uint64_t expire_time_ms,
                   uint64_t lease);
  uint64_t Swap(const std::string& key, std::string value, std::chrono::milliseconds ttl) {
    return Rewrite(key, std::move(value), ExpireTimeAfter(ttl), 0);
  }
  // 0 when there was no such key.
  uint64_t Delete(const std::string& key, WatchEvent::Type how = WatchEvent::Type::kDelete);

  StatusOr<MutationResult> Apply(const Mutation& mutation);
  // All or nothing.
  StatusOr<std::vector<MutationResult>> ApplyAll(const std::vector<Mutation>& mutations);
  // Checks the keys and values too.
  StatusOr<TxnResult> Txn(const Transaction& transaction);

  // From now on, TakeChanges returns what has changed since its last call.
  void RecordChanges() { records_changes_ = true; }
  std::vector<WatchEvent> TakeChanges() { return std::exchange(changes_, {}); }

 private:
  static constexpr uint64_t kNever = std::numeric_limits<uint64_t>::max();

  uint64_t CountRange(const Condition& range) const;
  uint64_t Write(const std::string& key, Row row);
  // Keeps the creation version, the deadline and the lease of an existing row.
  uint64_t Update(const std::string& key, std::string value);
  uint64_t ExpireTimeAfter(std::chrono::milliseconds ttl) const;
  StatusOr<MutationResult> Increment(const std::string& key, int64_t delta);
  StatusOr<MutationResult> Append(const std::string& key, const std::string& value);

  Rows rows_;
  uint64_t revision_ = 0;
  uint64_t now_ms_;
  uint64_t first_expiry_ms_ = kNever;  // no key expires earlier
  bool records_changes_ = false;
  std::vector<WatchEvent> changes_;
};

}  // namespace flotilla::client::fake

#endif  // FLOTILLA_CLIENT_SHELL_FAKE_FAKE_STORE_H_
