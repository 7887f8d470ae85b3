// One run of the function of KvClient::Transact: its reads, its buffered writes and its commit.
#ifndef FLOTILLA_CLIENT_SHELL_TRANSACT_TX_ATTEMPT_H_
#define FLOTILLA_CLIENT_SHELL_TRANSACT_TX_ATTEMPT_H_

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/shell/transact/attempt_queue.h"
#include "client/shell/transact/tx_reads.h"
#include "flotilla/kv_client.h"
#include "flotilla/tx.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

class TxAttempt {
 public:
  // Both outlive the attempt.
  TxAttempt(KvClient& client, const TransactOptions& options)
      : client_(client), options_(options) {}

  Tx& tx() { return tx_; }

  StatusOr<std::vector<std::optional<Entry>>> Read(const std::vector<std::string>& keys);
  StatusOr<std::vector<Entry>> Scan(const KeyRange& range, const TxScanOptions& options);
  void Write(Mutation mutation);
  void Require(Condition condition);

  // Whether the commit would write, and could conflict.
  bool ReadsAndWrites() const;
  TxKeys Keys() const;

  // These two end the attempt. They return the result of Transact, or nullopt after a conflict.
  std::optional<Status> Commit();
  // Writes nothing. The function may have come to `result` only because its reads were of different
  // moments, so it stands only if they are all current.
  std::optional<Status> Abandon(Status result);

 private:
  // Records the attempt's first failure, and returns it.
  Status Fail(Status error);
  // Fails the attempt if it would be past a limit with so many more conditions.
  bool HasRoom(size_t conditions);
  bool NeedsRead(const std::string& key) const;
  Status Fetch(std::vector<std::string> keys);
  // Returns the rows of the range that are new to the attempt, enough to fill the limit.
  StatusOr<std::vector<Entry>> FetchRange(const KeyRange& range, const TxScanOptions& options);
  // Applies the attempt's writes of the key to its stored entry.
  StatusOr<std::optional<Entry>> WithOwnWrites(const std::string& key, std::optional<Entry> entry);
  bool IsDeleted(const std::string& key) const;
  // Whether the conditions all hold at one moment.
  StatusOr<bool> Holds(std::vector<Condition> conditions);
  std::optional<Status> IfReadsAreCurrent(Status result);
  WriteOptions CommitOptions() const { return {options_.call_timeout, options_.traceparent}; }

  KvClient& client_;
  const TransactOptions& options_;
  Tx tx_{*this};

  client::TxReads reads_;
  // In order. Only the first write of a key can be a put or a delete.
  std::map<std::string, std::vector<Mutation>> writes_;
  size_t write_count_ = 0;
  std::vector<Condition> required_;
  size_t required_ranges_ = 0;
  size_t bytes_ = 0;  // of the keys and values of the commit
  Status failure_;
};

}  // namespace internal
}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_SHELL_TRANSACT_TX_ATTEMPT_H_
